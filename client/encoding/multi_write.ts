/**
 * The format of a multi-write, which carries requests for many streams. See `docs/http-api.md`.
 *
 * @module
 */

import type { Chunks } from "../transport/reply.ts";
import type { ServerRequest } from "../transport/request.ts";
import { joinBytes, toBytes } from "./content.ts";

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

/**
 * Passes on the results in a response as they arrive.
 *
 * @throws if the body breaks off or is malformed
 */
export async function readResults(
  chunks: Chunks,
  onResult: (result: ItemResult) => void,
): Promise<void> {
  const decoder = new TextDecoder();
  let rest = "";
  for (let chunk = await chunks.read(); chunk; chunk = await chunks.read()) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    for (const result of JSON.parse(`[${lines}]`)) {
      if (!result?.status || !result.headers) throw new SyntaxError("not a result of a write");
      onResult(result);
    }
  }
}
