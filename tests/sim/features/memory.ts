/**
 * Nodes with little memory, which somebody fills while the other features work.
 *
 * @module
 */

import { Reply } from "../../../client/transport/reply.ts";
import { Violation } from "../violation.ts";
import type { Scene, Trait } from "./scene.ts";

/** The value of `--max-memory`. */
export const LITTLE_MEMORY_BYTES: number = 4 << 20;
/** The same for a scene. Memory also limits live reads, and those of all features must fit. */
export const SCENE_MEMORY_BYTES: number = 6 << 20;

/** With a long name and a long type, a stream takes as much memory as five others. */
const PADDING = "x".repeat(480);
const HEAVY = { "content-type": `text/plain; padding=${PADDING}` };
/** They are forks of this stream, because others would be parked. */
const SOURCE = "/v1/stream/ballast/source";
/** More of them than this can't fit into one node, even with what a full one still accepts. */
const FITTING_MAX = 125 * (SCENE_MEMORY_BYTES >> 20);
const AT_ONCE = 16;
/** Nodes count their memory every 20 ms. Without a pause, work takes no time in the simulator. */
const ROUND_MS_MAX = 20;

/** Once in a run, the owner creates streams until the memory is full, and deletes them again. */
export function fullMemory(scene: Scene): Trait {
  let isDone = false;
  const pathOf = (n: number) => `/v1/stream/ballast/ж${PADDING}${n}`;

  /** Returns false if the memory is full. The client would repeat the request until there is room. */
  async function add(n: number): Promise<boolean> {
    for (;; await scene.pause(500)) {
      const request = { method: "PUT", headers: HEAVY, retryMs: 0 };
      const fork = { ...request, headers: { ...HEAVY, "stream-forked-from": SOURCE } };
      const server = scene.clerk.connect();
      const result = await server.send(SOURCE, request).then(() => server.send(pathOf(n), fork))
        .catch((error) => error);
      if (result instanceof Reply) return true;
      if (result.code === "memory_full") return false;
      if (result.status === 400) throw result;
    }
  }

  async function fill(): Promise<void> {
    if (isDone) return;
    isDone = true;
    const { world } = scene;
    let count = 0;
    for (let fits = true; fits && !world.draining; await scene.pause(ROUND_MS_MAX)) {
      const added = await Promise.all(Array.from({ length: AT_ONCE }, () => add(count++)));
      fits = !added.includes(false);
      if (count <= FITTING_MAX * world.urls.length) continue;
      throw new Violation("memory", `the nodes have accepted ${count} heavy streams`);
    }
    // Appends, readers, workers and folds go on meanwhile, and nodes may restart.
    for (const history of scene.living) await scene.append(history, [scene.nextMessage()]);
    await scene.pause(3_000);
    await Promise.all(
      Array.from({ length: count }, (_, n) => scene.clerk.connect().remove(pathOf(n))),
    );
  }
  return { actions: { "fill the memory": fill } };
}
