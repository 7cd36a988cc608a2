import assert from "node:assert/strict";
import { ADMIN_PATHS, type NodeMetrics } from "../../../protocol/mod.ts";
import { nodeOf } from "../../../storage/member.ts";
import { COMMAND_VERSION_MIN } from "../../../stream/mod.ts";
import { variants } from "../../long.ts";
import { restartEmpty } from "./faults.ts";
import type { Operator } from "./operator.ts";
import { bootRemoved, join, retire, upgrade } from "./procedures.ts";
import { recoverJoined } from "./recover_joined.ts";
import { recover } from "./recoveries.ts";
import { grow, storyTest, succeed } from "./story.ts";
import { writeWrongTable } from "./wrong_table.ts";

function sizesOf({ checks }: Operator): number[][] {
  return checks.members.groups.map(({ voters, learners }) => [voters.length, learners.length]);
}

storyTest(
  "two lost disks of five are replaced one after the other",
  { nodes: 5 },
  async (operator, all) => {
    for (const machine of all.slice(3)) assert.ok(await restartEmpty(operator, machine));
    for (const id of [4, 5]) await succeed(operator, `replace-node --node ${id}`);
    assert.deepEqual(sizesOf(operator), [[5, 0], [5, 0]]);
  },
);

storyTest("the second of two nodes is replaced without a vote, and can be forgotten", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 2);
  for (const machine of all.slice(1)) await restartEmpty(operator, machine);
  await succeed(operator, "replace-node --node 2");
  await operator.site.pause(8_000);
  assert.deepEqual(
    [sizesOf(operator), operator.checks.members.emptyNodes()],
    [[[1, 1], [1, 1]], []],
  );
  await succeed(operator, "remove-node --node 2");
  for (const machine of all.slice(1)) await retire(operator, machine);
  await operator.site.pause(12_000);
  assert.match(await succeed(operator, "remove-node --node 2"), /node 2 is forgotten/);
});

storyTest("a node that joins while the only voter leaves doesn't make two voters", {
  nodes: 1,
}, async (operator) => {
  await grow(operator, 2);
  await operator.request("DELETE", ADMIN_PATHS.node(1));
  await grow(operator, 3);
  const voters = operator.checks.members.groups.map(({ voters }) => voters.map(nodeOf));
  assert.deepEqual([sizesOf(operator), voters], [[[1, 1], [1, 1]], [[2], [2]]]);
});

storyTest("the second of two nodes knows no leader while the first one is off", {
  nodes: 1,
}, async (operator, all) => {
  const leaders = async () => {
    const text = await operator.request("GET", ADMIN_PATHS.metrics, all[1]);
    return (JSON.parse(text ?? "") as NodeMetrics).raft_groups.map(({ leader_id }) => leader_id);
  };
  await grow(operator, 2);
  await operator.site.pause(5_000);
  assert.deepEqual(await leaders(), [1, 1]);
  all[0]?.kill();
  await operator.site.pause(5_000);
  assert.deepEqual(await leaders(), [null, null]);
});

storyTest("status doesn't count on readers for votes", { nodes: 1 }, async (operator, all) => {
  while (all.length < 3) await join(operator, { role: "reader" });
  const { sentence, commands } = await operator.status() ?? {};
  assert.deepEqual(commands, [], sentence);
  // Voters that become readers keep their votes while no other node can take them.
  for (const role of ["full", "reader"] as const) {
    for (const machine of all.slice(1)) {
      machine.options = { ...machine.options, role };
      await operator.site.restart(machine);
      await operator.site.pause(6_000);
    }
    assert.deepEqual(sizesOf(operator), [[3, 0], [3, 0]], role);
  }
  for (const machine of all.slice(2)) assert.ok(await restartEmpty(operator, machine));
  await operator.site.pause(8_000);
  assert.match((await operator.status())?.sentence ?? "", /should be on 3 nodes: add a node/);
});

for (const nodes of variants([2, 4])) {
  storyTest(`status doesn't wait for a set-voters to ${nodes} nodes that was interrupted`, {
    nodes: 1,
  }, async (operator) => {
    await grow(operator, nodes);
    // The command writes the size into the log first, and changes the group and the table later.
    const size = { type: "resize", voters: nodes, copies: nodes } as const;
    operator.checks.members.leaderOf(1)?.propose(size, () => {});
    await operator.site.pause(3_000);
    const { sentence, commands } = await operator.status() ?? {};
    assert.match(`${commands}`, new RegExp(`^ursulactl replicas ${nodes} `), sentence);
  });
}

