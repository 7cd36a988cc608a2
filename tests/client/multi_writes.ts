/**
 * A client with a simulated server that knows multi-writes.
 *
 * @module
 */

import type { ConnectOptions } from "../../client/transport/connection.ts";
import { Ursula } from "../../client/mod.ts";
import { type Item, parseItems } from "../../http/multi_write/request.ts";
import { PATIENCE_MS } from "../../http/multi_write/results.ts";
import { WRITES } from "../fixtures/multi_write.ts";

export { PATIENCE_MS };

/** A request that the server has got. A plain one is its own only item. */
export interface Seen {
  readonly host: string;
  readonly isMulti: boolean;
  readonly token: string | null;
  readonly bytes: number;
  readonly items: readonly Item[];
  /** Since the client was created. */
  readonly ms: number;
  readonly signal: AbortSignal;
}

/** What happens to requests. Tests can change it at any time. */
export interface Behavior {
  /** Returns a response instead of the server, as a proxy would. */
  intercept?: (request: Seen) => Response | Promise<Response> | undefined;
  /** Returns the response to an item. @default success, after 2 ms */
  respond?: (item: Item) => Response | Promise<Response> | undefined;
}

/** Resolves after this time. */
export function after(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Returns a client that collects its writes, and the requests that it has sent. */
export function collectingClient(
  behavior: Behavior = {},
  { urls = ["http://one"], ...options }: ConnectOptions & { urls?: string[] } = {},
): { readonly ursula: Ursula; readonly seen: Seen[] } {
  const seen: Seen[] = [];
  const startMs = Date.now();
  const respond = async (item: Item) => {
    const own = behavior.respond?.(item);
    if (own) return await own;
    await after(2);
    const headers = { "stream-next-offset": "100", "content-type": "application/json" };
    return new Response(null, { status: item.method === "PUT" ? 201 : 200, headers });
  };
  const fetch: typeof globalThis.fetch = (url, init = {}) => {
    const { host, pathname, search } = new URL(`${url}`);
    const headers = new Headers(init.headers);
    const given = init.body as string | Uint8Array | undefined ?? "";
    const body = typeof given === "string" ? new TextEncoder().encode(given) : given;
    const isMulti = pathname === WRITES;
    const method = init.method as Item["method"];
    const own = { method, path: pathname + search, headers: Object.fromEntries(headers), body };
    const items = isMulti ? parseItems(body) : [own];
    if ("error" in items) throw new Error(items.message);
    const token = headers.get("authorization");
    const signal = init.signal as AbortSignal;
    const ms = Date.now() - startMs;
    const request = { host, isMulti, token, bytes: body.length, items, ms, signal };
    seen.push(request);
    return new Promise((resolve, reject) => {
      signal.addEventListener("abort", () => reject(signal.reason));
      const response = behavior.intercept?.(request) ??
        (isMulti ? resultsOf(items.map(respond)) : respond(own));
      Promise.resolve(response).then(resolve, reject);
    });
  };
  return { ursula: new Ursula(urls, { collect: true, ...options, fetch }), seen };
}

/** Sends results together, but waits only briefly for slow ones. Breaks off if an item fails. */
async function resultsOf(responses: Promise<Response>[]): Promise<Response> {
  const encoder = new TextEncoder();
  let known = "";
  const lines = responses.map(async (promise, item) => {
    const response = await promise;
    const body = await response.text() || undefined;
    const result = { item, status: response.status, headers: Object.fromEntries(response.headers) };
    known += `${JSON.stringify({ ...result, body })}\n`;
  });
  const all = Promise.all(lines);
  await Promise.race([
    all.catch(() => {}),
    Promise.any(lines).then(() => after(PATIENCE_MS), () => {}),
  ]);
  async function* pieces() {
    const { length } = known;
    yield encoder.encode(known);
    await all;
    yield encoder.encode(known.slice(length));
  }
  const body = ReadableStream.from(pieces());
  return new Response(body, { headers: { "content-type": "application/x-ndjson" } });
}
