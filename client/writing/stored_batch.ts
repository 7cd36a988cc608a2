/**
 * Finds the messages of a batch whose first response was lost. The response to its retry only has
 * the end of the stream, and others may have appended since.
 *
 * @module
 */

import type { Appended } from "../errors.ts";
import { readLast } from "../reading/page.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Reply } from "../transport/reply.ts";

/** How many later messages of others the search goes back. */
const OTHERS_MAX = 1_000;
/** The batch is stored, so its offsets aren't worth waiting out an outage. */
const RETRY_MS = 10_000;
/** The default limit of a request. */
const BYTES_MAX = 32 * 1024 * 1024;

/** Returns the offset after each JSON message, or undefined if they can't be found. Never rejects. */
export async function findEnds(
  stream: StreamRef,
  bodies: readonly string[],
  { offset: before, incarnation }: Reply,
  signal: AbortSignal | undefined,
): Promise<Appended[] | undefined> {
  const source = {
    ...stream,
    connection: stream.connection.withRetryMs(RETRY_MS),
    mode: undefined,
  };
  const options = { before, incarnation, signal, maxBytes: BYTES_MAX };
  const page = await readLast(source, bodies.length + OTHERS_MAX, options).catch(() => undefined);
  if (!page) return undefined;
  // The server removes white space, so compare the values.
  const own = bodies.map((body) => JSON.stringify(JSON.parse(body)));
  const stored = page.messages.map((message) => JSON.stringify(message));
  const first = stored.findLastIndex((_, at) => own.every((one, n) => one === stored[at + n]));
  if (first < 0) return undefined;
  return own.map((_, n) => ({ offset: page.offsets[first + n + 1] ?? page.offset }));
}
