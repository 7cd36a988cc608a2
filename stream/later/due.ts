/**
 * Which scheduled messages are due, given what a leader knows about the time.
 *
 * @module
 */

import type { Stream } from "../stream.ts";
import type { DueMessage, DueTimes } from "./commands.ts";
import type { WaitingMessage } from "./message.ts";
import type { WaitingTable } from "./table.ts";

/**
 * A batch ends when it has this many messages or bytes. A close only delivers one batch by itself,
 * so other values need a new command version.
 */
export const BATCH_MESSAGES = 500;
const BATCH_BYTES = 512 * 1024;

/** The first due messages of a stream, as many as one command may deliver. */
export interface DueBatch {
  readonly messages: readonly DueMessage[];
  /** Whether the stream has further due messages. */
  readonly hasMore: boolean;
}

/** Whether a message that isn't held is due. */
export function isDue({ atMs, index }: WaitingMessage, { dateMs, jump }: DueTimes): boolean {
  return atMs <= dateMs ||
    (jump !== undefined && atMs > jump.afterMs && atMs <= jump.toMs && index > jump.afterIndex);
}

/** Returns the first due messages of a stream, in delivery order. */
export function dueBatchOf(table: WaitingTable, stream: Stream, due: DueTimes): DueBatch {
  const messages: DueMessage[] = [];
  let bytes = 0;
  for (const message of table.scheduledOf(stream, Math.max(due.dateMs, due.jump?.toMs ?? 0))) {
    if (!isDue(message, due)) continue;
    if (messages.length >= BATCH_MESSAGES || bytes >= BATCH_BYTES) {
      return { messages, hasMore: true };
    }
    messages.push({ atMs: message.atMs, index: message.index, stream: stream.index });
    bytes += message.data.length;
  }
  return { messages, hasMore: false };
}
