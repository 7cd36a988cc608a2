/**
 * The format of a multi-write, which carries requests for many streams. See `docs/http-api.md`.
 *
 * @module
 */

import type { ServerRequest } from "./connection.ts";
import { joinBytes, toBytes } from "../encoding/content.ts";

export const MULTI_WRITE_PATH = "/__ursula/writes";
/** Content type of the results. */
export const RESULTS_TYPE = "application/x-ndjson";

/** A request as it is sent in a multi-write. */
export interface EncodedItem {
  /** JSON with everything but the body. */
  readonly head: string;
  /** A text only has ASCII, so its length is that of its bytes. */
  readonly body: string | Uint8Array;
}

/** The response to an item. */
export interface ItemResult {
  /** Its position in the request. */
  readonly item: number;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

/** The server would refuse a whole multi-write for one item with such a head. */
const HEAD_LENGTH_MAX = 8 * 1024;
const ODD_HEAD = /[^ -~]|\\|" | "/;
const NOT_ASCII = /[\x80-\uffff]/;

/**
 * Returns undefined if it is better sent alone, because of a long or unusual header.
 *
 * @param path with the query, if any
 */
export function encodeItem(
  path: string,
  { method, headers, body = "" }: ServerRequest,
): EncodedItem | undefined {
  // Encoding a short text takes nearly as long as encoding all of them together.
  const bytes = typeof body === "string" && NOT_ASCII.test(body) ? toBytes(body) : body;
  const head = JSON.stringify({ method, path, headers, length: bytes.length });
  return head.length > HEAD_LENGTH_MAX || ODD_HEAD.test(head) ? undefined : { head, body: bytes };
}

/** Returns the body of a multi-write. */
export function joinItems(items: readonly EncodedItem[]): Uint8Array<ArrayBuffer> {
  const pieces: Uint8Array[] = [];
  let text = `[${items.map(({ head }) => head)}]\n`;
  for (const { body } of items) {
    if (typeof body === "string") {
      text += body;
      continue;
    }
    if (text) pieces.push(toBytes(text));
    pieces.push(body);
    text = "";
  }
  return joinBytes([...pieces, toBytes(text)]);
}

/** Passes on the results in a response as they arrive. @throws if it breaks off or has no JSON */
export async function readResults(
  response: Response,
  onResults: (results: ItemResult[]) => void,
): Promise<void> {
  let rest = "";
  const read = (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    if (lines.length) onResults(JSON.parse(`[${lines}]`));
  };
  // React Native can only read whole responses.
  const reader = response.body?.getReader();
  if (!reader) return read(await response.text());
  const decoder = new TextDecoder();
  for (let next; (next = await reader.read()).value;) {
    read(decoder.decode(next.value, { stream: true }));
  }
}

/** Returns the response that the item would have had by itself. */
export function responseOf({ status, headers, body }: ItemResult): Response {
  if (status >= 300 || body) return new Response(body, { status, headers });
  // A real one would take as long as all the rest of an append. Writers use nothing else of it.
  const get = (name: string) => headers[name] ?? null;
  return { ok: true, status, headers: { get, has: (name) => name in headers } } as Response;
}
