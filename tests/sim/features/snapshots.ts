/**
 * Snapshots by hand.
 *
 * @module
 */

import { unless } from "./caller.ts";
import type { History } from "./history.ts";
import type { Scene, Trait } from "./scene.ts";

/** The owner publishes snapshots, at the end of a stream or shortly before it. */
export function snapshots({ random }: Scene): Trait {
  return {
    actions: { publish: (history) => publish(history, history.stored - random.below(4)) },
  };
}

/** Publishes the state after this number of messages, unless a fold with `trim` forbids it. */
export async function publish(history: History, count: number): Promise<void> {
  if (count <= 0) return;
  const { stream, published } = history;
  history.published = Math.max(published, count);
  const request = stream.publishSnapshot(history.stateAfter(count), history.offsetAfter(count));
  await unless(/fold_publishes/, request);
}
