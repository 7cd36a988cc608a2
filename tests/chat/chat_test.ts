/** A few of the stories that `run.ts` plays, and those of an operator. */

import assert from "node:assert/strict";
import { browserOptions } from "../http/browser.ts";
import { isLong } from "../long.ts";
import {
  askBeforeRestore,
  askWithoutSpace,
  deployWithQueue,
  logOutWithUnsent,
  mistype,
  replaceUser,
  switchToStandby,
  typeAtOnce,
} from "./operations.ts";
import { groupsOf, play } from "./rounds.ts";
import { Stage } from "./stage.ts";

Deno.test("the starter's chat survives", browserOptions, async (test) => {
  await using stage = await Stage.start();
  await test.step("random clicks and faults", async () => {
    // The group of seed 3011 has a deploy, and both the backend and the server crash.
    for (const seeds of isLong ? groupsOf(1, 100) : groupsOf(3011, 3)) {
      for (const { steps, problem } of await play(stage, seeds)) {
        assert.ok(problem === undefined, `${steps.join(", ")}\n${problem}`);
      }
    }
  });
  await test.step("a user whose streams are replaced", () => replaceUser(stage));
  await test.step("questions before a restore", () => askBeforeRestore(stage));
  await test.step("typing right after a click", () => typeAtOnce(stage));
  await test.step("a deploy with queued messages", () => deployWithQueue(stage));
  await test.step("questions without space", () => askWithoutSpace(stage));
  await test.step("a logout with unsent questions", () => logOutWithUnsent(stage));
  await test.step("wrong settings", () => mistype(stage));
  // This leaves the stage without a server.
  await test.step("a switch to a standby", () => switchToStandby(stage));
});
