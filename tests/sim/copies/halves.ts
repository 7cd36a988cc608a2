/**
 * Stories that restore only the input or only the output of a worker. Acknowledgements get lost, so
 * only the output knows which jobs are finished.
 *
 * @module
 */

import assert from "node:assert/strict";
import { hasCode } from "../../../client/errors.ts";
import { Violation } from "../violation.ts";
import { INPUT, OUTPUT, SUBSCRIPTION, work } from "./repairs.ts";
import type { Recovered, Scene } from "./scene.ts";

/** Restores each half across a recovery. @throws Violation */
export async function halvesStory(scene: Scene): Promise<void> {
  const { add, backUp, recover, restore, expectResults, expectConflict } = await begin(scene);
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

  // Nothing here says whether the other recovery had the job "lost".
  await recover("late");
  await restore(OUTPUT, "diverged");
  await add("waiting");
  await expectConflict("first,diverged");
}

/** The output's position is at the exact byte where the input was recovered. @throws Violation */
export async function cutsStory(scene: Scene): Promise<void> {
  const { add, backUp, recover, restore, tail, expectResults, expectConflict } = await begin(scene);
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

  assert.match(await restore(OUTPUT, "diverged"), /input \/jobs\/a, .*skip or repeat/);
  await expectConflict("first,them");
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

/** Creates a cluster with both streams, and returns the steps of a story. */
async function begin(scene: Scene) {
  let server: Recovered = await scene.addCluster("primary");
  await server.ursula.subscription(SUBSCRIPTION).create({ pattern: "jobs/*" });
  for (const name of [INPUT, OUTPUT]) await server.ursula.stream(name).create();
  const input = () => server.ursula.stream(INPUT);

  async function expect(expected: string, hasConflict: boolean): Promise<void> {
    const errors = await work(scene, server, Infinity);
    const results = await Array.fromAsync(server.ursula.stream(OUTPUT).open({ live: false }));
    if (`${results}` !== expected) throw new Violation("jobs", `${results} isn't ${expected}`);
    if (errors.some((error) => hasCode(error, "output_in_use")) !== hasConflict) {
      throw new Violation("jobs", `after ${results}, the worker reports [${errors}]`);
    }
  }

  /** Sets the output's position by hand, as `docs/reference/jobs.md#output-positions` says. */
  async function moveToTail(): Promise<void> {
    const url = `${server.urls[0]}/v1/stream/${OUTPUT}`, info = await input().info();
    const stored = await fetch(`${url}?input=${INPUT}`, { method: "HEAD" });
    const step = `${stored.headers.get("stream-input")} ${info?.offset}~${info?.incarnation}`;
    const headers = { "stream-input": `${INPUT} ${step}` };
    assert.equal((await fetch(url, { method: "POST", headers })).status, 204);
  }

  return {
    input,
    add: (job: string) => input().append(job),
    acknowledge: () => work(scene, server, Infinity, fetch),
    moveToTail,
    tail: async () => Number((await input().info())?.offset),
    backUp: (folder: string) => scene.succeed(server, `backup --to ${folder}`),
    recover: async (folder: string) => server = await scene.recover(folder),
    restore: (name: string, folder: string) =>
      scene.succeed(server, `restore /${name} --from ${folder} --overwrite --yes`),
    expectResults: (results: string) => expect(results, false),
    expectConflict: (results: string) => expect(results, true),
  };
}
