/**
 * Caches the credentials that the SDK finds, in place of the SDK's own cache. That one makes all
 * requests share one lookup, which can hang forever, and newer versions rate-limit `forceRefresh`.
 *
 * @module
 */

import { type Backoff, backoffMs, type Clock } from "../../io/mod.ts";

/** Credentials, as the SDK represents them. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** Timeout of a lookup. It grows, because a lookup can't be aborted, only abandoned. */
const TIMEOUT: Backoff = { minMs: 5_000, maxMs: 30_000 };
/** Credentials are refreshed in the background from this long before they expire. */
const REFRESH_AHEAD_MS = 5 * 60_000;
/** Minimum time between two such refreshes. */
const REFRESH_PAUSE_MS = 10_000;

/** Provides credentials in bounded time; see the module comment. */
export class S3Credentials {
  readonly #find: () => Promise<Credentials>;
  readonly #clock: Clock;
  #cached: Credentials | undefined;
  #lookup: Promise<Credentials> | undefined;
  /** When the last lookup began, on the monotonic clock. */
  #lookedUpMs = -Infinity;
  /** Lookups that have timed out since the last success. */
  #timeouts = 0;

  /** @param find looks for credentials, independently of earlier calls */
  constructor(find: () => Promise<Credentials>, clock: Clock) {
    this.#find = find;
    this.#clock = clock;
  }

  /** Only waits if there are no valid credentials. @throws Error if that lookup fails or hangs */
  get(): Promise<Credentials> {
    const cached = this.#cached, clock = this.#clock;
    const leftMs = (cached?.expiration?.getTime() ?? Infinity) - clock.wallMs();
    if (cached === undefined || leftMs <= 0) return this.#lookUp();
    const mayRefresh = clock.monotonicMs() - this.#lookedUpMs >= REFRESH_PAUSE_MS;
    if (leftMs < REFRESH_AHEAD_MS && mayRefresh) void this.renew();
    return Promise.resolve(cached);
  }

  /** Looks for new credentials. Returns whether they have changed. Never throws. */
  async renew(): Promise<boolean> {
    const old = this.#cached;
    try {
      const found = await this.#lookUp();
      return found.accessKeyId !== old?.accessKeyId || found.sessionToken !== old.sessionToken ||
        found.secretAccessKey !== old.secretAccessKey;
    } catch {
      // Let the caller report the store's original error, which is more informative.
      return false;
    }
  }

  #lookUp(): Promise<Credentials> {
    return this.#lookup ??= this.#findInTime().finally(() => this.#lookup = undefined);
  }

  #findInTime(): Promise<Credentials> {
    const { promise, resolve, reject } = Promise.withResolvers<Credentials>();
    const old = this.#cached, timeoutMs = backoffMs(TIMEOUT, this.#timeouts + 1);
    const timer = this.#clock.setTimer(timeoutMs, () => {
      this.#timeouts++;
      reject(new Error(`the source of the credentials didn't respond within ${timeoutMs} ms`));
    });
    this.#lookedUpMs = this.#clock.monotonicMs();
    this.#find().then((found) => {
      // A late result is useful, too, unless another lookup has overtaken it.
      if (this.#cached === old) this.#cached = found;
      this.#timeouts = 0;
      resolve(found);
    }, reject);
    return promise.finally(() => timer.cancel());
  }
}
