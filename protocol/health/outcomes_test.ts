import assert from "node:assert/strict";
import type { NodeState } from "./health.ts";
import { failingRequests } from "./outcomes.ts";

function healthWith(...failures: Record<string, number[]>[]) {
  return failingRequests(failures.map((recent_failures, at) => (
    { id: at + 1, metrics: { recent_failures } } as unknown as NodeState // all that it reads
  )));
}

Deno.test("failingRequests() ignores a failover, a rolling restart, and errors that have ended", () => {
  for (const no_leader of [[0, 1, 2, 3, 4, 5], [0, 1, 15, 16, 30, 31], [11, 16, 21, 26, 31]]) {
    assert.equal(healthWith({ no_leader }), undefined);
  }
  assert.equal(healthWith({ cold_unavailable: [0, 20] }, { internal: [31, 40, 50] }), undefined);
});

Deno.test("failingRequests() reports errors that persist, also slow ones across nodes", () => {
  assert.equal(healthWith({ overloaded: [1, 6, 11, 16] })?.severity, "page");
  assert.equal(
    healthWith({ cold_unavailable: [1, 43] }, { no_leader: [1] }, { cold_unavailable: [22] })
      ?.sentence,
    "Requests keep failing on nodes 1 and 3, with cold_unavailable. " +
      "Check cold storage, and the nodes' access to it.",
  );
});
