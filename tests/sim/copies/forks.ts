/**
 * The story of a failback to forks, which are in the group of their source instead of their own.
 *
 * @module
 */

import { App } from "./app.ts";
import { NAMES } from "./plan.ts";
import { type Order, runRound, succeedInRound } from "./round.ts";
import type { Scene } from "./scene.ts";

/** @throws Violation */
export async function forksStory(scene: Scene): Promise<void> {
  const primary = new App(scene, await scene.addCluster("primary"));
  const standby = new App(scene, await scene.addCluster("standby"));
  const copy = (from: App, to: App): Order => ({
    line: `copy ${from.cluster.urls[0]} / --timeout 5s`,
    from,
    to,
  });
  // Each is a fork of the next one.
  for (const [at, name] of [...NAMES.entries()].reverse()) {
    const source = NAMES[at + 1];
    const headers = source && { "stream-forked-from": primary.pathOf(encodeURIComponent(source)) };
    await (headers
      ? primary.send(name, { method: "PUT", headers })
      : primary.stream(name).create());
    await primary.write(scene.some([name], 0.7), "job");
  }
  await succeedInRound(copy(primary, standby));
  await standby.writeLarge();
  await runRound({
    ...copy(standby, primary),
    async meanwhile(running) {
      await running.requests(
        1 + scene.random.below(2),
        ({ method, url }) => method === "POST" && url.href.includes("large"),
      );
      running.command.kill();
    },
  });
  for (let attempt = 0; attempt < 2; attempt++) {
    await standby.write(scene.some(NAMES, 0.6));
    await standby.awaitScheduled();
    await runRound({ ...copy(standby, primary), hasTroubles: true });
  }
  await succeedInRound(copy(standby, primary));
}
