/**
 * What differs between the runtimes of the client.
 *
 * @module
 */

/** Errors of Deno, Node and Bun without a connection. They have no common code, and browsers none. */
const CONNECT_ERRORS =
  /\(Connect\)|^connect |ECONNREFUSED|ENOTFOUND|EAI_AGAIN|Connect Timeout|^Unable to connect/;
/** With 36 different characters, this is 113 bits. Each log entry has the id of its producer. */
const ID_LENGTH = 22;

/** Reasons that stand in for those of signals that have none. */
const DEFAULT_REASONS = new WeakMap<AbortSignal, Error>();

/** Whether the client runs in a React Native app, with or without Expo. */
export function isApp(): boolean {
  return Object(globalThis.navigator).product === "ReactNative";
}

/** Whether the client runs in a web page or an app, which has one user and few connections. */
export function isPage(): boolean {
  if (isApp()) return true;
  return !!globalThis.location && !Object(globalThis).process?.versions?.node;
}

/** Whether the client runs on Cloudflare Workers, where requests and timers end with their invocation. */
export function isCloudflare(): boolean {
  return globalThis.navigator?.userAgent?.startsWith("Cloudflare") ?? false;
}

/** Whether `fetch` has reported a network failure. In Jest, `instanceof` fails for its errors. */
export function isNetworkError(reason: unknown): boolean {
  return (reason as Error | undefined)?.name === "TypeError";
}

/** Whether `fetch` has failed before there was a connection. */
export function wasNotSent(reason: unknown): boolean {
  return CONNECT_ERRORS.test(causeOf(reason));
}

/** Returns a message such as `connect ECONNREFUSED 127.0.0.1:4437` in any runtime. */
export function causeOf(reason: unknown): string {
  const { cause, message } = Object(reason);
  const why = cause?.message || cause?.code || message || reason;
  return `${why}`.replace(/^error sending request for url \(.*?\): /, "");
}

/** Returns an id that nobody else has. */
export function newId(): string {
  const bytes = new Uint8Array(ID_LENGTH);
  // `crypto.randomUUID()` only exists on pages with HTTPS, and React Native has no `crypto` at all.
  const random = globalThis.crypto?.getRandomValues(bytes) ?? bytes.map(() => Math.random() * 256);
  return Array.from(random, (byte) => (byte % 36).toString(36)).join("");
}

/** Runs a function in an earlier async context, with its values of `AsyncLocalStorage`. */
export type InContext = <T>(call: () => Promise<T>) => Promise<T>;

/** Captures the current async context: the callback of a promise runs where it was added. */
export function captureContext(): InContext {
  const calls: (() => void)[] = [];
  let trigger = () => {};
  const arm = () => {
    new Promise<void>((resolve) => trigger = resolve).then(() => {
      arm();
      for (const call of calls.splice(0)) call();
    });
  };
  arm();
  return (call) =>
    new Promise((resolve) => {
      calls.push(() => resolve(call()));
      trigger();
    });
}

/** Returns the option of `fetch` that bypasses stale cache entries, if the runtime has it. */
export function revalidation(): Pick<RequestInit, "cache"> {
  // Cloudflare Workers throw for it unless their compatibility date is recent.
  const flags = Object(globalThis).Cloudflare?.compatibilityFlags;
  return isCloudflare() && !flags?.cache_no_cache_enabled ? {} : { cache: "no-cache" };
}

/** Returns a `DOMException`, or an `Error` with the same name where that class is missing. */
export function namedError(name: string, message: string): Error {
  if (typeof DOMException === "function") return new DOMException(message, name);
  return Object.assign(new Error(message), { name });
}

/** Does `control.abort(reason)`. Up to React Native 0.86, that call drops the reason. */
export function abort(control: AbortController, reason?: unknown): void {
  const { signal } = control;
  if (!signal.aborted && !hasReason(signal)) {
    const value = reason === undefined ? defaultReason(signal) : reason;
    Object.defineProperty(signal, "reason", { value, configurable: true });
  }
  control.abort(reason);
}

/** Returns `signal.reason`, or an `AbortError` if the signal is aborted and has no such field. */
export function reasonOf(signal: AbortSignal | undefined): unknown {
  if (!signal?.aborted) return undefined;
  return hasReason(signal) ? signal.reason : defaultReason(signal);
}

/** Does `signal.throwIfAborted()`, which React Native lacks up to 0.86. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw reasonOf(signal);
}

/**
 * Calls a function as soon as a signal, which is dispatching `abort`, has its final reason. Expo's
 * `AbortSignal.timeout()` and `any()` only set it after the event.
 */
export function whenReasonIsSet(signal: AbortSignal, call: () => void): void {
  if (hasReason(signal)) call();
  else Promise.resolve().then(call);
}

function hasReason(signal: AbortSignal): boolean {
  return "reason" in signal;
}

function defaultReason(signal: AbortSignal): Error {
  const reason = DEFAULT_REASONS.get(signal) ??
    namedError("AbortError", "the operation was aborted");
  DEFAULT_REASONS.set(signal, reason);
  return reason;
}
