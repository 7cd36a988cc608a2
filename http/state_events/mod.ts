/**
 * Reads below `/v1/state/`, where each event of the State Protocol has the offset after it in
 * `headers.offset`. Other paths can't have that, because clients compute offsets from the length of
 * JSON. The routes, and so the guards, are those of all streams.
 *
 * @module
 */

export { eventOffsetsOf, eventsBody, rowsBody, STATE_PART_BYTES } from "./bodies.ts";
export type { EventOffsets } from "./event_offsets.ts";
