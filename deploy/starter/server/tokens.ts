import { createHash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { SignJWT } from "jose/jwt/sign";
import { exportJWK } from "jose/key/export";
import { generateKeyPair } from "jose/key/generate/keypair";
import { listOf } from "../shared.ts";

/** What both entries in Ursula's auth file have. */
const ISSUER = {
  audience: "ursula",
  jwks_file: "public.json",
  scopes: ["read", "write"],
  buckets: ["users"],
  streams_claim: "ursula_streams",
};
/** A fork would keep the backend from creating its source again. */
const USERS = { ...ISSUER, name: "chat", issuer: "chat", read_only_forks: false };
/** The backend writes for all users, so no limit that you add for them may apply to it. */
const BACKEND = { ...ISSUER, name: "chat-backend", issuer: "chat-backend" };

/** What the pages of one user can use. */
const USER_LIMITS = { connections: 50, requests: "200/s" };
/** What the token in the file `operator-token` can do. The app doesn't use it. */
const OPERATOR = { name: "operator", scopes: ["read", "write", "admin"], buckets: ["*"] };
const REUSE_MS = 4 * 60_000;

export interface Keys {
  /** For `ursula --auth-file`. With it, Ursula checks tokens without a list of users. */
  readonly authFile: string;
  readonly cookieSecret: string;
  /** Lets a page read the user's chats, and mark them as read. Only the backend writes to them. */
  userToken(user: string): Promise<string>;
  backendToken(): Promise<string>;
}

/** Reads the app's secrets. Creates them at the first start. */
export async function loadKeys(dataDir: string): Promise<Keys> {
  const file = `${dataDir}/secrets.json`;
  const authFile = `${dataDir}/auth.json`;
  if (!existsSync(file)) {
    const { publicKey, privateKey } = await generateKeyPair("ES256", {
      extractable: true,
    });
    const keys = [await exportJWK(publicKey)];
    const secrets = {
      key: await exportJWK(privateKey),
      cookie: randomBytes(32).toString("hex"),
      backendIssuer: BACKEND.issuer,
    };
    const token = randomBytes(32).toString("hex");
    const tokens = [{ ...OPERATOR, sha256: createHash("sha256").update(token).digest("hex") }];
    await mkdir(dataDir, { recursive: true, mode: 0o700 });
    await writeFile(`${dataDir}/${ISSUER.jwks_file}`, JSON.stringify({ keys }));
    await writeFile(authFile, JSON.stringify({ issuers: [USERS, BACKEND], tokens }, null, 2));
    await writeFile(`${dataDir}/operator-token`, token, { mode: 0o600 });
    await writeFile(file, JSON.stringify(secrets), { mode: 0o600 });
  }
  // Older auth files only have the issuer of the users.
  const { key, cookie, backendIssuer = USERS.issuer } = JSON.parse(await readFile(file, "utf8"));

  // Tabs only share a connection, and writes a request, if their tokens are equal.
  const tokens = new Map<string, { token: Promise<string>; signedAt: number }>();
  function sign(
    issuer: string,
    subject: string,
    streams: Record<string, string[]>,
    limits?: object,
  ) {
    for (const [other, { signedAt }] of tokens) {
      if (Date.now() - signedAt < REUSE_MS) break;
      tokens.delete(other);
    }
    const known = tokens.get(subject);
    if (known) return known.token;
    const token = new SignJWT({ ursula_streams: streams, ursula_limits: limits })
      .setProtectedHeader({ alg: "ES256" })
      .setIssuer(issuer).setAudience(ISSUER.audience).setSubject(subject)
      .setExpirationTime("10m").sign(key);
    tokens.set(subject, { token, signedAt: Date.now() });
    return token;
  }

  return {
    authFile,
    cookieSecret: cookie,
    userToken(user) {
      const streams = { [`users/${user}/*/**`]: ["read"], [listOf(user)]: ["read", "append"] };
      return sign(USERS.issuer, user, streams, USER_LIMITS);
    },
    // No user can have this name.
    backendToken: () =>
      sign(backendIssuer, "the backend", {
        "users/**": ["create", "read", "append", "close", "delete", "manage"],
      }),
  };
}
