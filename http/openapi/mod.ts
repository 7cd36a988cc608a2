/**
 * Describes both APIs in OpenAPI 3.1. Begin with `description.ts`, which has the fields of a route for
 * that. `apis.ts` lists the endpoints of all routes, and `document.ts` makes a document of them. These
 * two are only loaded with the first request for a document.
 *
 * @module
 */

export { OPENAPI_ADMIN_ROUTES, OPENAPI_ROUTES } from "./routes.ts";
