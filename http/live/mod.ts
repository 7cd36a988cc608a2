/**
 * Reads that wait for new data: long-polls and server-sent events.
 *
 * `http/streams/read.ts` makes the first read, and then hands over to `long_poll.ts` or
 * `sse_reader.ts`; begin with the former, which is simpler. `live_readers.ts` counts and limits the open
 * responses of a shard, and `multiplex/` follows many streams with one response.
 *
 * @module
 */

export { LiveReaders } from "./live_readers.ts";
export { LIVE_ROUTES } from "./routes.ts";
