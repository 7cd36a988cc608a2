/**
 * The story of a backup that is made while workers store results, and is then restored or recovered.
 *
 * @module
 */

import { GiveUp, type Ursula } from "../../../client/mod.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import type { Cluster } from "./cluster.ts";
import type { Recovered, Scene } from "./scene.ts";

const FOLDER = "saved";
const NAMES = Array.from({ length: 6 }, (_, n) => `jobs/${n}`);
const SUBSCRIPTION = "work";
const LAST = "last";

/** @throws Violation */
export async function outputsStory(scene: Scene): Promise<void> {
  const { random } = scene, primary = await scene.addCluster("primary"), { ursula } = primary;
  const subscription = ursula.subscription(SUBSCRIPTION);
  await subscription.create({
    pattern: "jobs/*",
    leaseMs: 2_000,
    deadLetterStream: "jobs/dead/all",
  });
  for (const name of NAMES) await ursula.stream(name).create();
  const worker = new Worker(scene, ursula, true);

  // Jobs that return nothing leave no trace in the output, and still must not run again.
  const early = await append(scene, ursula, ["job", "silent", "flaky"]);
  await scene.untilNone("the first jobs don't end", async () => {
    const { messages } = await subscription.info() ?? {};
    return messages?.waiting === 0 && messages.running === 0 ? [] : [JSON.stringify(messages)];
  });
  worker.fails = false;

  let isOver = false;
  const writing = (async () => {
    while (!isOver) await scene.pause(40).then(() => append(scene, ursula, ["job"]));
  })();
  const retrying = scene.pause(400).then(() => subscription.retry());
  primary.slowDown(oneOf(random, [0, 5, 20]));
  await scene.pause(300);
  await Promise.all([backUp(scene, primary), random.chance(0.4) && moveLeaders(scene, primary)]);
  isOver = true;
  await Promise.all([writing, retrying]);
  await worker.stop();

  const target = random.chance(0.5) ? await scene.recover(FOLDER) : await restore(scene);
  await scene.succeed(target, "subscriptions resume");
  const next = new Worker(scene, target.ursula, false);
  await checkResults(scene, target.ursula);
  await next.stop();
  for (const [label, id] of next.ids) {
    if (early.includes(label) && !label.startsWith("flaky")) {
      throw new Violation("jobs", `${label} was finished before the backup, and runs again`);
    }
    const before = worker.ids.get(label) ?? id;
    if (before !== id) throw new Violation("jobs", `${label} has the id ${id}, not ${before}`);
  }
}

/** Runs jobs. The result of a job is its label. */
class Worker {
  /** By label: the event id of each job that it has run. */
  readonly ids = new Map<string, string>();
  /** Whether it gives up `flaky` jobs. */
  fails: boolean;
  readonly #stopping = new AbortController();
  readonly #ended: Promise<unknown>;

  constructor(scene: Scene, ursula: Ursula, fails: boolean) {
    this.fails = fails;
    const { signal } = this.#stopping;
    const options = { output: outputOf, concurrency: NAMES.length, signal, onError() {} };
    this.#ended = scene.spawn(
      ursula.subscription(SUBSCRIPTION).consume<string>(({ message, id }) => {
        this.ids.set(message, id);
        if (this.fails && message.startsWith("flaky")) throw new GiveUp("not yet");
        return message.startsWith("silent") ? undefined : message;
      }, options),
    );
  }

  stop(): Promise<unknown> {
    this.#stopping.abort();
    return this.#ended;
  }
}

function outputOf(name: string): string {
  return `results/${name}`;
}

/** Appends a job of each kind to each stream, and returns their labels. */
async function append(scene: Scene, ursula: Ursula, kinds: readonly string[]): Promise<string[]> {
  const labels: string[] = [];
  await Promise.all(NAMES.map(async (name) => {
    for (const label of kinds.map((kind) => scene.label(kind))) {
      await ursula.stream(name).append(label);
      labels.push(label);
    }
  }));
  return labels;
}

function backUp(scene: Scene, cluster: Cluster): Promise<unknown> {
  return scene.succeed(cluster, `backup --to ${FOLDER}`);
}

async function moveLeaders(scene: Scene, cluster: Cluster): Promise<void> {
  if (cluster.machines.length === 1) return;
  await scene.pause(200);
  await scene.start(cluster, `drain --node ${1 + scene.random.below(3)}`).result;
}

async function restore(scene: Scene): Promise<Recovered> {
  const target = await scene.addCluster("standby");
  for (const bucket of ["jobs", "results"]) {
    await scene.succeed(target, `restore /${bucket} --from ${FOLDER} --yes`);
  }
  return target;
}

/** Each job of the backup ends up with its result, once. @throws Violation */
async function checkResults(scene: Scene, ursula: Ursula): Promise<void> {
  const read = (name: string) => Array.fromAsync(ursula.stream<string>(name).open({ live: false }));
  const subscription = ursula.subscription(SUBSCRIPTION);
  await subscription.retry();
  // Retries and the jobs of a stream run in order, so this one comes after all others.
  for (const name of NAMES) await ursula.stream(name).append(LAST);
  for (const name of NAMES) {
    const output = outputOf(name);
    await scene.untilNone(
      "the worker doesn't finish",
      async () => (await read(output)).includes(LAST) ? [] : [name],
    );
    const [jobs, results] = await Promise.all([read(name), read(output)]);
    const wrong = jobs.filter((job) =>
      results.filter((result) => result === job).length !== (job.startsWith("silent") ? 0 : 1)
    );
    if (wrong.length === 0) continue;
    throw new Violation("jobs", `${output} has ${results}, which is wrong for ${wrong}`);
  }
}
