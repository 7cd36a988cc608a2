/**
 * A multi-write carries creates, appends and closes for many streams. A request by itself takes several
 * times as long as the append in it.
 *
 * ```text
 * request.ts ──┬─► item.ts ─► guards.ts ─► streams/append.ts ──┬─► results.ts
 *              └─► item.ts ─► guards.ts ─► streams/create.ts ──┘
 * ```
 *
 * Each item has an exchange of its own, and takes the way of any other request. So it has its own
 * rights, limits, metrics, log line and result. Begin with `write.ts`.
 *
 * @module
 */

export { type ItemRequest, refuseItem } from "./item.ts";
export { MULTI_WRITE_ROUTES } from "./routes.ts";
