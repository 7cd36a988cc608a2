/**
 * Describes both APIs in OpenAPI 3.1. Begin with `apis.ts`, which joins the tables of routes with the
 * `schemas.ts` of each feature. `document.ts` makes a document of that.
 *
 * Only `routes.ts` is loaded at the start. The rest waits for the first request for a document.
 *
 * @module
 */

export { OPENAPI_ADMIN_ROUTES, OPENAPI_ROUTES } from "./routes.ts";
