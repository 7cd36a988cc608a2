/**
 * The story of a standby whose primary commits slowly while its app keeps creating streams.
 *
 * @module
 */

import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { App } from "./app.ts";
import { Running } from "./running.ts";
import type { Scene } from "./scene.ts";

const CREATORS = 3;
const FOLLOW_MS_MAX = 3_000;

/** @throws Violation */
export async function createsStory(scene: Scene): Promise<void> {
  const { random } = scene;
  const primary = new App(scene, await scene.addCluster("primary"));
  const standby = new App(scene, await scene.addCluster("standby"));
  const copy = (from: App) => `copy ${from.cluster.urls[0]} / --timeout 5s`;
  const follow = () => new Running(standby, `${copy(primary)} --follow`);
  const names: string[] = [];
  const create = async (): Promise<string> => {
    const name = scene.label("new");
    await primary.stream(name).create();
    return name;
  };
  names.push(await create());
  primary.cluster.slowDown(oneOf(random, [5, 40, 120]));

  let isOver = false, running = follow();
  const creating = Array.from({ length: CREATORS }, async () => {
    while (!isOver) await scene.pause(100).then(create).then((name) => names.push(name));
  });
  // The next command only knows what the killed one has recorded.
  for (let kills = random.below(3); kills > 0; kills--) {
    await scene.pause(FOLLOW_MS_MAX);
    running.command.kill();
    running = follow();
  }
  await scene.untilNone("it doesn't catch up", () => running.hasCaughtUp ? [] : ["--follow"]);
  await scene.pause(FOLLOW_MS_MAX);
  isOver = true;
  await Promise.all(creating);
  const isPlanned = random.chance(0.5);
  if (isPlanned) running.command.interrupt();
  else running.command.kill();
  const { code, stdout, stderr } = await running.result, output = stdout + stderr;
  if (/deleted in the target/.test(output) || isPlanned && code !== 0) {
    throw new Violation("copies", `a standby that nobody has touched refuses streams: ${output}`);
  }
  const lacking = await missingIn(standby, names);
  if (isPlanned && lacking.length > 0) {
    throw new Violation("copies", `the standby lacks ${lacking}`);
  }

  // A failback deletes what the standby has deleted, but nothing that never got there.
  names.push(await create());
  const [erased = "", ...others] = names;
  await standby.stream(erased).delete();
  await scene.succeed(primary.cluster, `${copy(standby)} --overwrite`);
  const lost = await missingIn(primary, others);
  if (lost.length > 0) throw new Violation("failback", `the only copies of ${lost} are deleted`);
  if (await primary.stream(erased).info()) throw new Violation("failback", `${erased} stays`);
}

async function missingIn(app: App, names: readonly string[]): Promise<string[]> {
  const found = await Promise.all(names.map((name) => app.stream(name).info()));
  return names.filter((_, at) => found[at] === undefined);
}
