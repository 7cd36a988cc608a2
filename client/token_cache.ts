/**
 * Keeps a token until shortly before it expires.
 *
 * The client can't do that by itself: only the program knows when its user logs out, and in a
 * backend, a token function may return the token of whoever calls it.
 *
 * @module
 */

import { claimsOf } from "./encoding/jwt.ts";

/** Returns the current bearer token, or null, undefined or an empty string if there is none. */
export type TokenFunction = () =>
  | string
  | null
  | undefined
  | Promise<string | null | undefined>;

/** A token function that reuses its token. See {@linkcode cacheToken}. */
export interface CachedToken {
  /** Returns the token, or null if there is none. */
  (): Promise<string | null>;
  /** Forgets the token. The result of a fetch in flight only goes to the calls that wait for it. */
  clear(): void;
}

/** A token is renewed this long before it expires, but not in the first 3/4 of its lifetime. */
const RENEW_BEFORE_MS = 60_000;
const RENEW_BEFORE_SHARE = 1 / 4;
/** How often a token without a known lifetime is renewed. */
const UNKNOWN_RENEW_MS = 60_000;
/** The pause between two renewals of one token. */
const RENEW_AGAIN_MS = 5_000;
/** The pause between two renewals after a 403, which most new tokens get, too. */
const FORBIDDEN_RENEW_MS = 30_000;
/** An older fetch may hang, so new calls start another. Requests ask again after three seconds. */
const SHARE_MS = 2_500;

/** Also works between two copies of the client in one program. */
const FORGET = Symbol.for("ursula.forgetToken");
const RENEW = Symbol.for("ursula.renewToken");

/**
 * Wraps a function that fetches a token, so that it isn't called for each request:
 *
 * ```ts
 * const token = cacheToken(() => auth.getToken());
 * const ursula = new Ursula("http://127.0.0.1:4437", { token });
 * auth.onChange(() => token.clear());
 * ```
 *
 * It renews the token shortly before it expires, and after a 401 or 403; see
 * `docs/reference/client-behavior.md#token-caches`.
 *
 * A cache is for one user at a time, so call `clear()` after a logout or a change of user. Pass the
 * result itself as `token`: from within another function, it doesn't learn of those.
 */
export function cacheToken(fetchToken: TokenFunction): CachedToken {
  const cache = new TokenCache(fetchToken);
  return Object.assign(() => cache.get(), {
    clear: () => cache.clear(),
    [FORGET]: (token: string) => cache.forget(token),
    [RENEW]: (token: string) => cache.renew(token),
  });
}

/** Whether `source` is the result of {@linkcode cacheToken}. */
export function isTokenCache(source: unknown): boolean {
  return FORGET in Object(source);
}

/** Tells a cache that the server has rejected a token. Returns false if `source` is no cache. */
export function forgetToken(source: unknown, token: string): boolean {
  const forget = Object(source)[FORGET];
  forget?.(token);
  return forget !== undefined;
}

/** Tells a cache that a token has got 403. A new one may have more permissions. */
export function renewToken(source: unknown, token: string | undefined): void {
  if (token) Object(source)[RENEW]?.(token);
}

/** A token, with times that count from its fetch. */
interface Kept {
  readonly token: string;
  readonly ageMs: () => number;
  readonly lifetimeMs: number;
  renewAtMs: number;
}

/** A call of the program's function. */
interface Fetch {
  readonly token: Promise<string | null>;
  readonly ageMs: () => number;
}

class TokenCache {
  readonly #fetchToken: TokenFunction;
  #kept: Kept | undefined;
  /** The newest fetch, while it is in flight. */
  #fetch: Fetch | undefined;
  /** Fetches are numbered, so that a late result replaces no newer one, and undoes no `clear()`. */
  #started = 0;
  #settled = 0;
  #cleared = 0;
  /** The time since a 403 has last started a renewal. */
  #sinceForbiddenMs: (() => number) | undefined;

  constructor(fetchToken: TokenFunction) {
    this.#fetchToken = fetchToken;
  }

  get(): Promise<string | null> {
    const kept = this.#kept;
    const ageMs = kept?.ageMs() ?? 0;
    if (!kept || ageMs >= kept.lifetimeMs) return this.#sharedFetch();
    if (ageMs >= kept.renewAtMs) {
      kept.renewAtMs = ageMs + RENEW_AGAIN_MS;
      // If the error lasts, callers get it once the token has expired.
      this.#sharedFetch().catch(() => {});
    }
    return Promise.resolve(kept.token);
  }

  clear(): void {
    this.#cleared = this.#started;
    this.#kept = undefined;
    this.#fetch = undefined;
    this.#sinceForbiddenMs = undefined;
  }

  renew(token: string): void {
    if (this.#kept?.token !== token) return;
    if (this.#sinceForbiddenMs && this.#sinceForbiddenMs() < FORBIDDEN_RENEW_MS) return;
    this.#sinceForbiddenMs = stopwatch();
    this.#sharedFetch().catch(() => {});
  }

  forget(token: string): void {
    if (this.#kept?.token === token) this.#kept = undefined;
  }

  #sharedFetch(): Promise<string | null> {
    if (this.#fetch && this.#fetch.ageMs() < SHARE_MS) return this.#fetch.token;
    const ageMs = stopwatch();
    const token = this.#fetchAndKeep(ageMs).finally(() => {
      if (this.#fetch?.token === token) this.#fetch = undefined;
    });
    this.#fetch = { token, ageMs };
    return token;
  }

  async #fetchAndKeep(ageMs: () => number): Promise<string | null> {
    const number = ++this.#started;
    const fetchToken = this.#fetchToken;
    const token = await fetchToken() || null;
    if (number <= this.#cleared) return token;
    if (number < this.#settled) return this.get();
    this.#settled = number;
    // A provider's SDK may return the same JWT again, which doesn't make it last longer.
    const isSameJwt = this.#kept?.token === token && this.#kept?.lifetimeMs !== Infinity;
    if (!isSameJwt) this.#kept = token ? keep(token, ageMs) : undefined;
    return token;
  }
}

/** Both `iat` and `exp` are from the issuer's clock, so their difference is right on any device. */
function keep(token: string, ageMs: () => number): Kept {
  const { iat, exp } = claimsOf(token) ?? {};
  if (typeof iat !== "number" || typeof exp !== "number") {
    return { token, ageMs, lifetimeMs: Infinity, renewAtMs: UNKNOWN_RENEW_MS };
  }
  const lifetimeMs = (exp - iat) * 1000;
  const renewAtMs = lifetimeMs - Math.min(RENEW_BEFORE_MS, lifetimeMs * RENEW_BEFORE_SHARE);
  return { token, ageMs, lifetimeMs, renewAtMs };
}

/** The wall clock can be set back, and the monotonic one can stop while the machine sleeps. */
function stopwatch(): () => number {
  const wallMs = Date.now();
  const monotonicMs = performance.now();
  return () => Math.max(Date.now() - wallMs, performance.now() - monotonicMs);
}
