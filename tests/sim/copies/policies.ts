/**
 * The story of a migration between buckets of which only one has a retention policy. The target's
 * bucket has a stream of its own, and the command is killed and repeated.
 *
 * @module
 */

import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { App } from "./app.ts";
import { NAMES } from "./plan.ts";
import { Running } from "./running.ts";
import type { Scene } from "./scene.ts";

const OWN = "own";
/** More than a stream gets in this story. */
const MESSAGES_MAX = 100;
const POLICIES = [{ maxAgeSeconds: 2 }, { maxBytes: 8 }] as const;
/** Within this time, each of the policies has deleted what it can. */
const TRIM_MS = 5_000;

/** @throws Violation */
export async function policiesStory(scene: Scene): Promise<void> {
  const { random, site } = scene;
  const source = new App(scene, await scene.addCluster("primary"));
  const target = new App(
    scene,
    await scene.addCluster("standby"),
    oneOf(random, ["shop", "renamed"]),
  );
  const line = `copy ${source.cluster.urls[0]}/${source.bucket} /${target.bucket} --follow`;
  const bucketOf = ({ cluster, bucket }: App) => cluster.ursula.bucket(bucket);
  const fill = async (app: App, names: readonly string[]): Promise<void> => {
    for (const name of names) await app.stream(name).create();
    for (let left = 2; left > 0; left--) await app.write(names, "job");
  };
  const follow = async (meanwhile?: () => Promise<unknown>): Promise<Running> => {
    const running = new Running(target, line);
    await scene.untilNone("it doesn't catch up", () => running.hasCaughtUp ? [] : [line]);
    await meanwhile?.();
    await site.pause(TRIM_MS);
    return running;
  };
  /** Returns whether the command has said that the target has everything, which must be true. */
  const cutOver = async (running: Running): Promise<boolean> => {
    running.command.interrupt();
    const { code, stdout, stderr } = await running.result;
    if (!stdout.includes("the target has everything") && code !== 0) return false;
    for (const name of NAMES) {
      const kept = await messagesOf(source, name), copied = new Set(await messagesOf(target, name));
      if (kept.every((message) => copied.has(message))) continue;
      throw new Violation("copies", `${name} lacks messages after ${line}: ${stdout}${stderr}`);
    }
    return true;
  };

  await fill(target, [OWN]);
  const own = await messagesOf(target, OWN);
  await fill(source, NAMES);
  const setPolicy = (app: App) => bucketOf(app).create(oneOf(random, POLICIES));
  const removePolicy = (app: App) => bucketOf(app).create({ maxAgeSeconds: 0, maxBytes: 0 });
  /** Follows while a side has a policy, which it gets before the first run or during it. */
  const followWithPolicy = async (app: App): Promise<Running> => {
    const isEarly = random.chance(0.5);
    if (isEarly) await setPolicy(app);
    const first = await follow(async () => {
      if (!isEarly) await setPolicy(app);
      await source.write(scene.some(NAMES, 0.5), "job");
    });
    if (random.chance(0.5)) first.command.kill();
    else await cutOver(first);
    return await follow();
  };

  const running = await followWithPolicy(source);
  await removePolicy(source);
  if (!await cutOver(running)) throw new Violation("progress", `${line} refuses a harmless policy`);
  if (`${await messagesOf(target, OWN)}` !== `${own}`) {
    throw new Violation("copies", `${line} has trimmed the target's own stream`);
  }

  await source.write(NAMES, "job");
  await source.write(NAMES, "job");
  await cutOver(await followWithPolicy(target));
  await removePolicy(target);
  if (!await cutOver(await follow())) {
    throw new Violation("progress", `${line} still fails after the policy is gone`);
  }
}

/** The messages that a stream still has; none if it is missing. */
async function messagesOf(app: App, name: string): Promise<string[]> {
  if (!await app.stream(name).info()) return [];
  return [...(await app.stream(name).last(MESSAGES_MAX)).messages];
}
