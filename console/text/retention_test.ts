import assert from "node:assert/strict";
import { EXEMPT } from "../../protocol/exemption.ts";
import { formatLimit } from "./retention.ts";

Deno.test("formatLimit() shows a limit with its origin, and an exemption as such", () => {
  const week = { max_age: 604_800 };
  assert.equal(formatLimit("max_age", week, week), "7 days (as in its bucket)");
  assert.equal(formatLimit("max_age", { max_age: 90 }, week), "90 seconds (its own limit)");
  assert.equal(formatLimit("max_age", week), "7 days");
  assert.equal(formatLimit("max_bytes", week, week), undefined);
  assert.equal(formatLimit("max_age", EXEMPT, week), "None (exempt)");
  assert.equal(formatLimit("max_bytes", EXEMPT), "None (exempt)");
});
