import assert from "node:assert/strict";
import type { SimNode } from "../sim_node.ts";
import { followAdvice } from "./advice.ts";
import type { Operator } from "./operator.ts";
import { retire } from "./procedures.ts";
import { peerAddress } from "./site.ts";
import { grow, storyTest, succeed } from "./story.ts";

/** Starts a machine with an empty disk and this `--join`. */
async function joinEmpty({ site }: Operator, machine: SimNode, join: string): Promise<void> {
  machine.kill();
  machine.wipe();
  machine.options = { ...machine.options, join: [join] };
  site.start(machine);
  await site.pause(8_000);
}

storyTest("status and replace-node say why an empty node waits on --join", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 3);
  const [first, , third] = all;
  assert.ok(first && third);
  await joinEmpty(operator, third, `${first.hostname}:9`);
  const { code, sentence = "", commands } = await operator.status() ?? {};
  assert.equal(code, "data_lost", sentence);
  assert.match(sentence, /node 3 runs without its data\. It can't join the cluster: .*--join/);
  assert.ok(!sentence.includes(first.hostname), sentence);
  assert.doesNotMatch(`${commands}`, /restart|replace-node/);
  const { stderr } = await operator.ctl("replace-node --node 3");
  assert.match(stderr, /node 3 waits for its cluster to form: .*--join/);
  // It doesn't know its id yet.
  const own = await operator.ctl("status", third);
  assert.match(own.stdout, /^Nothing works yet: the node has no data, .*--join/);
  await joinEmpty(operator, third, peerAddress(first));
});

storyTest("replace-node waits for a node that starts slowly", {
  nodes: 3,
}, async (operator, [, , third]) => {
  assert.ok(third);
  const { site } = operator;
  third.kill();
  third.wipe();
  third.disk.syncMsMin = 4_000;
  site.start(third);
  const isListening = async () =>
    /node 3 waits for its cluster/.test((await operator.ctl("status")).stdout);
  while (!await isListening()) await site.pause(200);
  third.disk.syncMsMin = 20_000;
  site.clock.setTimer(10_000, () => third.disk.syncMsMin = 0);
  await succeed(operator, "replace-node --node 3");
});

storyTest("status also advises to start the node that an empty one waits for", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 4);
  await succeed(operator, "set-voters --voters 1,2,3");
  const [, , third, fourth] = all;
  assert.ok(third && fourth);
  await fourth.stop();
  await joinEmpty(operator, third, peerAddress(fourth));
  await followAdvice(operator);
});

storyTest("status doesn't let the directory of a single server pass for an empty one", {
  nodes: 1,
}, async (operator, [only]) => {
  assert.ok(only);
  const { site } = operator;
  const { options } = only;
  only.options = { ...options, join: [`${only.hostname}:9`] };
  await site.restart(only);
  await site.pause(8_000);
  const { stdout } = await operator.ctl("status", only);
  assert.match(stdout, /^Nothing works yet: .*--join.*isn't empty.*single server.*don't count/);
  only.kill();
  only.options = options;
  site.start(only);
});

storyTest("remove-node reminds of --join, which only a node without data needs", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 4);
  const { site } = operator;
  const [first, second] = all;
  assert.ok(first && second);
  const reminder = /--join names only node 1.*without its data/;
  assert.doesNotMatch(await succeed(operator, "remove-node --node 1 --dry-run"), reminder);
  assert.match(await succeed(operator, "remove-node --node 1"), reminder);
  await retire(operator, first);
  await site.pause(15_000);
  assert.match(await succeed(operator, "remove-node --node 1"), reminder);
  const { options } = second;
  second.options = { ...options, join: [peerAddress(first)] };
  await site.restart(second);
  assert.ok(await site.until(() => site.isUp(second), 15_000));
  second.options = options;
});
