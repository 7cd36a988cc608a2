/**
 * The routes with which `ursulactl copy` and `restore` read and write streams: `reading.ts` for the
 * source, and `writing.ts` for the target. `ctl/copy/job.ts` has the whole procedure.
 *
 * @module
 */

export type { CopiesContext } from "./context.ts";
export { COPY_ROUTES, MODULE_OF_FOLD } from "./routes.ts";
export { COPY_PREFIX_ROUTES } from "./prefix_routes.ts";
