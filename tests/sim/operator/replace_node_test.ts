/** What `replace-node` says if it can't help with the node that it is given. */

import assert from "node:assert/strict";
import { restartEmpty } from "./faults.ts";
import { storyTest, succeed } from "./story.ts";

storyTest("replace-node of the wrong node says what status says about the empty one", {
  nodes: 3,
}, async (operator, [, second]) => {
  assert.ok(second && await restartEmpty(operator, second));
  await operator.site.pause(5_000);
  const said = await succeed(operator, "replace-node --node 3");
  const [first, ...advice] = said.trimEnd().split("\n");
  assert.equal(first, "node 3 has its data; nothing to replace");
  assert.match(`${advice}`, /^Writes continue.*node 2 .*replace-node --node 2 /);
  const status = await succeed(operator, "status");
  assert.deepEqual(advice, status.split("\n").slice(0, advice.length));
});

storyTest("replace-node doesn't claim to have replaced a learner that has its data", {
  nodes: 3,
}, async (operator) => {
  await succeed(operator, "set-voters --voters 1,2");
  await succeed(operator, "add-learner --node 3 --all");
  await operator.site.pause(3_000);
  for (const flags of ["", " --dry-run"]) {
    const said = await succeed(operator, `replace-node --node 3${flags}`);
    assert.match(said, /^node 3 has its data; nothing to replace\n.*no vote in 2 groups.*\n$/);
  }
  assert.deepEqual(JSON.parse(await succeed(operator, "replace-node --node 3 --json")).groups, []);
});

storyTest("commands suggest --config if --url leaves out a node that they need", {
  nodes: 3,
}, async (operator, [, , third]) => {
  await succeed(operator, "transfer --node 1 --all");
  for (const line of ["replace-node --node 2", "replace-node --node 3", "upgrade --finish"]) {
    const { stderr } = await operator.ctl(line, third);
    assert.match(stderr, /node [12]\b.*--url.*--config/, line);
    assert.doesNotMatch(stderr, /not in the manifest/, line);
  }
});
