/**
 * Turns the result of a write command into a response.
 *
 * @module
 */

import type { CommandResult } from "../../group/mod.ts";
import {
  PRODUCER_EPOCH,
  PRODUCER_SEQ,
  STREAM_CLOSED,
  STREAM_DELIVER_AT,
  STREAM_INCARNATION,
  STREAM_MESSAGE_ID,
  STREAM_NEXT_OFFSET,
} from "../../protocol/mod.ts";
import type { AppendStream } from "../../stream/mod.ts";
import { formatId } from "../later/request.ts";
import { offsetText } from "../offsets.ts";
import type { HeaderMap, Reply } from "../reply.ts";

/** Creates the response for a successful append. */
export function respondAppended(
  { ok, facts, producer, waiting }: Extract<CommandResult, { ok: "appended" | "repeated" }>,
  command: AppendStream,
): Reply {
  const headers: HeaderMap = {
    [STREAM_NEXT_OFFSET]: offsetText(facts, facts.tail),
    [STREAM_INCARNATION]: facts.incarnation,
  };
  if (facts.closed) headers[STREAM_CLOSED] = "true";
  if (producer !== undefined) {
    headers[PRODUCER_EPOCH] = String(producer.epoch);
    headers[PRODUCER_SEQ] = String(producer.seq);
  }
  if (waiting !== undefined) {
    headers[STREAM_DELIVER_AT] = new Date(waiting.atMs).toISOString();
    headers[STREAM_MESSAGE_ID] = formatId(waiting);
    return { status: 202, headers, body: null };
  }
  // 200 distinguishes new data from a duplicate. Closing without data always has 204 (protocol
  // §5.2.1).
  const isNew = producer !== undefined && ok === "appended" && command.body !== undefined;
  return { status: isNew ? 200 : 204, headers, body: null };
}

/** The error for a command that got the result of another type of command. */
export function unexpectedResult(ok: string): Error {
  return new Error(`invariant: unexpected outcome ${ok}`);
}
