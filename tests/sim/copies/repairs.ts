/**
 * The story of a primary that is repeatedly recovered from a backup, and repaired from its standby.
 * Acknowledgements get lost, so only the output knows which jobs are finished.
 *
 * @module
 */

import { RetryLater } from "../../../client/mod.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { createQueue, INPUT, messagesIn, OUTPUT, withoutAcks, work } from "./job_steps.ts";
import type { Recovered, Scene } from "./scene.ts";

/** @throws Violation */
export async function repairsStory(scene: Scene): Promise<void> {
  const { random } = scene, backups: string[] = [];
  let primary: Recovered = await scene.addCluster("primary");
  const standby = await scene.addCluster("standby");
  const copy = (words: string) => scene.succeed({ urls: [] }, `copy ${words}`);
  const updateStandby = () => copy(`${primary.urls[0]} ${standby.urls[0]}`);
  const repair = (path = "") => copy(`${standby.urls[0]}${path} ${primary.urls[0]}${path}`);
  await createQueue(primary);
  await primary.ursula.stream(INPUT).append(scene.label("job"));

  for (let left = 1 + random.below(3); left > 0; left--) {
    await use(scene, primary);
    backups.push(scene.label("saved"));
    await scene.succeed(primary, `backup --to ${backups.at(-1)}`);
    await use(scene, primary);
    await updateStandby();
    primary = await scene.recover(oneOf(random, backups), standby);
    if (random.chance(0.3)) await use(scene, standby);
    if (random.chance(0.2)) {
      // The results since the backup stay lost, so their jobs have to run again.
      await repair("/jobs");
      await use(scene, primary);
      return await finish(scene, primary);
    }
    await repair();
  }
  await use(scene, primary);
  await updateStandby();
  await finish(scene, oneOf(random, [primary, standby]));
}

/** Adds some jobs and runs some, or none. */
async function use(scene: Scene, server: Recovered): Promise<void> {
  for (let left = scene.random.below(5); left > 0; left--) {
    await server.ursula.stream(INPUT).append(scene.label("job"));
  }
  await runJobs(scene, server, oneOf(scene.random, [0, 1, 3, Infinity, Infinity]));
}

/** Stores the results of up to `count` more jobs. */
async function runJobs(scene: Scene, server: Recovered, count: number): Promise<void> {
  await scene.succeed(server, "subscriptions resume");
  await work(scene, server, withoutAcks, (job) => {
    if (count-- > 0) return job;
    throw new RetryLater(0, { counts: false });
  });
}

/** @throws Violation unless each job ends up with one result */
async function finish(scene: Scene, server: Recovered): Promise<void> {
  await runJobs(scene, server, Infinity);
  const jobs = await messagesIn(server, INPUT);
  const results = await messagesIn(server, OUTPUT);
  if (`${results}` !== `${jobs}`) {
    throw new Violation("jobs", `${jobs} have the results ${results}`);
  }
}
