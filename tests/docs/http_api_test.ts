/** Checks that `docs/http-api.md` has the right paths, limits and errors. */

import assert from "node:assert/strict";
import { ADMIN_ROUTES, adminRoute } from "../../http/admin/routes.ts";
import { routeOf } from "../../http/routes.ts";
import { ERROR_CODES, ERRORS, outcomeUnknownStatus } from "../../protocol/mod.ts";
import { LIST_LIMIT_MAX, TIMEOUT_MS_MAX } from "../../protocol/query.ts";
import { PRODUCERS_PER_STREAM_MAX } from "../../stream/write/producers.ts";
import { RESPONSE_BYTES_MAX } from "../../http/streams/read_request.ts";
import { readProjectFile } from "../conventions/source.ts";

const GROUPS = 1;

const page = await readProjectFile("docs/http-api.md");

Deno.test("docs/http-api.md has both forms of each path", () => {
  const rows = [
    ["/v1/stream/x", "/{bucket}/{stream}"],
    ["/v1/append-batch/x", "/{bucket}/{stream}/append-batch"],
  ];
  for (const [path = "", pattern] of rows) {
    const route = routeOf(path);
    assert.equal(typeof route === "object" && route.pattern, pattern);
    assert.ok(page.includes(`\`${path.replace(/x$/, "{path}")}\``), path);
  }
});

Deno.test("every admin route works at its path", () => {
  for (const route of ADMIN_ROUTES) {
    const match = adminRoute(exampleOf(route.path), GROUPS);
    assert.equal(typeof match === "object" && match.route, route, route.path);
  }
});

Deno.test("docs/http-api.md has the limits that no option changes", () => {
  const limits = [
    `1 to ${LIST_LIMIT_MAX}`,
    `up to ${TIMEOUT_MS_MAX}`,
    `${RESPONSE_BYTES_MAX / 2 ** 20} MiB`,
    `${PRODUCERS_PER_STREAM_MAX.toLocaleString("en")} producers`,
  ];
  for (const limit of limits) assert.ok(page.includes(limit), limit);
});

Deno.test("the HTTP pages only have existing errors, each with its status", async () => {
  const pages = page + await readProjectFile("docs/reference/http.md");
  const known = new Set(ERROR_CODES.map((code) => `${ERRORS[code].status} ${code}`));
  known.add(`${outcomeUnknownStatus(false)} outcome_unknown`);
  const errors = Array.from(pages.matchAll(/\b([45]\d\d)\s+`([a-z_]+)`/g));
  assert.ok(errors.length > 0);
  for (const [said, status, code] of errors) assert.ok(known.has(`${status} ${code}`), said);
});

function exampleOf(path: string): string {
  return path.replace("{group}", "0").replace("{node}", "1").replace("{offset}", "0")
    .replace("{bucket}", "demo").replace("{stream}", "hello").replace("{life}", "1f")
    .replace("{backup}", "2026-12-20t06-21-39-123z").replace("{operation}", "1f")
    .replace("{reader}", "1f").replace("{key}", "f0/0/1.object");
}
