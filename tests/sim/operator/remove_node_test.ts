/** What `remove-node` and `status` say while a removal isn't finished. */

import assert from "node:assert/strict";
import { grow, storyTest, succeed } from "./story.ts";

storyTest("a node that is off can't be removed while a leaving one waits for it", {
  nodes: 1,
}, async (operator, all) => {
  const { site, checks: { members } } = operator;
  await grow(operator, 4);
  await succeed(operator, "set-voters --voters 1,2,4");
  all[2]?.kill();
  assert.ok(await site.until(() => members.table?.nodes[2]?.absentSinceMs !== undefined, 30_000));
  const { stderr } = await operator.ctl("remove-node --node 4 --timeout 2s");
  assert.match(stderr, /waiting for node 3/);

  const { sentence = "", commands = [] } = await operator.status() ?? {};
  assert.match(sentence, /node 3 is down.* removal of node 4 /);
  assert.match(`${commands}`, /node-3 systemctl .*,ursulactl remove-node --node 4 --undo /);
  const few = /\nthis leaves 2 nodes for 3 replicas/;
  assert.match(await succeed(operator, "remove-node --node 3 --dry-run"), few);
  assert.match((await operator.ctl("remove-node --node 3")).stderr, /too few nodes/);

  await succeed(operator, "remove-node --node 4 --undo");
  assert.doesNotMatch(await succeed(operator, "remove-node --node 3"), few);
  assert.match(await succeed(operator, "remove-node --node 3"), /node 3 is forgotten/);
  await site.pause(2_000);
  const forgotten = await operator.status();
  assert.match(forgotten?.sentence ?? "", /node 3 .*isn't part of the cluster.*take it out/);
  assert.deepEqual(forgotten?.commands, []);
});
