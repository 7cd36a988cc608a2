/**
 * Sends requests to an S3 store, with timeouts and retries, and renews expired credentials.
 *
 * - `SlowDown` and `InternalError` are normal. Clients should retry them with exponential backoff,
 *   and also retry requests that take unusually long. Sources:
 *   https://docs.aws.amazon.com/AmazonS3/latest/userguide/ErrorBestPractices.html,
 *   https://docs.aws.amazon.com/whitepapers/latest/s3-optimizing-performance-best-practices/timeouts-and-retries-for-latency-sensitive-applications.html
 * - Only this layer retries a request. All of them are idempotent, since none is conditional and a
 *   key always has the same data. Callers see `unavailable` only if the store keeps failing.
 * - If all requests fail, retries only delay the callers. After a while, each request is only sent
 *   once, until one succeeds.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createHash, createHmac, type Hash, type Hmac } from "node:crypto";
import { FairSemaphore } from "../../io/fair_semaphore.ts";
import { type Backoff, backoffMs, type Clock, pause, type Random } from "../../io/mod.ts";
import { AttemptTimeout, UploadSilence } from "./s3_timeouts.ts";
import { ColdError, type ColdErrorKind, unlessAborted } from "./store.ts";

export interface S3RequestsOptions {
  /** Name of the store, for errors. */
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
  /** For how long a request may make no progress; see `s3_timeouts.ts`. */
  readonly requestMsMax: number;
  /**
   * How long to retry a request after its first failure. Retries also stop once all requests to the
   * store have been failing for half this time. 0 disables retries.
   */
  readonly repeatMsMax: number;
  /** Looks for new credentials. Returns whether they have changed. */
  readonly renew: () => Promise<boolean>;
  /** Returns the store's host name if a DNS lookup of it is currently slow; otherwise undefined. */
  readonly slowName?: () => string | undefined;
}

/** Options of a request. */
export interface AskOptions {
  readonly signal?: AbortSignal | undefined;
  /**
   * Disables the retry after the store has rejected the signature as too old. That happens after
   * the machine was suspended, when the reason for the request may be stale.
   */
  readonly isTimely?: boolean;
  /** A shorter timeout for the first attempt, for requests that are usually fast. */
  readonly firstMsMax?: number;
}

/** Backoff between retries. */
const BACKOFF: Backoff = { minMs: 100, maxMs: 2_000 };
/** Fewer failures in a row can be bad luck, however long they take. */
const OUTAGE_FAILURES = 6;
/** Maximum number of requests at the same time. Others wait, which counts towards their timeout. */
const CONNECTIONS_MAX = 64;

/** Sends S3 requests with timeouts and retries; see the module comment. */
export class S3Requests {
  readonly #options: S3RequestsOptions;
  /** When requests began to fail, and when the last one failed; undefined if they succeed. */
  #outage: { readonly sinceMs: number; lastMs: number; failures: number } | undefined;
  /** Incremented each time the credentials change. */
  #version = 0;
  #renewing: Promise<boolean> | undefined;
  readonly #connections = new FairSemaphore([CONNECTIONS_MAX]);
  readonly #silence = new UploadSilence();
  readonly #timeouts = new WeakMap<AbortSignal, AttemptTimeout>();

  constructor(options: S3RequestsOptions) {
    this.#options = options;
  }

