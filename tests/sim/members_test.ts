/** Nodes that join, and requests of operators, must not cost a group its members. */

import assert from "node:assert/strict";
import type { AdminTarget } from "../../http/admin/route.ts";
import { adminRoute, handleRoute } from "../../http/admin/routes.ts";
import type { JoinRequest, JoinResponse } from "../../node/placement/join.ts";
import type { PlacementTable } from "../../node/placement/table.ts";
import type { PeerMessage } from "../../peer/mod.ts";
import { PEER_KINDS } from "../../shard/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import { COMMAND_VERSION, COMMAND_VERSION_MIN } from "../../stream/mod.ts";
import { ClusterStage } from "./cluster_stage.ts";
import type { SimNode } from "./sim_node.ts";

const GROUPS = [0, 1];
/** Long enough for any move, and for removed replicas to drop their data. */
const QUIET_MS = 30_000;

/** A cluster from a list. With `replicas`, it gets a table. */
async function given(nodes: number, replicas?: number): Promise<ClusterStage> {
  const placed = { zones: 1, replaceAfterMs: 900_000 };
  const cluster = { placed, ...replicas !== undefined && { replicas } };
  const stage = new ClusterStage(1, { nodes, groups: GROUPS.length }, cluster);
  await stage.start();
  await stage.clock.run(QUIET_MS);
  return stage;
}

function leaderOf(stage: ClusterStage, group: number): SimNode {
  const leader = stage.leader(group);
  assert.ok(leader);
  return leader;
}

/** The nodes that vote in a group, and those that only have a copy, such as `1,2/3`. */
function membersOf(stage: ClusterStage, group: number): string {
  const { voters, learners } = stage.group(leaderOf(stage, group), group).status().membership;
  return [voters, learners].map((members) => members.map(nodeOf).sort()).join("/");
}

async function tableOf(stage: ClusterStage): Promise<PlacementTable | undefined> {
  const table = await stage.do(leaderOf(stage, 0), ({ placements }) => placements?.read());
  assert.ok(table === undefined || "nodes" in table);
  return table;
}

/** Asks a node for a place in its cluster, like one that was started with `--join`. */
async function join(
  stage: ClusterStage,
  through: SimNode,
  more: Partial<JoinRequest> = {},
): Promise<JoinResponse> {
  const request: JoinRequest = {
    ...{ store: "new", host: "newcomer", port: 14_437, scheme: "http", clientPort: 4437 },
    ...{ zone: "", role: "full", ...more },
  };
  const message = {
    from: {
      remote: "newcomer:1",
      commandVersions: { min: COMMAND_VERSION_MIN, max: COMMAND_VERSION },
    },
    kind: PEER_KINDS.JOIN,
    bytes: new TextEncoder().encode(JSON.stringify(request)),
  } as PeerMessage; // all that a join uses
  const answer = await stage.do(
    through,
    (runtime) => new Promise<Uint8Array>((resolve) => runtime.handleCall(message, resolve)),
  );
  assert.ok(answer instanceof Uint8Array);
  return JSON.parse(new TextDecoder().decode(answer));
}

/** Sends a request to the admin API of a node. Returns `ok` or the error code. */
async function operate(
  stage: ClusterStage,
  node: SimNode,
  path: string,
  search = "",
  method = "POST",
): Promise<string> {
  const match = adminRoute(`/__ursula/${path}`, GROUPS.length);
  assert.ok(typeof match === "object");
  const reply = await stage.do(node, (runtime) => {
    const on = { nodeId: node.id, node: runtime } as unknown as AdminTarget; // all that these routes use
    return handleRoute(on, match, { method, search });
  });
  assert.ok("status" in reply);
  return reply.status === 200 ? "ok" : JSON.parse(`${reply.body}`).error.code;
}

/** Sets the voters of a group, and follows its leader as `ursulactl` does. */
async function setVoters(stage: ClusterStage, group: number, voters: string): Promise<string> {
  for (;;) {
    await stage.until(() => stage.leader(group) !== undefined);
    const route = `raft/${group}/membership`;
    const code = await operate(stage, leaderOf(stage, group), route, `?voters=${voters}`);
    if (code !== "not_leader") return code;
  }
}

async function restartEmpty(stage: ClusterStage, node: SimNode): Promise<void> {
  node.kill();
  node.wipe();
  await stage.clock.until(node.start());
  await stage.clock.run(5_000);
}

Deno.test("a node that joins through an empty one gets a new id, and all members stay", async () => {
  const stage = await given(3);
  const members = stage.nodes.map(({ member }) => member);
  await restartEmpty(stage, stage.node(3));
  const answer = await join(stage, stage.node(3));
  assert.equal("nodeId" in answer && answer.nodeId, 4);
  await stage.clock.run(QUIET_MS);
  const nodes = (await tableOf(stage))?.nodes.map(({ id, store }) => `${id}.${store}`);
  assert.deepEqual(nodes, [...members, "4.new"]);
  for (const group of GROUPS) assert.equal(membersOf(stage, group), "1,2,3/");
});

Deno.test("replicas can be set through an empty node", async () => {
  const stage = await given(3);
  await restartEmpty(stage, stage.node(3));
  assert.equal(await operate(stage, stage.node(3), "placement", "?replicas=3"), "ok");
  assert.deepEqual((await tableOf(stage))?.nodes.map(({ id }) => id), [1, 2, 3]);
});

Deno.test("a node that joins doesn't get the id of a listed node without groups", async () => {
  const stage = await given(4);
  for (const group of GROUPS) assert.equal(await setVoters(stage, group, "1,2,3"), "ok");
  await stage.clock.run(QUIET_MS);
  const answer = await join(stage, stage.node(4));
  assert.equal("nodeId" in answer && answer.nodeId, 5);
  await stage.clock.run(QUIET_MS);
  for (const group of GROUPS) assert.equal(membersOf(stage, group), "1,2,3/");
});

