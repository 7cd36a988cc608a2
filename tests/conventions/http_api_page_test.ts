import assert from "node:assert/strict";
import { withRoutes } from "./http_api_page.ts";

const PAGE = `a

## Routes

| Request | Purpose |
| - | - |
| old | old |

b
`;

Deno.test("withRoutes() replaces the table with all routes", () => {
  const page = withRoutes(PAGE);
  assert.doesNotMatch(page, /\| `?old/);
  const lines = page.split("\n");
  for (const text of ["a", "b"]) assert.ok(lines.includes(text), text);
  assert.match(page, /\n\| `POST \/\{bucket\}\/\{stream\}` \| \[Append to a stream\]\(#append\)/);
  assert.match(page, /\n\| `GET \/v1\/stream\/__ds\/jwks\.json` \| /);
  assert.throws(() => withRoutes("no table"), /no table/);
});
