import assert from "node:assert/strict";
import { RecentFailures } from "./recent_failures.ts";

Deno.test("RecentFailures keeps the cluster's own errors, once a second and for a limited time", () => {
  const failures = new RecentFailures();
  for (const code of ["bucket_full", "stream_not_found", "not_ready", "overloaded"] as const) {
    for (const ms of [1_000, 1_500, 4_000]) failures.add(code, ms);
  }
  assert.deepEqual(failures.list(5_000), [["overloaded", 4], ["overloaded", 1]]);
  assert.deepEqual(failures.list(100_000), []);
});
