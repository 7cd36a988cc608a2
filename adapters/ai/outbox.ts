/**
 * The changes of a page that the log doesn't have yet. They are sent in order until the backend
 * responds, and kept in `sessionStorage`, so that a reload loses none.
 *
 * @module
 */

import type { Change, Receipt } from "./changes.ts";
import type { ChangeRequest } from "./requests.ts";

/** A value, or a function that returns the current one. */
export type Resolvable<T> = T | (() => T | PromiseLike<T>);

/** How a page reaches its backend. */
export interface BackendOptions {
  /** The route with `createChatHandler()`. @default "/api/chat" */
  readonly api?: string | undefined;
  /** Added to each request. */
  readonly headers?: Resolvable<HeadersInit> | undefined;
  /** The backend gets this as `body`. */
  readonly body?: Resolvable<object> | undefined;
  /** `include` sends cookies to another origin. @default "same-origin" */
  readonly credentials?: RequestCredentials | undefined;
  /** Replaces the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
}

/** A change on its way. */
export interface Entry {
  readonly change: Change;
  readonly body?: object | undefined;
  /** Not kept for a reload, because they may be secret. */
  readonly headers?: HeadersInit | undefined;
  /** The backend has stored it, but this page hasn't read it yet. */
  isStored?: boolean;
  /** The backend has refused it. */
  error?: Error | undefined;
}

/** Browsers finish requests of a page that is closed, if all of them have less than 64 KiB. */
const KEEPALIVE_LENGTH_MAX = 8_000;
const RESPONSE_MS_MAX = 45_000;
/** Uploads can take longer, with at least 20 kB/s. */
const BYTES_PER_MS_MIN = 20;

/**
 * Sends a change once. Returns undefined if the backend can't be reached.
 *
 * @throws {Error} with the text and the `status` of a refusal
 */
export async function post(
  stream: string,
  entry: Entry,
  options: BackendOptions,
  signal: AbortSignal,
): Promise<Receipt | undefined> {
  const { api = "/api/chat", credentials, fetch = globalThis.fetch } = options;
  const headers = new Headers(await resolve(options.headers));
  new Headers(entry.headers).forEach((value, name) => headers.set(name, value));
  headers.set("content-type", "application/json");
  const extra = { ...await resolve(options.body), ...entry.body };
  const body = JSON.stringify(
    { stream, change: entry.change, body: extra } satisfies ChangeRequest,
  );

  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), RESPONSE_MS_MAX + body.length / BYTES_PER_MS_MIN);
  let response: Response;
  let text: string;
  try {
    response = await fetch(api, {
      method: "POST",
      headers,
      body,
      credentials,
      keepalive: body.length < KEEPALIVE_LENGTH_MAX,
      signal: AbortSignal.any([signal, late.signal]),
    });
    text = await response.text();
  } catch {
    return;
  } finally {
    clearTimeout(timer);
  }
  const { ok, status } = response;
  if ([408, 502, 503, 504].includes(status)) return;
  const type = response.headers.get("content-type") ?? "";
  const receipt = ok && type.includes("json") && JSON.parse(text);
  if (receipt?.result) return receipt;
  const isForUsers = !ok && text !== "" && !type.includes("html");
  const message = isForUsers ? text : `Unexpected response ${status} from ${api}.`;
  throw Object.assign(new Error(message), { status });
}

function resolve<T>(value: Resolvable<T>): T | PromiseLike<T> {
  return typeof value === "function" ? (value as () => T | PromiseLike<T>)() : value;
}

/** Returns the entries that earlier pages in this tab have left. */
export function savedEntries(stream: string): Entry[] {
  try {
    return JSON.parse(tabStorage()?.getItem(keyOf(stream)) ?? "[]");
  } catch {
    return [];
  }
}

/** Keeps an entry for a reload. */
export function save(stream: string, { change, body }: Entry): void {
  replace(stream, change.id, [{ change, body }]);
}

/** Undoes {@linkcode save}. */
export function forget(stream: string, { change }: Entry): void {
  replace(stream, change.id, []);
}

/** Removes all saved entries of a chat. */
export function forgetAll(stream: string): void {
  for (const entry of savedEntries(stream)) forget(stream, entry);
}

/** Changes one entry only, because a view that was left can still be sending others. */
function replace(stream: string, id: string, added: readonly Entry[]): void {
  const entries = [...savedEntries(stream).filter(({ change }) => change.id !== id), ...added];
  try {
    if (entries.length > 0) tabStorage()?.setItem(keyOf(stream), JSON.stringify(entries));
    else tabStorage()?.removeItem(keyOf(stream));
  } catch {
    // The storage is full or forbidden. The change is sent as long as the page is open.
  }
}

/** Servers have a `sessionStorage` too, which all their users would share. */
function tabStorage(): Storage | undefined {
  return "document" in globalThis ? sessionStorage : undefined;
}

function keyOf(stream: string): string {
  return `ursula-chat:${stream}`;
}
