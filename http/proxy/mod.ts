/**
 * The proxy: forwards a request to a server that the operator allows, such as one with a language
 * model, and stores the response in a stream while it arrives. This is the draft of the Durable Streams
 * Proxy Protocol. Its responses are streams like any other, in the bucket `proxy`.
 *
 * ```text
 * POST ─► ask.ts ─► upstream.ts ─► the other server
 *            └────► copy.ts ◄───── its response
 *                      └► writer.ts ─► stream ─► stored_response.ts ─► GET, on any node
 * ```
 *
 * Begin with `ask.ts`, which handles the `POST`.
 *
 * Only the node that has the connection knows it. Everything else is in the stream:
 *
 * - Its id says who owns it (`ids.ts`).
 * - If its request has a name, a second stream exists from the start (`attempt.ts`, `named.ts`).
 * - A request to stop leaves a mark, with which the writer's next append is refused.
 * - While no data arrives, the writer appends nothing once a second. If it stops doing so, its node has
 *   failed, and a node with a reader closes the stream (`writer_monitor.ts`).
 *
 * @module
 */

export { UpstreamProxy } from "./proxy.ts";
export { PROXY_ROUTES } from "./routes.ts";
