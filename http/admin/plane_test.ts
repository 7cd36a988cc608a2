import assert from "node:assert/strict";
import type { ShardRuntime } from "../../node/runtime.ts";
import type { GroupOrder, OrderResult } from "../../shard/mod.ts";
import { respond } from "../reply.ts";
import type { HttpContext } from "../plane_context.ts";
import { responseOf } from "../transport/response.ts";
import { createAdminHandler } from "./plane.ts";

/** A plane for a node that always returns this result, and the orders that the node got. */
function given(result?: OrderResult | { unavailable: "stopping" } | Error) {
  const ordered: [group: number, order: GroupOrder][] = [];
  const errors: unknown[] = [];
  const node = {
    access: { groupCount: 4 },
    order(group: number, order: GroupOrder) {
      ordered.push([group, order]);
      return result instanceof Error ? Promise.reject(result) : Promise.resolve(result);
    },
  } as unknown as ShardRuntime; // the parts that orders use
  const streams = () => Promise.resolve(respond(200, {}));
  const handler = createAdminHandler({
    problem: () => ({ reason: "no result from node 2 yet" }),
    serving: () => result && { nodeId: 1, node, context: {} as HttpContext, streams },
    console: true,
    hostNames: [],
    gate: undefined,
    onError: (reason) => errors.push(reason),
  });
  const ask = async (path: string, method = "POST", host = "localhost") => {
    const request = new Request(`http://${host}:4438${path}`, { method });
    const response = responseOf(await handler(request));
    return { status: response.status, headers: response.headers, text: await response.text() };
  };
  return { ask, ordered, errors };
}

Deno.test("orders go to the group in the path, and have the documented responses", async () => {
  const rows: [path: string, order: GroupOrder, result: OrderResult, body: unknown][] = [
    ["raft/3/snapshot", { order: "snapshot" }, { index: 7 }, { group: 3, index: 7 }],
    ["raft/0/purge", { order: "purge" }, { firstIndex: 8 }, { group: 0, first_index: 8 }],
    [
      "raft/1/leader/transfer/2",
      { order: "transfer", node: 2 },
      { leader: "2.b" },
      { group: 1, leader_id: 2 },
    ],
    [
      "raft/1/learners/10",
      { order: "learner", node: 10 },
      { voters: ["3.c", "1.a"], learners: ["10.d"] },
      { group: 1, voters: [1, 3], learners: [10] },
    ],
    [
      "raft/1/membership?voters=2,1",
      { order: "membership", voters: [2, 1] },
      { voters: ["2.b", "1.a"], learners: [] },
      { group: 1, voters: [1, 2], learners: [] },
    ],
    [
      "raft/1/membership?more=1&voters=2%2C1",
      { order: "membership", voters: [2, 1] },
      { voters: ["2.b", "1.a"], learners: [] },
      { group: 1, voters: [1, 2], learners: [] },
    ],
  ];
  for (const [path, order, result, body] of rows) {
    const { ask, ordered } = given(result);
    const { status, text } = await ask(`/__ursula/${path}`);
    assert.deepEqual([status, JSON.parse(text)], [200, body]);
    assert.deepEqual(ordered, [[(body as { group: number }).group, order]]);
  }
});

Deno.test("a refusal contains the leader or the affected nodes, and when to try again", async () => {
  const path = "/__ursula/raft/0/membership?voters=1,2";
  const rows: [result: OrderResult | { unavailable: "stopping" }, status: number, said: RegExp][] =
    [
      [{ refused: "not_leader", leader: "2.b" }, 409, /"not_leader".*"leader_id":2/],
      [{ refused: "not_leader" }, 409, /"leader_id":null/],
      [{ refused: "node_absent", nodes: [2, 3] }, 409, /"node_absent".*\(node 2, 3\)/],
      [{ refused: "node_outdated", nodes: [3] }, 409, /older release.*\(node 3\)/],
      [{ refused: "membership_busy" }, 409, /"membership_busy"/],
      [{ refused: "not_caught_up", nodes: [2] }, 503, /"not_caught_up".*\(node 2\)/],
      [
        { refused: "outcome_unknown" },
        503,
        /"outcome_unknown".*does not know whether the change was applied/,
      ],
      [{ refused: "transfer_failed" }, 503, /"transfer_failed"/],
      [{ unavailable: "stopping" }, 503, /"shutting_down"/],
    ];
  for (const [result, expected, said] of rows) {
    const { status, text, headers } = await given(result).ask(path);
    assert.equal(status, expected);
    assert.match(text, said);
    assert.equal(headers.get("retry-after"), expected === 503 ? "1" : null, text);
  }
});

Deno.test("before the cluster has formed, only /healthz works", async () => {
  const { ask } = given();
  assert.equal((await ask("/healthz", "GET")).status, 200);
  for (const [path, method] of [["/readyz", "GET"], ["/__ursula/raft/9/purge", "POST"]] as const) {
    const { status, text } = await ask(path, method);
    assert.equal(status, 503);
    assert.match(text, /"not_ready".*has not formed yet: no result from node 2 yet/);
    assert.deepEqual(JSON.parse(text).error.formation, { reason: "no result from node 2 yet" });
  }
});

Deno.test("without a Host header, the URL contains the host", async () => {
  const { ask } = given();
  for (const host of ["localhost", "10.0.0.1", "[fd00::1]"]) {
    assert.equal((await ask("/healthz", "GET", host)).status, 200, host);
  }
  assert.equal((await ask("/healthz", "GET", "page.example")).status, 403);
});

Deno.test("unexpected errors are reported, but not in the response", async () => {
  const { ask, errors } = given(new Error("secret detail"));
  const { status, text } = await ask("/__ursula/raft/0/purge");
  assert.equal(status, 500);
  assert.doesNotMatch(text, /secret/);
  assert.equal(errors.length, 1);
});
