/** A few of the stories that `run.ts` plays. */

import assert from "node:assert/strict";
import { browserOptions } from "../http/browser.ts";
import { isLong } from "../long.ts";
import { GROUP_SIZE, groupsOf, play } from "./rounds.ts";
import { Stage } from "./stage.ts";

Deno.test("the starter's chat survives random clicks and faults", browserOptions, async () => {
  await using stage = await Stage.start();
  for (const seeds of groupsOf(1, isLong ? 100 : GROUP_SIZE)) {
    for (const { steps, problem } of await play(stage, seeds)) {
      assert.ok(problem === undefined, `${steps.join(", ")}\n${problem}`);
    }
  }
});
