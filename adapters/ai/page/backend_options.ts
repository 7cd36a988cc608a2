/**
 * How a page reaches its backend. `fetch` reports a wrong option like an outage, so the options are
 * checked here.
 *
 * @module
 */

import { platform } from "@ursula/client";

/** A value, or a function that returns the current one. */
export type Resolvable<T> = T | (() => T | PromiseLike<T>);

/** How the frontend reaches its backend. */
export interface BackendOptions {
  /**
   * The route with `createChatHandler()`. Outside a web page, it must be an absolute URL.
   *
   * @default "/api/chat"
   */
  readonly api?: string | undefined;
  /** Headers to add to each request. */
  readonly headers?: Resolvable<HeadersInit> | undefined;
  /** Extra data for each request, which the backend receives as `body`. */
  readonly body?: Resolvable<object> | undefined;
  /** `include` sends cookies to another origin. @default "same-origin" */
  readonly credentials?: RequestCredentials | undefined;
  /** Replaces the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
}

const CREDENTIALS = ["omit", "same-origin", "include"];

/** Returns the current value of an option. */
export function resolve<T>(value: Resolvable<T>): T | PromiseLike<T> {
  return typeof value === "function" ? (value as () => T | PromiseLike<T>)() : value;
}

/** Returns the function that sends requests. @throws {TypeError} if it can't send any */
export function fetchOf({ credentials, fetch = globalThis.fetch }: BackendOptions): typeof fetch {
  if (typeof fetch !== "function") throw new TypeError("The chat's `fetch` must be a function.");
  if (credentials && !CREDENTIALS.includes(credentials)) {
    throw new TypeError(`The chat's \`credentials\` must be one of ${CREDENTIALS.join(", ")}.`);
  }
  return fetch;
}

/** Returns the headers of a request. @throws {TypeError} for one that can't be sent */
export async function headersOf(
  options: BackendOptions,
  added: HeadersInit | undefined,
): Promise<Headers> {
  const headers = new Headers();
  for (const given of [await resolve(options.headers), added]) {
    new Headers(given).forEach((value, name) => {
      const valid = platform.headerValueOf(value);
      if (valid === undefined) throw new TypeError(`The header ${name} has an invalid character.`);
      headers.set(name, valid);
    });
  }
  headers.set("content-type", "application/json");
  return headers;
}

/** @throws {TypeError} if the standard `fetch` can never reach this URL */
export function checkApi(api: string): void {
  if (isReachable(api)) return;
  throw new TypeError(
    "The chat's `api` must be an absolute URL with http or https and without a user name, such as " +
      "https://example.com/api/chat. Only a web page can use a relative one.",
  );
}

function isReachable(api: string): boolean {
  const base = Object(globalThis).document?.baseURI ?? globalThis.location?.href;
  try {
    const { protocol, host, username, password } = new URL(api, base);
    // Desktop and hybrid apps serve their pages from schemes of their own.
    if (!/^https?:$/.test(protocol) && !base?.startsWith(protocol)) return false;
    return host !== "" && username === "" && password === "";
  } catch {
    // `URL.canParse()` needs Safari 17.
    return false;
  }
}
