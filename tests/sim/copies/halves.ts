/**
 * Stories that restore or copy only the input or only the output of a worker. Acknowledgements get lost, so
 * only the output knows which jobs are finished.
 *
 * @module
 */

import assert from "node:assert/strict";
import { oneOf } from "../plan.ts";
import { begin } from "./job_steps.ts";
import { INPUT, OUTPUT, work } from "./repairs.ts";
import type { Scene } from "./scene.ts";

/** More than the clocks of two machines differ. */
const FAILOVER_MS = 10_000;

/** Restores each half across a recovery. @throws Violation */
export async function halvesStory(scene: Scene): Promise<void> {
  const { add, backUp, recover, restore, expectResults } = await begin(scene);
  await add("first");
  await backUp("early");
  await add("lost");
  await backUp("late");
  await recover("early");
  await add("diverged");
  await expectResults("first,diverged");
  await backUp("diverged");
  // The position is now from neither the first nor the last recovery of the waiting jobs.
  await add("open");
  await backUp("again");
  await recover("again");
  await expectResults("first,diverged,open");

  await restore(INPUT, "early");
  await add("next");
  await expectResults("first,diverged,open,next");
  await restore(INPUT, "late");
  await expectResults("first,diverged,open,next,lost");

  // Only the input in the backup says that the other recovery never had the job "lost".
  await recover("late");
  await restore(OUTPUT, "diverged");
  await add("waiting");
  await expectResults("first,diverged,lost,waiting");
}

/** The output's position is at the exact byte where the input was recovered. @throws Violation */
export async function cutsStory(scene: Scene): Promise<void> {
  const { add, backUp, recover, restore, tail, expectResults } = await begin(scene);
  await add("first");
  await backUp("early");
  await add("ours");
  await backUp("late");
  await recover("early");
  await add("them");
  await expectResults("first,them");
  await backUp("diverged");
  const diverged = await tail();

  await recover("late");
  await expectResults("first,ours");
  // The input keeps no record of a recovery during which it got no events.
  do {
    const folder = scene.label("idle");
    await backUp(folder);
    await recover(folder);
  } while (await tail() <= diverged);
  await expectResults("first,ours");

  await restore(OUTPUT, "diverged");
  await expectResults("first,them,ours");
}

/** The output's position is that of a deleted input. @throws Violation */
export async function deletionsStory(scene: Scene): Promise<void> {
  const { input, add, acknowledge, moveToTail, backUp, restore, expectResults, expectConflict } =
    await begin(
      scene,
    );
  const recreateWith = async (job: string) => {
    await input().delete();
    await input().create();
    await add(job);
  };
  await add("first");
  await expectResults("first");
  await recreateWith("second");
  await backUp("saved");
  await input().delete();
  await restore(INPUT, "saved");
  await expectResults("first,second");

  await input().delete();
  await restore(INPUT, "saved");
  await expectConflict("first,second");
  await recreateWith("third");
  await expectResults("first,second,third");

  // The position of a recreated input says nothing about the restored one, even if it is lower.
  await acknowledge();
  await add("open");
  await backUp("open");
  await acknowledge();
  await recreateWith("n");
  await acknowledge();
  await restore(INPUT, "open");
  await expectConflict("first,second,third,open,n");
  await moveToTail();
  await add("last");
  await expectResults("first,second,third,open,n,last");
}

/** A standby's results return to a primary that keeps its own input. @throws Violation */
export async function returnsStory(scene: Scene): Promise<void> {
  const { primary, add, restore, expectRefusal, expectResults } = await begin(scene);
  const standby = await scene.addCluster("standby"), jobs: string[] = [];
  const copyBack = (path = "") => `copy ${standby.urls[0]}${path} ${primary.urls[0]}${path}`;
  const addNext = () => add(jobs[jobs.push(scene.label("job")) - 1] as string);
  const runOnStandby = async () => {
    await addNext();
    await scene.succeed({ urls: [] }, `copy ${primary.urls[0]} ${standby.urls[0]}`);
    await work(scene, standby, Infinity);
    await addNext();
  };
  const ways = [
    () => scene.succeed({ urls: [] }, copyBack("/results")),
    () => scene.succeed({ urls: [] }, copyBack()),
    async () => {
      await scene.succeed(standby, "backup --to standby");
      await restore(OUTPUT, "standby");
    },
  ];
  while (ways.length > 0) {
    await runOnStandby();
    await ways.splice(scene.random.below(ways.length), 1)[0]?.();
    await expectResults(`${jobs}`);
  }

  await runOnStandby();
  if (scene.random.chance(0.5)) {
    await standby.ursula.stream(INPUT).append("diverged");
    await expectRefusal({ urls: [] }, copyBack(), /both sides have got messages/);
  } else {
    await standby.ursula.stream(INPUT).delete();
    const line = copyBack(oneOf(scene.random, ["", "/results"]));
    await expectRefusal({ urls: [] }, `${line} --dry-run`, /open jobs could run twice/);
    await expectRefusal({ urls: [] }, line, /open jobs could run twice/);
  }
  await expectResults(`${jobs}`);
}

/** A standby deletes or recreates an input whose jobs are open on the primary. @throws Violation */
export async function orphansStory(scene: Scene): Promise<void> {
  const { primary, add, moveToTail, expectConflict, expectResults } = await begin(scene);
  const standby = await scene.addCluster("standby"), { random } = scene, jobs = ["first"];
  const input = standby.ursula.stream(INPUT);
  await add("first");
  await scene.succeed({ urls: [] }, `copy ${primary.urls[0]} ${standby.urls[0]}`);
  await scene.site.pause(FAILOVER_MS);
  await work(scene, standby, Infinity);
  await input.delete();
  if (random.chance(0.5)) {
    await input.create();
    await input.append("other");
    await work(scene, standby, Infinity);
    jobs.push("other");
  }
  const path = oneOf(random, ["", "/results"]);
  const line = `copy ${standby.urls[0]}${path} ${primary.urls[0]}${path}`;
  assert.match((await scene.start({ urls: [] }, line).result).stdout, /jobs of \/jobs\/a .* wait/);
  await expectConflict(`${jobs}`);
  await moveToTail();
  await add("last");
  await expectResults(`${jobs},last`);
}

/** An input goes back to open jobs, after an earlier restore without any. @throws Violation */
export async function rewindsStory(scene: Scene): Promise<void> {
  const { input, add, acknowledge, backUp, recover, restore, expectResults } = await begin(scene);
  await add("first");
  await backUp("open");
  await acknowledge();
  await backUp("done");
  await input().delete();
  await restore(INPUT, "done");
  await add("second");
  await acknowledge();
  await restore(INPUT, "open");
  await add("third");
  await expectResults("first,second,third");

  // An input that is newer than all results needs no record of the deleted one.
  await input().delete();
  await backUp("deleted");
  await scene.site.pause(FAILOVER_MS);
  await (await recover("deleted")).ursula.stream(OUTPUT).delete();
  await input().create();
  await add("new");
  await restore(OUTPUT, "deleted");
  await expectResults("first,second,third,new");
}
