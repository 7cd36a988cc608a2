/**
 * Shares `runtime.ts` with `@ursula/adapters`, which can only import the client's entry points.
 *
 * @module
 */

export { linkAbort, onAbort, onPageReturn } from "./abort.ts";
export { abort, isApp, isPage, newId, reasonOf, throwIfAborted } from "./runtime.ts";
