/**
 * The story of a standby: copies to a second cluster, a failover, and a failback.
 *
 * @module
 */

import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { App } from "./app.ts";
import { checkJobs, checkProducers } from "./check_app.ts";
import { labelsOf, startsWith } from "./contents.ts";
import { BUCKET, NAMES } from "./plan.ts";
import { type Order, type Round, runRound, succeedInRound } from "./round.ts";
import { Running } from "./running.ts";
import type { Scene } from "./scene.ts";
import { Worker } from "./worker.ts";

/** Time for several passes of `--follow`. */
const PASSES_MS = 1_500;

/** The app in one cluster. */
interface Side {
  readonly app: App;
  readonly worker: Worker;
}

/** Makes the order for a `copy` with some flags. */
type Copy = (...flags: string[]) => Order;

/** @throws Violation */
export async function standbyStory(scene: Scene): Promise<void> {
  const { random } = scene;
  const [primary, standby] = await Promise.all([
    addSide(scene, "primary"),
    addSide(scene, "standby"),
  ]);
  const place = oneOf(random, ["", `/${BUCKET}`]);
  const between = (from: App, to: App): Copy => (...flags) => {
    const url = oneOf(random, from.cluster.urls) + place;
    return { line: [`copy ${url} / --timeout 5s`, ...flags].join(" "), from, to };
  };
  const copy = between(primary.app, standby.app);
  await primary.worker.begin();
  if (random.chance(0.5)) standby.worker.start();
  await copyWithTroubles(primary.app, standby.app, copy);
  if (random.chance(0.3)) await followDeletions(primary.app, standby.app, copy);
  await failOver(primary, standby, copy);
  if (random.chance(0.6)) {
    await failBack(standby, primary, between(standby.app, primary.app));
    await primary.app.write(scene.some(NAMES, 0.5), "job");
    await primary.worker.drain();
    await succeedInRound(copy("--follow"));
  }
  await Promise.all([primary.worker.stop(), standby.worker.stop()]);
}

async function addSide(scene: Scene, name: "primary" | "standby"): Promise<Side> {
  const app = new App(scene, await scene.addCluster(name));
  return { app, worker: new Worker(app) };
}

/** Copies twice, while and after streams change on both sides, and then until it succeeds. */
async function copyWithTroubles(from: App, to: App, copy: Copy): Promise<void> {
  const { scene } = from, { random } = scene, share = oneOf(random, [0, 0.3, 0.6]);
  const attempt = () =>
    runRound({
      ...copy(...scene.some(["--follow", "--overwrite"], 0.4)),
      hasTroubles: true,
      busy: { source: scene.some(NAMES, 0.4), target: scene.some(NAMES, share) },
    });
  await attempt();
  const replaced = scene.some(NAMES, 0.08);
  for (const name of replaced) {
    await from.stream(name).delete();
    await from.stream(name).create();
  }
  await from.write(scene.some(NAMES, 0.7));
  if (random.chance(0.3)) await from.writeLarge();
  for (const name of scene.some(NAMES, 0.08)) await from.stream(name).close();
  await attempt();
  // A copy that is merely ahead of its source would only become a conflict later.
  await from.write([...new Set(to.appends.map(({ name }) => name))], "job");
  await from.awaitScheduled();
  await succeedInRound(to.appends.length + replaced.length > 0 ? copy("--overwrite") : copy());
}

/** `--follow` repeats a deletion in the source, and doesn't undo one in the target. */
async function followDeletions(from: App, to: App, copy: Copy): Promise<void> {
  const { scene } = from, [, inSource, inTarget] = NAMES;
  const { line } = copy("--follow", ...scene.some(["--overwrite"], 0.7));
  const running = new Running(to, line);
  await scene.untilNone("it doesn't catch up", () => running.hasCaughtUp ? [] : [line]);
  await Promise.all([from.stream(inSource).delete(), to.stream(inTarget).delete()]);
  await from.write(scene.some([inTarget], 0.7), "job");
  await scene.pause(PASSES_MS);
  running.command.interrupt();
  const { code, stdout, stderr } = await running.result, output = stdout + stderr;
  const wrong = (what: string) => new Violation("copies", `${what} after ${line}: ${output}`);
  if (await to.stream(inSource).info()) throw wrong(`${inSource} is still there`);
  if (await to.stream(inTarget).info()) throw wrong(`${inTarget} is back`);
  if (code !== 1 || !output.includes(inTarget)) throw wrong(`${inTarget} is no conflict`);
  await succeedInRound(copy("--overwrite"));
}

