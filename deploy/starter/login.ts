import { SignJWT } from "jose/jwt/sign";
import { exportJWK } from "jose/key/export";
import { generateKeyPair } from "jose/key/generate/keypair";

const { publicKey, privateKey } = await generateKeyPair("ES256");

/** Ursula checks tokens with these keys, so it needs no list of users. */
export const PUBLIC_KEYS = { keys: [await exportJWK(publicKey)] };

/** The entry for Ursula's auth file: the most that a token of this app can do. */
export const ISSUER = {
  name: "chat",
  issuer: "chat",
  audience: "ursula",
  jwks_file: "keys.json",
  scopes: ["read", "write"],
  buckets: ["chats", "bot"],
  streams_claim: "ursula_streams",
};

/** What each user can use; `bucket_bytes` measures `chats/USER/`. The worker has no limits. */
const USER_LIMITS = { connections: 20, requests: "100/s", bucket_bytes: "100MiB" };

/** Replace this with your own accounts. Use IDs that are never given to somebody else. */
export function isPassword(user: string, password: string): boolean {
  return ["kim", "sam"].includes(user) && password === "demo";
}

/** Lets a user read their own chat and ask questions, but not write answers. */
export function userToken(user: string): Promise<string> {
  if (/[*/]/.test(user)) throw new TypeError(`this can match several users: ${user}`);
  return sign(user, {
    [`chats/${user}/questions`]: ["create", "read", "append"],
    [`chats/${user}/answers/*`]: ["create", "read"],
  }, USER_LIMITS);
}

/** Lets the worker answer in all chats. */
export function workerToken(): Promise<string> {
  const rights = ["create", "read", "append", "close", "delete", "subscribe"];
  return sign("worker", { "chats/**": rights, "bot/**": rights });
}

function sign(
  subject: string,
  streams: Record<string, string[]>,
  limits?: object,
): Promise<string> {
  return new SignJWT({ ursula_streams: streams, ursula_limits: limits })
    .setProtectedHeader({ alg: "ES256" })
    .setIssuer(ISSUER.issuer).setAudience(ISSUER.audience).setSubject(subject)
    .setExpirationTime("5m").sign(privateKey);
}