storyTest("one of three nodes keeps its vote however long it is off, until it is removed", {
  nodes: 1,
  replaceAfterMs: 10_000,
}, async (operator, all) => {
  await grow(operator, 3);
  for (const machine of all.slice(2)) await retire(operator, machine);
  await operator.site.pause(24_000);
  assert.deepEqual(sizesOf(operator), [[3, 0], [3, 0]]);
  await succeed(operator, "remove-node --node 3");
  assert.match(await succeed(operator, "remove-node --node 3"), /node 3 is forgotten/);
  assert.deepEqual(sizesOf(operator), [[2, 0], [2, 0]]);
});

const BOOTS = { "with its data": { nodes: 1 }, "empty": { nodes: 3, isMemory: true } };

for (const [how, plan] of Object.entries(BOOTS)) {
  storyTest(`status says what to do about a forgotten node that boots ${how}`, {
    ...plan,
  }, async (operator, all) => {
    await grow(operator, 4);
    await succeed(operator, "remove-node --node 1");
    for (const machine of all.slice(0, 1)) await retire(operator, machine);
    await operator.site.pause(15_000);
    assert.match(await succeed(operator, "remove-node --node 1"), /node 1 is forgotten/);
    await operator.site.pause(2_000);
    await bootRemoved(operator);
    await operator.site.pause(18_000);
    assert.match(
      (await operator.status())?.sentence ?? "",
      /node 1 (is locked out|can't join).*was removed/,
    );
  });
}

storyTest("a wrong table costs no voter, but replicas does", { nodes: 5 }, async (operator) => {
  await succeed(operator, "replicas 5");
  await operator.site.pause(12_000);
  await writeWrongTable(operator);
  assert.deepEqual(sizesOf(operator), [[5, 0], [5, 0]]);
  await succeed(operator, "replicas 3");
  await operator.site.pause(8_000);
  assert.deepEqual(sizesOf(operator), [[3, 0], [3, 0]]);
});

storyTest("a cluster that grew with --join is recovered, and its nodes keep their ids", {
  nodes: 1,
  coldBackend: "s3",
}, async (operator, all) => {
  await grow(operator, 4);
  // So the first node of the backup isn't node 1.
  await succeed(operator, "remove-node --node 1");
  for (const machine of all.slice(0, 1)) await retire(operator, machine);
  await recoverJoined(operator);
  assert.ok(operator.site.isRecovered);
});

storyTest("scheduled messages are held after a recovery, and appear once after resume", {
  nodes: 3,
  coldBackend: "s3",
}, async (operator) => {
  await operator.site.pause(20_000);
  await recover(operator);
  assert.match((await operator.ctl("later /writers/reminders")).stdout, /\(held\)/);
});

for (const [nodes, voters] of variants([[3, "1,2"], [5, "1,2,3,4"]] as const)) {
  storyTest(`a learner beside the voters ${voters} is no unfinished replacement`, {
    nodes,
  }, async (operator) => {
    await succeed(operator, `set-voters --voters ${voters}`);
    await succeed(operator, `add-learner --node ${nodes} --all`);
    await operator.site.pause(3_000);
    assert.match((await operator.status())?.sentence ?? "", /^Everything works/);
  });

  storyTest(`a replacement beside the voters ${voters} that the last release began is finished`, {
    nodes,
    commandVersion: COMMAND_VERSION_MIN,
  }, async (operator, all) => {
    const last = all.at(-1) ?? assert.fail();
    assert.ok(await restartEmpty(operator, last));
    await succeed(operator, `add-learner --node ${nodes} --all`);
    await upgrade(operator);
    assert.ok(await restartEmpty(operator, last));
    await operator.site.until(() => operator.site.isUp(last), 5_000);
    await succeed(operator, `replace-node --node ${nodes}`);
    assert.deepEqual(sizesOf(operator), [[nodes, 0], [nodes, 0]]);
  });
}

storyTest("restart waits until a node without a disk has its votes again", {
  nodes: 3,
  isMemory: true,
}, async (operator, all) => {
  await grow(operator, 4);
  for (const { nodeId } of all) {
    await succeed(operator, `restart --restart-cmd {host} --nodes ${nodeId}`);
    const voters = operator.checks.members.groups.flatMap(({ voters }) => voters);
    assert.deepEqual(voters.filter((member) => !operator.site.holderOf(member)), []);
  }
});
