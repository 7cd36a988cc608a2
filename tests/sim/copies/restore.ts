/**
 * The story of a restore: a backup, a mistake, and commands until the app works again.
 *
 * @module
 */

import { KILLED } from "../ctl.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { App } from "./app.ts";
import { checkJobs, checkProducers, resume } from "./check_app.ts";
import { isPublished, mayBePublished } from "./check_streams.ts";
import { readContents } from "./contents.ts";
import { BUCKET, NAMES } from "./plan.ts";
import { type Order, type Round, runRound, succeedInRound } from "./round.ts";
import type { Scene } from "./scene.ts";
import { Worker } from "./worker.ts";

const FOLDER = "backups";

/** @throws Violation */
export async function restoreStory(scene: Scene): Promise<void> {
  const { random, plan } = scene, cluster = await scene.addCluster("primary");
  const app = new App(scene, cluster), worker = new Worker(app);
  await worker.begin();
  for (const name of scene.some(NAMES, 0.1)) await app.stream(name).close();

  const isInStore = plan.coldBackend === "s3" && random.chance(0.8);
  const backUp = () => scene.succeed(cluster, isInStore ? "backup" : `backup --to ${FOLDER}`);
  const least = await readContents(app), { jobs } = worker;
  await Promise.all([backUp(), scene.pause(100).then(() => app.write(scene.some(NAMES, 0.4)))]);
  const begun = new Set(worker.runs.map(({ label }) => label));
  const from = { least, most: await readContents(app) };

  await app.write(scene.some(NAMES, 0.6));
  await app.awaitScheduled();
  await worker.drain();
  const runsBefore = worker.runs.length;
  const some = scene.some(NAMES, 0.5).map((name) => app.pathOf(name));
  for (const place of oneOf(random, [[`/${BUCKET}`], [`/${BUCKET}/jobs/`], some, some])) {
    await scene.succeed(cluster, `rm ${place} --yes`);
  }

  const to = random.chance(0.2) ? new App(scene, cluster, "restored") : app;
  const line = [
    `restore /${BUCKET} --yes --timeout 5s`,
    ...isInStore ? [] : [`--from ${FOLDER}`],
    ...to === app ? [] : [`--as /${to.bucket}`],
    ...scene.some(["--overwrite"], 0.5),
  ].join(" ");
  const { round, rounds } = await restore({ line, from, to }, backUp);
  const names = NAMES.filter((name) => rounds.some((one) => isPublished(one, name)));
  if (to === app) await checkJobs(worker, { ...jobs, round, names, begun, runsBefore });
  else {
    await resume(round);
    if (worker.runs.length > runsBefore) throw new Violation("jobs", `jobs run after ${line}`);
  }
  await checkProducers(round, names);
  await worker.stop();
}

/** Restores with troubles, and then until it succeeds. Returns the last round, and all of them. */
async function restore(order: Order, backUp: () => Promise<unknown>) {
  const { to } = order, { scene } = to;
  const busy = { target: scene.some(NAMES, oneOf(scene.random, [0, 0.4])) };
  const first = await runRound({ ...order, busy, hasTroubles: true }), rounds = [first];
  let round = first;
  if (first.code === KILLED && isHalfDone(first)) {
    const published = NAMES.filter((name) => isPublished(first, name));
    await to.write(scene.some(published, 0.5), "job");
    await backUp();
    const run = busy.target.length === 0 ? succeedInRound : runRound;
    const restored = NAMES.filter((name) => mayBePublished(first, name));
    rounds.push(round = await run({ ...order, published, restored }));
  }
  if (round.code !== 0) {
    const [, id] = /^backup (\S+),/m.exec(first.output) ?? [];
    const flags = [
      ...rounds.length > 1 ? [`--backup ${id}`] : [],
      ...busy.target.length > 0 && !order.line.includes("--overwrite") ? ["--overwrite"] : [],
    ];
    const line = [order.line, ...flags].join(" ");
    const restored = NAMES.filter((name) => rounds.some((one) => mayBePublished(one, name)));
    rounds.push(round = await succeedInRound({ ...order, line, restored }));
  }
  return { round, rounds };
}

/** Whether the cluster must know of the restore, and can't take it to be finished. */
function isHalfDone(round: Round): boolean {
  return NAMES.some((name) => isPublished(round, name)) &&
    NAMES.some((name) => !round.after.has(name));
}
