/**
 * Decides whether `write()` may replace a stream, or take a closed one for its answer.
 *
 * @module
 */

import { hasCode, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { ServerRequest } from "../transport/request.ts";
import { producerHeaders } from "../writing/producer.ts";
import { isEventId } from "./event_id.ts";
import { ERA_BYTES } from "./lineage.ts";

/** The events that a call of a handler answers. */
export interface Answered {
  /** The incarnation of their stream. */
  readonly input: string;
  readonly ids: readonly string[];
  /** The `seq` of their answers. A batch has none, because a retry can batch events differently. */
  readonly mark: string | undefined;
}

/**
 * Checks that a replacement would erase nothing but a partial answer or the job's own input. It needs
 * no permission to read: the server refuses this replacement in any case, and its reason says whether
 * the stream knows the producer.
 *
 * @param request the replacement, without a producer
 * @throws {UrsulaError} `output_in_use` if the stream has other messages, or `stream_closed`
 */
export async function checkReplaceable(
  { connection, paths, name }: StreamRef,
  request: ServerRequest,
  producerId: string,
  { input }: Answered,
): Promise<void> {
  // Generations begin at 1, and new producers at sequence number 0.
  const producer = producerHeaders({ id: producerId, epoch: 0, sequence: 1 });
  try {
    await connection.send(paths.flat, { ...request, headers: { ...request.headers, ...producer } });
  } catch (error) {
    if (hasCode(error, "producer_epoch_stale")) return;
    if (!hasCode(error, "producer_gap")) throw error;
    // A missing stream has no offset.
    if (Number(error.offset ?? 0) % ERA_BYTES === 0 || error.incarnation === input) return;
    throw inUseError(`write() would erase the messages of ${name}`);
  }
}

/** @throws {UrsulaError} `output_in_use` if the stream of this `stream_closed` answers another event */
export function checkClosed(
  { name }: StreamRef,
  { seq = "", incarnation }: UrsulaError,
  { input, ids }: Answered,
): void {
  // If an answer has replaced its question, its own messages come back as events.
  if (!isEventId(seq) || ids.includes(seq) || incarnation === input) return;
  throw inUseError(`${name} has the answer to the event ${seq} already`);
}

function inUseError(problem: string): UrsulaError {
  const advice = "give each answer its own stream, and keep it empty until write(). " +
    "To run this job, restart the worker with another stream, or delete this one";
  return new UrsulaError("output_in_use", `${problem}: ${advice}`);
}
