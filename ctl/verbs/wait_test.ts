import assert from "node:assert/strict";
import { GivenCluster } from "../../tests/fixtures/ctl_cluster.ts";
import type { Context } from "../context.ts";
import { wait, waitReady } from "./wait.ts";

/** A command that looks at a cluster, in which a second passes after each look. */
function given(cluster: GivenCluster, onLook: (look: number) => void = () => {}) {
  const progress: string[] = [];
  const results: Record<string, unknown>[] = [];
  let looks = 0;
  const view = () => {
    if (looks++ > 0) cluster.pass(1_000);
    onLook(looks);
    return Promise.resolve(cluster.view());
  };
  const context = {
    cluster: () => Promise.resolve({ view, node: () => {} }),
    screen: {
      progress: (line: string) => progress.push(line),
      line: () => Promise.resolve(),
      result: (result: Record<string, unknown>) => Promise.resolve(void results.push(result)),
    },
  } as unknown as Context; // the only parts that are used
  return { context, progress, results };
}

Deno.test("wait() ends once the node votes in every group and has caught up", async () => {
  const cluster = new GivenCluster();
  cluster.voters = [1, 2];
  cluster.node(3).lag = 1_500;
  const { context, progress, results } = given(cluster, (look) => {
    if (look === 2) cluster.voters = [1, 2, 3];
  });
  await wait(context, { node: 3, lagTolerance: 0, timeout: 60_000 });
  assert.equal(progress[0], "waiting: node 3 does not vote in group 0");
  assert.match(progress[1] ?? "", /^waiting: node 3 /);
  assert.deepEqual(results, [{ node_id: 3, caught_up: true, groups: 4, lag: 0 }]);
});

Deno.test("wait() gives up if the node makes no progress", async () => {
  const cluster = new GivenCluster();
  Object.assign(cluster.node(3), { lag: 500, catchesUpBy: 0 });
  const { context, results } = given(cluster);
  await assert.rejects(
    wait(context, { node: 3, lagTolerance: 100, timeout: 2_000 }),
    /no progress for 2.0 s: node 3 /,
  );
  assert.deepEqual(results, []);
});

Deno.test("waitReady() ends once every group has a leader", async () => {
  const cluster = new GivenCluster();
  cluster.leaders[2] = undefined;
  const { context, progress, results } = given(cluster, (look) => {
    if (look === 2) cluster.leaders[2] = 1;
  });
  await waitReady(context, { timeout: 60_000 });
  assert.deepEqual(progress, ["waiting: node 1 sees no leader for group 2"]);
  assert.equal(results[0]?.["groups"], 4);
});

Deno.test("waitReady() goes on beyond its time limit while there is progress", async () => {
  const cluster = new GivenCluster();
  cluster.leaders.fill(undefined);
  const { context, results } = given(cluster, (look) => cluster.leaders.fill(1, 0, look - 1));
  await waitReady(context, { timeout: 2_000 });
  assert.equal(results[0]?.["ready"], true);
});
