/**
 * Documents for the official `YjsProvider`, built from streams, the fold `yjs`, and signals.
 *
 * Begin with `routes.ts`, which sends a request either to the document (`documents.ts`) or to its
 * awareness (`awareness.ts`). `errors.ts` gives errors the form that the provider expects.
 *
 * @module
 */

export { YJS_ROUTES } from "./routes.ts";
