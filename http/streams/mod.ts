/**
 * The core of the Durable Streams Protocol: streams, their snapshots, and buckets.
 *
 * Begin with `routes.ts`, which names the handler of each request, and then follow an append
 * (`append.ts`) and a read (`read.ts`). `write_request.ts` and `read_request.ts` parse their requests,
 * and `write_reply.ts` and `read_reply.ts` build their responses. Other features use these files, too.
 *
 * @module
 */

export { STREAM_ROUTES } from "./routes.ts";
export { BUCKET_ROUTES } from "./bucket_routes.ts";
export { SNAPSHOT_ROUTES } from "./snapshot_routes.ts";
