/**
 * Scheduled messages: appends that appear in their stream at a given time.
 *
 * Begin with `routes.ts`. `streams/append.ts` accepts them, `stream/later/` keeps them, and
 * `node/later/driver.ts` delivers them.
 *
 * @module
 */

export { LATER_ROUTES } from "./routes.ts";
