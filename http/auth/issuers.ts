import type { Clock } from "../../io/mod.ts";
import type { IssuerEntry } from "./auth_file.ts";
import {
  type Check,
  claimChecks,
  firstProblem,
  type Inspection,
  isForUrl,
  type Jwt,
} from "./checks.ts";
import type { FetchedKeys } from "./fetched_keys.ts";
import { credentialsOf, LIMITS_CLAIM } from "./jwt_credentials.ts";
import { type Jose, type KeySet, signatureProblem } from "./key_sets.ts";
import { issuerPartOf } from "./owner.ts";
import type { Credentials, Scope } from "./permissions.ts";

/** An issuer's entry, with the keys of its file or URL. */
export interface Issuer extends IssuerEntry {
  readonly publicKeys: KeySet | FetchedKeys;
}

/**
 * Where a token was found. An operator's token is accepted for either place, and gets all checks
 * even if one fails.
 */
export type Place = "header" | "url" | "operator";

/** Verifies JWTs of the issuers in the auth file. */
export class Issuers {
  readonly #issuers: ReadonlyMap<string, Issuer>;
  /**
   * The issuers, each with the prefix of its users' owner names. An owner name is a hash that
   * identifies a user in stored data; see `owner.ts`.
   */
  readonly #byOwners: readonly (readonly [string, Issuer])[];
  readonly #clock: Clock;
  readonly #log: (line: string) => void;
  #jose: Promise<Jose> | undefined;

  constructor(issuers: readonly Issuer[], clock: Clock, log: (line: string) => void) {
    this.#issuers = new Map(issuers.map((issuer) => [issuer.issuer, issuer]));
    this.#byOwners = issuers.map((issuer) => [issuerPartOf(issuer.source), issuer]);
    this.#clock = clock;
    this.#log = log;
    // Import `jose` now. When the first token arrives, client connections may have used up
    // all file descriptors, and the import would fail.
    if (issuers.length > 0) this.#load().catch(() => {});
  }

  get count(): number {
    return this.#issuers.size;
  }

  /** Checks a token that has the three parts of a JWT. Never rejects. @param id identifies it */
  async inspect(token: string, id: string, place: Place): Promise<Inspection> {
    const jose = await this.#load().catch(() => undefined);
    if (jose === undefined) {
      return { checks: [], keysProblem: "cannot load the library for tokens" };
    }
    const jwt = decode(jose, token);
    if (jwt === undefined) return { checks: [{ name: "format", problem: "is a damaged JWT" }] };
    // The signature isn't verified yet, so these claims only select the issuer, or reject the token.
    const { iss } = jwt.payload;
    const issuer = this.#issuers.get(iss ?? "");
    const unknown = "has no iss claim that exactly matches an issuer of this server";
    const accepted = [...this.#issuers.keys()];
    const checks: Check[] = [
      { name: "iss", problem: issuer === undefined ? unknown : undefined, found: iss, accepted },
    ];
    if (issuer === undefined) return { checks };
    const { source } = issuer;
    const isInUrl = place === "operator" ? isForUrl(jwt.header) : place === "url";
    checks.push(...claimChecks(issuer, jwt, isInUrl, this.#clock.wallMs()));
    // Don't fetch keys for a token that would be invalid anyway.
    if (place !== "operator" && firstProblem(checks) !== undefined) return { checks, source };
    const { publicKeys } = issuer;
    const signature = "keys" in publicKeys
      ? { problem: await signatureProblem(jose, token, publicKeys) }
      : await publicKeys.verify(id, (keys) => signatureProblem(jose, token, keys));
    if ("keysProblem" in signature) return { checks, source, ...signature };
    checks.push({ name: "signature", ...signature });
    if (firstProblem(checks) !== undefined) return { checks, source };
    const credentials = credentialsOf(issuer, jwt.payload, isInUrl);
    if (credentials === undefined) {
      const problem = `has an invalid ${LIMITS_CLAIM} claim`;
      checks.push({ name: LIMITS_CLAIM, problem, found: jwt.payload[LIMITS_CLAIM] });
    }
    return { checks, source, credentials };
  }

  /**
   * Returns credentials that stand in for the user with this owner name (see `owner.ts`). They
   * have the limits of the user's issuer, but no permissions.
   */
  standInFor(owner: string): Credentials | undefined {
    const issuer = this.#byOwners.find(([start]) => owner.startsWith(start))?.[1];
    if (issuer === undefined) return undefined;
    const { source, name, limits } = issuer;
    const permissions = { scopes: new Set<Scope>(), buckets: [], streams: undefined };
    return { source, name, subject: owner, ...permissions, limits, expiresAtMs: undefined };
  }

  #load(): Promise<Jose> {
    return this.#jose ??= import("jose").catch((reason) => {
      this.#log(`cannot load the library for tokens: ${reason}`);
      this.#jose = undefined;
      throw reason;
    });
  }
}

/** Decodes a JWT without verifying it. Returns undefined if it is damaged. */
function decode(jose: Jose, token: string): Jwt | undefined {
  try {
    const header = jose.decodeProtectedHeader(token);
    // No extension is supported. One of them, `b64`, would change what the signature covers.
    return header.crit === undefined ? { header, payload: jose.decodeJwt(token) } : undefined;
  } catch {
    return undefined;
  }
}