  /**
   * Sends a request. `work` may be called several times.
   *
   * @throws ColdError, or the signal's reason
   */
  async ask<T>(
    key: string,
    { signal, isTimely = false, firstMsMax = Infinity }: AskOptions,
    work: (abortSignal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock, requestMsMax, repeatMsMax } = this.#options;
    let untilMs: number | undefined;
    for (let failures = 1;; failures++) {
      const isFirst = failures === 1 && firstMsMax < repeatMsMax;
      const msMax = isFirst ? Math.min(firstMsMax, requestMsMax) : requestMsMax;
      try {
        const found = await this.#askRenewed(key, signal, msMax, work);
        this.#outage = undefined;
        return found;
      } catch (reason) {
        // Check the signal first, because an abort reason can look like a transient store error.
        if (signal?.aborted || isTimely && isTooLate(reason)) throw reason;
        if (!isRetryable(reason)) {
          // A response such as 404 shows that the store works, too.
          this.#outage = undefined;
          throw reason;
        }
        untilMs ??= clock.monotonicMs() + repeatMsMax;
        if (this.#failed() || clock.monotonicMs() >= untilMs) throw reason;
      }
      await pause(clock, backoffMs(BACKOFF, failures, this.#options.random), signal);
    }
  }

  /** Returns the timeout of the attempt whose `work` has got this signal, to report progress. */
  timeoutOf(abortSignal: AbortSignal): AttemptTimeout | undefined {
    return this.#timeouts.get(abortSignal);
  }

  /** Notes a failure. Returns whether the store has an outage. */
  #failed(): boolean {
    const { clock, repeatMsMax } = this.#options;
    const nowMs = clock.monotonicMs();
    // Start a new outage if the last failure was long ago.
    if (this.#outage === undefined || nowMs - this.#outage.lastMs > repeatMsMax) {
      this.#outage = { sinceMs: nowMs, lastMs: nowMs, failures: 0 };
    }
    this.#outage.lastMs = nowMs;
    return ++this.#outage.failures >= OUTAGE_FAILURES &&
      nowMs - this.#outage.sinceMs >= repeatMsMax / 2;
  }

  /** Sends a request. Retries it once if the credentials were rejected and there are new ones. */
  async #askRenewed<T>(
    key: string,
    signal: AbortSignal | undefined,
    msMax: number,
    work: (abortSignal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const version = this.#version;
    try {
      return await this.#askOnce(key, signal, msMax, work);
    } catch (reason) {
      if (!isOfCredentials(reason)) throw reason;
      if (!await unlessAborted(this.#hasNewerCredentials(version), signal)) throw reason;
    }
    return await this.#askOnce(key, signal, msMax, work);
  }

  /** Whether there are newer credentials than `version`. Tries to renew them if none are known. */
  async #hasNewerCredentials(version: number): Promise<boolean> {
    if (version !== this.#version) return true;
    return await (this.#renewing ??= this.#options.renew().then((isNew) => {
      if (isNew) this.#version++;
      return isNew;
    }).finally(() => this.#renewing = undefined));
  }

  /** Sends one attempt of a request, with a timeout of `msMax`. */
  async #askOnce<T>(
    key: string,
    signal: AbortSignal | undefined,
    msMax: number,
    work: (abortSignal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    const { clock, name, slowName } = this.#options;
    const ending = new AbortController();
    const abort = () => ending.abort(signal?.reason);
    signal?.addEventListener("abort", abort, { once: true });
    const timeout = new AttemptTimeout(clock, msMax, this.#silence, () => ending.abort());
    this.#timeouts.set(ending.signal, timeout);
    const release = await this.#connections.acquire([], ending.signal);
    try {
      ending.signal.throwIfAborted();
      // The SDK ignores the signal until it sends the request, such as while it waits for credentials.
      return await unlessAborted(work(ending.signal), ending.signal);
    } catch (error) {
      if (signal?.aborted) throw signal.reason;
      const isLate = timeout.passedMs !== undefined;
      const host = isLate || factsOf(error).name === "TimeoutError" ? slowName?.() : undefined;
      if (!isLate && host === undefined) throw s3Error(error, name, key);
      const detail = host === undefined
        ? `no response within ${timeout.passedMs} ms`
        : `no response, and DNS is slow to resolve ${host}`;
      throw new ColdError("unavailable", name, key, detail, { cause: error });
    } finally {
      release?.();
      timeout.end();
      signal?.removeEventListener("abort", abort);
    }
  }
}

/**
 * Error codes of S3 and compatible stores.
 *
 * Source: https://docs.aws.amazon.com/AmazonS3/latest/API/API_Error.html
 */
const KINDS: Readonly<Record<string, ColdErrorKind>> = {
  NoSuchKey: "not_found",
  NoSuchBucket: "no_bucket",
  InvalidBucketName: "no_bucket",
  InvalidRange: "corrupt",
  SlowDown: "unavailable",
  SlowDownRead: "unavailable",
  SlowDownWrite: "unavailable",
  RequestTimeout: "unavailable",
  // Retryable: the SDK corrects its clock offset from this response.
  RequestTimeTooSkewed: "unavailable",
  OperationAborted: "unavailable",
  NoSuchUpload: "unavailable",
  BadDigest: "unavailable",
  IncompleteBody: "unavailable",
  XAmzContentSHA256Mismatch: "unavailable",
  QuotaExceeded: "full",
  InsufficientCapacity: "full",
  XMinioStorageFull: "full",
  XMinioAdminBucketQuotaExceeded: "full",
  EntityTooLarge: "full",
};

const NOT_TRUSTED =
  "this machine does not trust the store's certificate; set NODE_EXTRA_CA_CERTS " +
  "to the file of its authority";

const VIRTUAL =
  "the store wants the bucket in the host name: set --cold-s3-addressing-style virtual";

/** Error codes with which S3-compatible stores throttle requests. Their HTTP status varies. */
const BUSY =
  /^(?:Throttl|Request(?:Throttl|Limit|Timeout)|TooManyRequests|ServerBusy|BandwidthLimit)/;

/** Explanations for codes whose message isn't helpful. */
const HINTS: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: "the store does not know the access key id",
  SignatureDoesNotMatch: "the secret access key does not match the access key id",
  AccessDenied: "the credentials do not allow this request for this bucket",
  ExpiredToken: "the session token has expired",
  InvalidToken: "the session token is not valid",
  TokenRefreshRequired: "the session token must be renewed",
  AuthorizationHeaderMalformed: "the region may be wrong",
  PermanentRedirect: "the bucket is in another region",
  SecondLevelDomainForbidden: VIRTUAL,
  PathStyleDomainForbidden: VIRTUAL,
  NoSuchBucket: "create the bucket, or choose another one",
  RequestTimeTooSkewed: "the clock of this machine differs too much from that of the store",
  CredentialsProviderError: "no credentials found",
  // OpenSSL error codes, as Node reports them.
  DEPTH_ZERO_SELF_SIGNED_CERT: NOT_TRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: NOT_TRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: NOT_TRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: NOT_TRUSTED,
};

/** Kinds of errors that have no response, by error name. The default is `unavailable`. */
const CLIENT_KINDS: Readonly<Record<string, ColdErrorKind>> = {
  CredentialsProviderError: "denied",
  ENOTFOUND: "unavailable",
};

const STATUS_INSUFFICIENT_STORAGE = 507;

/** Converts an error of the SDK to a ColdError. Other errors stay the same. */
function s3Error(error: unknown, store: string, key: string | undefined): unknown {
  if (error instanceof ColdError || error instanceof RangeError) return error;
  const { name, code, status, message } = factsOf(error);
  const kind = status === undefined ? CLIENT_KINDS[name] ?? "unavailable" : kindOf(name, status);
  const hint = HINTS[name] ?? HINTS[code ?? ""] ??
    (status === 403 ? HINTS.AccessDenied : undefined) ??
    (message.includes("Region is missing") ? NO_REGION : undefined);
  const isUnnamed = name === "Error" || BARE.test(name);
  const said = [hint, code ?? (isUnnamed ? undefined : name), message, status]
    .filter((part) => part !== undefined && part !== "" && part !== UNKNOWN);
  return new ColdError(
    message.includes("Region is missing") ? "denied" : kind,
    store,
    key,
    said.join(": "),
    { cause: error },
  );
}

const NO_REGION = "set the region of the bucket";
/** The name and message that the SDK gives an error whose response has no body, as for `HEAD`. */
const UNKNOWN = "UnknownError";
const BARE = /^(?:Unknown(?:Error)?|[45]\d\d)$/;

/** Error codes that renewed credentials may fix. */
const OF_CREDENTIALS: ReadonlySet<string> = new Set([
  "ExpiredToken",
  "InvalidToken",
  "TokenRefreshRequired",
  "InvalidAccessKeyId",
  "SignatureDoesNotMatch",
]);

/** Whether an error is transient, so that the request can be retried. */
export function isRetryable(reason: unknown): boolean {
  return reason instanceof ColdError && reason.kind === "unavailable" && !isUploadOver(reason);
}

/** Whether a multipart upload was aborted, or completed by a request whose response was lost. */
export function isUploadOver(reason: unknown): boolean {
  return reason instanceof ColdError && factsOf(reason.cause).name === "NoSuchUpload";
}

/**
 * Whether the signature is older than the store allows, which is a few minutes.
 *
 * Source: https://docs.aws.amazon.com/AmazonS3/latest/API/API_Error.html
 */
function isTooLate(reason: unknown): boolean {
  return reason instanceof ColdError && factsOf(reason.cause).name === "RequestTimeTooSkewed";
}

/** Whether the request failed because of its credentials. */
function isOfCredentials(reason: unknown): boolean {
  return reason instanceof ColdError && OF_CREDENTIALS.has(factsOf(reason.cause).name);
}

/**
 * Whether an upload may have failed because it had no `Content-MD5`. S3 returns `InvalidRequest`,
 * and other stores have other codes.
 */
export function mayWantSum(reason: unknown): boolean {
  if (!(reason instanceof ColdError)) return false;
  const { name, status } = factsOf(reason.cause);
  return status === 400 && KINDS[name] === undefined && HINTS[name] === undefined;
}

/** Whether an error is a 404, other than one that says that the bucket doesn't exist. */
export function isBareNotFound(error: unknown): boolean {
  const { name, status } = factsOf(error);
  return status === 404 && name !== "NoSuchBucket";
}

/** Whether an error response has no body, as for `HEAD`. */
export function isBare(error: unknown): boolean {
  const { name, status = 0 } = factsOf(error);
  return isBareNotFound(error) || status >= 400 && status < 500 && BARE.test(name);
}

function kindOf(name: string, status: number): ColdErrorKind {
  const kind = KINDS[name];
  if (kind !== undefined) return kind;
  if (status === STATUS_INSUFFICIENT_STORAGE) return "full";
  if (BUSY.test(name)) return "unavailable";
  if (status >= 500 || status === 429 || status === 408 || status === 409 || status < 300) {
    return "unavailable";
  }
  return status === 404 ? "not_found" : "denied";
}

interface Facts {
  /** Code of the response, or name of the error. */
  readonly name: string;
  /** Error code of the system, such as `ECONNREFUSED`. */
  readonly code: string | undefined;
  /** HTTP status; undefined without a response. */
  readonly status: number | undefined;
  readonly message: string;
}

function factsOf(error: unknown): Facts {
  if (!(error instanceof Error)) {
    return { name: "", code: undefined, status: undefined, message: String(error) };
  }
  const { $metadata, code } = error as {
    readonly $metadata?: { readonly httpStatusCode?: number };
    readonly code?: unknown;
  };
  return {
    name: error.name,
    code: typeof code === "string" ? code : undefined,
    status: $metadata?.httpStatusCode,
    message: error.message.split("\n")[0] ?? "",
  };
}

/** Maximum size to hash synchronously. Larger data is hashed in another thread. */
const INLINE_BYTES_MAX = 64 << 10;

type SourceData = string | ArrayBuffer | ArrayBufferView;

/**
 * SHA-256, or HMAC with a secret, as the SDK expects it. Requests are signed with the hash of their
 * body. For a large one, this takes milliseconds, so it must not block the event loop.
 */
export class Sha256 {
  readonly secret?: SourceData;
  #inline: Hash | Hmac;
  #isEmpty = true;
  /**
   * A large first chunk that isn't hashed yet. If no other chunk follows, it can be hashed in
   * another thread.
   */
  #large: Uint8Array<ArrayBuffer> | undefined = undefined;

  constructor(secret?: SourceData) {
    this.secret = secret;
    this.#inline = this.#begun();
  }

  /** Adds data, which must not change until the digest is complete. */
  update(data: Uint8Array): void {
    if (this.#large !== undefined) this.#inline.update(this.#large);
    this.#large = undefined;
    if (this.#isEmpty && this.secret === undefined && data.length > INLINE_BYTES_MAX) {
      // The SDK never passes shared memory.
      this.#large = data as Uint8Array<ArrayBuffer>;
    } else this.#inline.update(data);
    this.#isEmpty = false;
  }

  async digest(): Promise<Uint8Array> {
    if (this.#large === undefined) return new Uint8Array(this.#inline.digest());
    return new Uint8Array(await crypto.subtle.digest("SHA-256", this.#large));
  }

  reset(): void {
    this.#inline = this.#begun();
    this.#isEmpty = true;
    this.#large = undefined;
  }

  #begun(): Hash | Hmac {
    return this.secret === undefined
      ? createHash("sha256")
      : createHmac("sha256", bytesOf(this.secret));
  }
}

function bytesOf(data: SourceData): Uint8Array {
  if (typeof data === "string") return Buffer.from(data);
  return ArrayBuffer.isView(data)
    ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
    : new Uint8Array(data);
}
