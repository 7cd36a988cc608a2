/**
 * What goes wrong, or gets in the way, while a command runs.
 *
 * @module
 */

import { unless } from "../features/caller.ts";
import { oneOf } from "../plan.ts";
import type { App } from "./app.ts";
import type { Running } from "./running.ts";
import type { Scene } from "./scene.ts";

/** About as many requests as one pass of a command has, and as many of them as write. */
const REQUESTS = 50;
const WRITES = 12;
/** In the folder of the app, which would otherwise get its streams from a reserve. */
const BALLAST = "jobs/ballast";
const HEAVY = JSON.stringify("x".repeat(60_000));

type Trouble = (scene: Scene, running: Running) => unknown;

const TROUBLES: Record<string, Trouble> = {
  "the command is killed": (_, { command }) => command.kill(),
  "a node fails": async (scene) => {
    const { site, random } = scene, machine = oneOf(random, site.machines);
    if (random.chance(0.5)) machine.kill();
    else machine.cutPower();
    await scene.pause(2_000);
    site.start(machine);
  },
  "connections break": async (scene) => {
    const { faults } = scene.site.http;
    Object.assign(faults, { lostRequest: 0.05, lostResponse: 0.2 });
    await scene.pause(500);
    Object.assign(faults, { lostRequest: 0, lostResponse: 0 });
  },
  "messages are flushed": (scene) => everywhere(scene, "flush-cold --all"),
  "RaftSnapshots are taken": (scene) => everywhere(scene, "snapshot --all"),
};

/** Causes some troubles, and resolves when they are over. */
export async function causeTroubles(scene: Scene, running: Running): Promise<void> {
  const { random, site } = scene;
  await Promise.all(
    scene.some(Object.entries(TROUBLES), 0.4).map(async ([name, cause]) => {
      const isRunning = random.chance(0.3)
        ? await running.requests(1 + random.below(REQUESTS))
        : await running.requests(1 + random.below(WRITES), ({ method }) => method !== "GET");
      if (!isRunning) return;
      await scene.pause(5);
      site.trace.line(`trouble: ${name}`);
      await cause(scene, running);
    }),
  );
}

/** Fills the memory of an app's nodes. Returns what frees it. */
export async function fillMemory(app: App): Promise<() => Promise<unknown>> {
  const headers = { "content-type": "application/json", "stream-delay": "1d" };
  const request = { method: "POST", headers, body: HEAVY, retryMs: 0 };
  await app.stream(BALLAST).create();
  while (await unless(/memory_full/, app.send(BALLAST, request))) await app.scene.pause(20);
  return () => app.stream(BALLAST).delete();
}

function everywhere(scene: Scene, line: string): Promise<unknown> {
  return Promise.all(scene.clusters.map((cluster) => scene.start(cluster, line).result));
}