Deno.test("a node that joins costs no voter its place, even if group 0 has fewer", async () => {
  const stage = await given(5);
  assert.equal(await setVoters(stage, 0, "1,2,3"), "ok");
  const answer = await join(stage, stage.node(1));
  assert.equal("nodeId" in answer && answer.nodeId, 6);
  await stage.clock.run(QUIET_MS);
  assert.equal(membersOf(stage, 1), "1,2,3,4,5/");
});

Deno.test("a node that reaches no leader lets nobody join", async () => {
  const stage = await given(3);
  await restartEmpty(stage, stage.node(3));
  for (const id of [1, 2]) stage.node(id).kill();
  assert.deepEqual(await join(stage, stage.node(3)), { refused: "it has no leader now" });
});

Deno.test("a node with the data of another cluster gets no place", async () => {
  const stage = await given(3);
  const first = stage.node(1);
  const answer = await join(stage, first, { nodeId: 2, formation: "other" });
  assert.match("refused" in answer ? answer.refused : "", /another cluster/);
  assert.equal(await tableOf(stage), undefined);
  assert.ok("nodeId" in await join(stage, first, { formation: first.formationId }));
});

Deno.test("a node that lost its disk before it had any group gets groups at once", async () => {
  const stage = await given(4, 3);
  const [first, fourth] = [stage.node(1), stage.node(4)];
  const route = "nodes/4";
  assert.equal(await operate(stage, first, route, "", "DELETE"), "ok");
  await stage.clock.run(QUIET_MS);
  fourth.kill();
  assert.equal(await operate(stage, first, route), "ok");
  fourth.wipe();
  await stage.clock.until(fourth.start());
  await stage.clock.run(QUIET_MS);
  assert.ok(GROUPS.some((group) => membersOf(stage, group).endsWith("4/")));
});

Deno.test("a voter that comes back empty waits for an operator", async () => {
  const stage = await given(3, 3);
  const { member } = stage.node(3);
  await restartEmpty(stage, stage.node(3));
  await stage.clock.run(QUIET_MS);
  assert.equal(`3.${(await tableOf(stage))?.nodes[2]?.store}`, member);
});

Deno.test("voters that are refused change neither the table nor the group", async () => {
  const stage = await given(3, 3);
  const before = (await tableOf(stage))?.groups;
  const unchanged = async () => {
    await stage.clock.run(QUIET_MS);
    assert.deepEqual((await tableOf(stage))?.groups, before);
    assert.equal(membersOf(stage, 1), "1,2,3/");
  };
  assert.equal(await setVoters(stage, 1, "1,22,33"), "invalid_node");
  await unchanged();
  const [follower] = stage.followers(1);
  const route = "raft/1/membership";
  assert.equal(await operate(stage, follower, route, "?voters=1"), "not_leader");
  await unchanged();
  stage.node(3).kill();
  await stage.clock.run(5_000);
  assert.equal(await setVoters(stage, 1, "1,3"), "node_absent");
  await unchanged();
});

Deno.test("voters that are refused because a new one fails don't take effect later", async () => {
  const stage = await given(4, 3);
  assert.equal(await setVoters(stage, 1, "1,2,3"), "ok");
  await stage.clock.run(QUIET_MS);
  stage.node(4).pause();
  assert.notEqual(await setVoters(stage, 1, "1,2,4"), "ok");
  stage.node(4).resume();
  await stage.clock.run(QUIET_MS);
  assert.equal(membersOf(stage, 1), "1,2,3/");
});

Deno.test("voters that are accepted stay, in a cluster with a table", async () => {
  const stage = await given(5, 3);
  for (const voters of ["1,2,3", "3,4,5", "1,2", "1,2,3,4,5", "4"]) {
    for (const group of GROUPS) assert.equal(await setVoters(stage, group, voters), "ok");
    await stage.clock.run(QUIET_MS);
    for (const group of GROUPS) assert.equal(membersOf(stage, group), `${voters}/`);
  }
});

Deno.test("a slow new voter isn't taken out again while it catches up", async () => {
  const stage = await given(4, 3);
  assert.equal(await setVoters(stage, 1, "1,2,3"), "ok");
  await stage.clock.run(QUIET_MS);
  const fourth = stage.node(4);
  fourth.pause();
  stage.clock.setTimer(1_500, () => fourth.resume());
  assert.equal(await setVoters(stage, 1, "1,2,3,4"), "ok");
});

Deno.test("the second node of two keeps its copy if the first is named as the voter", async () => {
  const stage = await given(2, 3);
  const first = stage.node(1);
  const route = "nodes/2";
  for (const method of ["DELETE", "POST"]) {
    assert.equal(await operate(stage, first, route, "", method), "ok");
    await stage.clock.run(QUIET_MS);
  }
  assert.equal(membersOf(stage, 1), "1/2");
  assert.equal(await setVoters(stage, 1, "1"), "ok");
  await stage.clock.run(QUIET_MS);
  assert.equal(membersOf(stage, 1), "1/2");
});

Deno.test("a node that joins with the address of a running one doesn't take its place", async () => {
  const stage = await given(3, 3);
  const before = await tableOf(stage);
  for (const { host } of before?.nodes ?? []) {
    const answer = await join(stage, stage.node(1), { host, role: "reader" });
    assert.match("refused" in answer ? answer.refused : "", /node \d is running/);
  }
  assert.deepEqual(await tableOf(stage), before);
  stage.node(3).kill();
  await stage.clock.run(5_000);
  const answer = await join(stage, stage.node(1), { host: before?.nodes[2]?.host });
  assert.equal("nodeId" in answer && answer.nodeId, 3);
});
