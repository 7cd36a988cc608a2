/** A few of the stories that `run.ts` plays. */

import assert from "node:assert/strict";
import { browserOptions } from "../http/browser.ts";
import { isLong } from "../long.ts";
import { groupsOf, play } from "./rounds.ts";
import { Stage } from "./stage.ts";

Deno.test("the starter's chat survives random clicks and faults", browserOptions, async () => {
  await using stage = await Stage.start();
  // In the group of seed 36, both the backend and the server crash.
  for (const seeds of isLong ? groupsOf(1, 100) : groupsOf(36, 3)) {
    for (const { steps, problem } of await play(stage, seeds)) {
      assert.ok(problem === undefined, `${steps.join(", ")}\n${problem}`);
    }
  }
});
