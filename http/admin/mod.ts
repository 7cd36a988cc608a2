/**
 * The admin address: the routes with which operators, `ursulactl` and the console look after a
 * cluster.
 *
 * Begin with `route.ts`, which says what a route consists of. Each feature has a file with its
 * routes and their handlers, such as `backups.ts`, and `routes.ts` joins them. `plane.ts` checks and
 * logs each request, and `nodes.ts` forwards those that are for another node.
 *
 * @module
 */

export { handleForwarded } from "./nodes.ts";
export { type AdminOptions, createAdminHandler } from "./plane.ts";
