/** ursulactl with the nodes of a cluster. */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { simCtlTest } from "../ctl/ctl_case.ts";

/** Few groups, so that nodes have time for requests. */
const GROUPS = 8;

interface Status {
  readonly nodes: readonly {
    readonly id: number;
    readonly state: string;
    readonly groups: number | null;
    readonly leads: number | null;
  }[];
  readonly groups_without_leader: readonly number[];
}

simCtlTest("commands work with a cluster", { groups: GROUPS }, async (cluster, _, config) => {
  const at = ["--config", config];
  assert.equal(await code(["wait-ready", ...at, "--expected-groups", String(GROUPS)]), 0);
  const early = await ctl(["wait-ready", ...at, "--expected-groups", "9", "--timeout", "300ms"]);
  assert.equal(early.code, 1);
  assert.match(
    early.stderr,
    /^ursulactl: wait-ready: failed: not ready after .*has 8 groups, expected 9$/m,
  );

  const leads = async () =>
    (await ctlJson<Status>(["status", ...at])).nodes.map(({ leads }) => leads ?? -1);
  const leadsAll = async () => `${await leads()}` === `0,${GROUPS},0`;
  let moves: { to: number | null }[] = [];
  // Five seconds after a transfer, a node begins to give groups back. And the plan has no successor
  // for a group whose other voters have been silent for a second.
  await eventually(
    async () => {
      await ctlJson(["transfer", ...at, "--node", "2", "--all"]);
      if (!await leadsAll()) return false;
      const plan = await ctlJson<{ leaderships: number; moves: typeof moves }>(
        ["drain", ...at, "--node", "2", "--dry-run"],
      );
      ({ moves } = plan);
      return plan.leaderships === GROUPS && moves.every(({ to }) => to !== null) &&
        await leadsAll();
    },
    "node 2 leads all groups before and after a dry run, which would move them",
    60_000,
  );
  assert.ok(moves.every(({ to }) => to === 1 || to === 3));
  const drained = await ctlJson(["drain", ...at, "--node", "2"]);
  assert.deepEqual(drained, { node_id: 2, draining: true, leaderships: 0 });
  // If it wins an election, it hands the group over again.
  await eventually(async () => (await leads())[1] === 0, "node 2 leads no group");
  const isShown = async () => /^2 +draining +8 +0 /m.test((await ctl(["status", ...at])).stdout);
  await eventually(isShown, "status shows that node 2 is drained");
  assert.deepEqual(await ctlJson(["undrain", ...at, "--node", "2"]), {
    node_id: 2,
    draining: false,
  });

  const stream = "/verbs/cold";
  assert.equal((await ctl(["append", ...at, stream, "--create"], { stdin: "abc" })).code, 0);
  const flushed = await ctlJson<{ flushed_bytes: number }>(["flush-cold", ...at, stream]);
  assert.equal(flushed.flushed_bytes, 3);
  // The checks of whether a node is ready have created one or more streams for each node.
  const probes = (await ctl(["ls", ...at, "/probes"])).stdout.trimEnd().split("\n");
  assert.ok(probes.length >= cluster.nodes.length, `${probes}`);
  const all = await ctlJson<{ streams: number }>(["flush-cold", ...at, "--all"]);
  assert.equal(all.streams, 1 + probes.length);

  type Replicas<F extends string> = {
    replicas: ({ group: number; node_id: number } & Record<F, number>)[];
  };
  const taken = await ctlJson<Replicas<"index">>(["snapshot", ...at, "--all"]);
  assert.equal(taken.replicas.length, GROUPS * cluster.nodes.length);
  const purged = await ctlJson<Replicas<"first_index">>(["purge", ...at, "--group", "3"]);
  assert.deepEqual(purged.replicas.map(({ node_id }) => node_id), [1, 2, 3]);
  for (const { node_id, first_index } of purged.replicas) {
    const { index = NaN } =
      taken.replicas.find((replica) => replica.node_id === node_id && replica.group === 3) ?? {};
    assert.ok(first_index > index, `${first_index} on node ${node_id}, after ${index}`);
  }

  await ctlJson(["set-voters", ...at, "--voters", "1,2", "--group", "5"]);
  await ctlJson(["add-learner", ...at, "--node", "3", "--group", "5"]);
  const [first] = cluster.nodes;
  const response = await fetch(`${first?.adminUrl}/__ursula/metrics`);
  const { raft_groups } = await response.json();
  assert.deepEqual(raft_groups[5].voters, [1, 2]);
  assert.deepEqual(raft_groups[5].learners, [3]);
  // With two voters, none may fail.
  const refused = await ctl(["restart", ...at, "--restart-cmd", "false"]);
  assert.equal(refused.code, 2);
  assert.match(
    refused.stderr,
    /aborted: group 5 has only 2 voters.*\(restarted: none; left: 1, 2, 3\)/,
  );
  const back = await ctlJson<{ groups: number[] }>(["set-voters", ...at, "--voters", "1,2,3"]);
  assert.deepEqual(back.groups, [5]);
});

simCtlTest("a pipe is stored once while each node is killed", { groups: 1 }, async (cluster) => {
  const at = cluster.nodes.flatMap(({ url }) => ["--url", url]);
  const encoder = new TextEncoder();
  let isOver = false;
  const pipes = ["--stream", "--lines"].map(async (mode) => {
    let text = "";
    const stdin = new ReadableStream<Uint8Array>({
      async pull(controller) {
        await pause(5);
        if (isOver) return controller.close();
        const line = `${text.length}\n`;
        text += line;
        controller.enqueue(encoder.encode(line));
      },
    });
    const name = `/pipes/killed${mode}`;
    const { code, stderr } = await ctl(["append", name, mode, "--create", ...at], { stdin });
    assert.equal(code, 0, stderr);
    assert.equal((await ctl(["cat", name, ...at])).stdout, text);
  });
  const killAll = async () => {
    for (const node of cluster.nodes) {
      await pause(300);
      await node.kill();
      await node.start();
      await cluster.ready();
    }
  };
  await Promise.all([...pipes, killAll().finally(() => isOver = true)]);
});

async function code(args: readonly string[]): Promise<number> {
  const result = await ctl(args);
  if (result.code !== 0) console.log(`  ${result.stderr}`);
  return result.code;
}
