/**
 * The table of routes in `docs/http-api.md`, which is generated from the table in the code.
 *
 * @module
 */

import { ROUTES } from "../../http/routes.ts";
import { withTable } from "./page_table.ts";

const PAGE = new URL("../../docs/http-api.md", import.meta.url);

/** The page with the current table. */
export function httpApiPage(): string {
  return withRoutes(Deno.readTextFileSync(PAGE));
}

/** Replaces the table of routes in a page. @throws Error if it is missing */
export function withRoutes(page: string): string {
  const rows = Object.entries(ROUTES).flatMap(([pattern, actions]) =>
    Object.entries(actions).map(([method, { purpose }]) => [
      `\`${method} ${pattern.replace(/^(?=\/__ds\/)/, "/v1/stream")}\``,
      purpose,
    ])
  );
  return withTable(page, "Routes", ["Request", "Purpose"], rows);
}
