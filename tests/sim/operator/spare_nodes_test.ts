/** Nodes without a vote can fail without taking anything from users. */

import assert from "node:assert/strict";
import { Ursula } from "../../../client/mod.ts";
import { join } from "./procedures.ts";
import { clientUrl } from "./site.ts";
import { grow, storyTest } from "./story.ts";

storyTest("the only voter is ready without the second node, but not the other way round", {
  nodes: 1,
}, async (operator, all) => {
  await grow(operator, 2);
  operator.site.network.cut(1, 2);
  await operator.site.pause(5_000);
  const responses = await Promise.all(all.map((machine) => fetch(`${clientUrl(machine)}/readyz`)));
  assert.deepEqual(responses.map(({ status }) => status), [200, 503]);
  operator.site.network.heal();
});

for (const [nodes, role] of [[1, "full"], [3, "reader"]] as const) {
  storyTest(
    `scheduled messages appear after a restart of ${nodes + 1} nodes, half of which stay off`,
    { nodes },
    async (operator, all) => {
      const { site } = operator;
      await join(operator, { role });
      await site.pause(3_000);
      const stream = new Ursula(site.urls).stream<string>("shop/reminders");
      await stream.create();
      await stream.append("due", { delayMs: 15_000 });
      for (const machine of all) machine.kill();
      await site.pause(5_000);
      for (const machine of all.slice(0, all.length / 2)) site.start(machine);
      await site.pause(12_000);
      assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), ["due"]);
    },
  );
}
