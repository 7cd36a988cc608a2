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

/** Whether the client runs in a web page, where all callers are the same user. */
export function isPage(): boolean {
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
