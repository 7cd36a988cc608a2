/**
 * The story of a primary that is repeatedly recovered from a backup, and repaired from its standby.
 * Acknowledgements get lost, so only the output knows which jobs are finished.
 *
 * @module
 */

import { RetryLater, Ursula } from "../../../client/mod.ts";
import { inOwnProcess } from "../../fixtures/worker_process.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import type { Recovered, Scene } from "./scene.ts";

export const INPUT = "jobs/a";
export const OUTPUT = "results/a";
export const SUBSCRIPTION = "work";

/** @throws Violation */
export async function repairsStory(scene: Scene): Promise<void> {
  const { random } = scene, backups: string[] = [];
  let primary: Recovered = await scene.addCluster("primary");
  const standby = await scene.addCluster("standby");
  const copy = (words: string) => scene.succeed({ urls: [] }, `copy ${words}`);
  const updateStandby = () => copy(`${primary.urls[0]} ${standby.urls[0]}`);
  const repair = (path = "") => copy(`${standby.urls[0]}${path} ${primary.urls[0]}${path}`);
  await primary.ursula.subscription(SUBSCRIPTION).create({ pattern: "jobs/*" });
  for (const name of [INPUT, OUTPUT]) await primary.ursula.stream(name).create();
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
  await work(scene, server, oneOf(scene.random, [0, 1, 3, Infinity, Infinity]));
}

/** Stores the results of up to `count` more jobs. Returns the reported errors. */
export async function work(
  scene: Scene,
  server: Recovered,
  count: number,
  send: typeof fetch = withoutAcks,
): Promise<unknown[]> {
  const errors: unknown[] = [];
  await scene.succeed(server, "subscriptions resume");
  const ursula = inOwnProcess(new Ursula(server.urls, { fetch: send }));
  await scene.untilNone("there is no claim", async () => {
    const wake = await ursula.subscription(SUBSCRIPTION).claim();
    await wake?.consume(({ message }) => {
      if (count-- > 0) return message;
      throw new RetryLater(0, { counts: false });
    }, { output: OUTPUT, onError: (error) => void errors.push(error) });
    return wake ? [] : [INPUT];
  });
  return errors;
}

export function withoutAcks(url: RequestInfo | URL, init?: RequestInit): Promise<Response> {
  if (!`${url}`.endsWith("/ack")) return fetch(url, init);
  return fetch(url, {
    ...init,
    body: JSON.stringify({ ...JSON.parse(`${init?.body}`), acks: [] }),
  });
}

/** @throws Violation unless each job ends up with one result */
async function finish(scene: Scene, server: Recovered): Promise<void> {
  const read = (name: string) => Array.fromAsync(server.ursula.stream(name).open({ live: false }));
  await work(scene, server, Infinity);
  const jobs = await read(INPUT), results = await read(OUTPUT);
  if (`${results}` !== `${jobs}`) {
    throw new Violation("jobs", `${jobs} have the results ${results}`);
  }
}