/** Switches to the standby, as planned or because the primary fails. */
async function failOver(primary: Side, standby: Side, copy: Copy): Promise<void> {
  const { app, worker } = primary, { scene } = app, { random } = scene;
  const order = { ...copy("--follow"), busy: { source: scene.some(NAMES, 0.5) } };
  const stopApp = async () => {
    await app.awaitScheduled();
    if (random.chance(0.4)) await worker.drain();
    await worker.stop();
  };
  const crash = async (running: Running) => {
    const writing = Promise.all([app.write(scene.some(NAMES, 0.6)), app.writeLarge()]);
    const copying = scene.plan.strain === "large"
      ? running.requests(1, ({ method, url }) => method !== "GET" && url.href.includes("large"))
      : running.requests(1 + random.below(4), ({ method }) => method !== "GET");
    await Promise.race([copying, scene.site.pause(PASSES_MS)]);
    // The machine of the command can be in the same region.
    if (random.chance(0.5)) running.command.kill();
    for (const machine of app.cluster.machines) machine.cutPower();
    await scene.pause(PASSES_MS);
    running.command.kill();
    await Promise.all([app.cluster.settle(), writing, worker.stop()]);
  };
  const round = random.chance(0.5)
    ? await succeedInRound({ ...order, beforeEnd: stopApp })
    : await runRound({ ...order, beforeEnd: crash });
  await handOver(worker, standby.worker, round);
}

/** Uses the standby, and brings what has changed there back to the primary. */
async function failBack(standby: Side, primary: Side, copy: Copy): Promise<void> {
  const { app, worker } = standby, { scene } = app;
  await app.write(scene.some(NAMES, 0.6));
  await worker.drain();
  await worker.stop();
  await app.write(scene.some(NAMES, 0.5));
  for (const name of scene.some(NAMES, 0.1)) await app.stream(name).delete();
  await app.awaitScheduled();
  if (scene.random.chance(0.5)) await runRound({ ...copy(), hasTroubles: true });

  let round = await runRound(copy());
  const { before, most, code, output } = round;
  const deleted = NAMES.filter((name) => before.has(name) && !most.has(name));
  const wrong = (what: string) => new Violation("failback", `${what}: ${round.output}`);
  for (const [name, old] of before) {
    const isNamed = code === 1 && output.includes(`${app.pathOf(name)}:`), now = most.get(name);
    if (now === undefined && !isNamed) throw wrong(`the deleted ${name} isn't named`);
    const isBehind = now !== undefined && startsWith(now.messages, old.messages) &&
      new Set(labelsOf(old)).isSubsetOf(new Set(labelsOf(now)));
    if (isBehind && isNamed) throw wrong(`${name} is only behind, but is named`);
  }
  if (code !== 0) round = await succeedInRound(copy("--overwrite"));
  if (deleted.some((name) => round.after.has(name))) throw wrong(`not all of ${deleted} are gone`);
  await handOver(worker, primary.worker, round, primary.worker.runs.length);
}

async function handOver(from: Worker, to: Worker, round: Round, runsBefore = 0): Promise<void> {
  const runs = [...from.runs, ...to.runs.slice(0, runsBefore)];
  const begun = new Set(runs.map(({ label }) => label)), names = [...round.most.keys()];
  to.jobs = from.jobs;
  await checkJobs(to, { ...from.jobs, round, names, begun, runsBefore });
  await checkProducers(round, names);
}
