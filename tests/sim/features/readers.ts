/**
 * Live readers: of single streams, and with `follow()`.
 *
 * @module
 */

import { Caller, unless } from "./caller.ts";
import type { History } from "./history.ts";
import { Progress } from "./progress.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

/** Readers are sometimes so slow that their next messages are deleted. */
const NAP_CHANCE = 0.1;
const NAP_MS_MAX = 3_000;
const ENDED = /stream_not_found|stream_gone|incarnation_mismatch/;

/** Each stream has a reader. They share a connection. */
export function readers(scene: Scene): Trait {
  const { random, signal } = scene;
  const caller = new Caller(scene.world, "reader");
  const progress = new Progress(scene, "a reader");

  async function read({ name, owner: { incarnation } }: History): Promise<void> {
    const onSnapshot = random.chance(0.5) ? () => {} : undefined;
    const reader = caller.ursula.stream(name).open({ incarnation, signal, onSnapshot });
    for await (const batch of reader.batches()) {
      progress.got(name, batch);
      if (random.chance(NAP_CHANCE)) await scene.pause(NAP_MS_MAX);
    }
  }

  async function readToEnd(history: History): Promise<void> {
    await unless(ENDED, read(history));
    if (!history.isEnded) throw history.violation("its reader ends, but it wasn't deleted");
  }

  return { onStream: (history) => scene.spawn(readToEnd(history)), audit: () => progress.audit() };
}

/** One reader follows all streams. */
export function follower(scene: Scene): Trait {
  const { random, signal } = scene;
  const progress = new Progress(scene, "follow()");

  async function follow(): Promise<void> {
    await scene.pause(NAP_MS_MAX);
    const { ursula } = new Caller(scene.world, "reader");
    for await (const batch of ursula.follow(`${BUCKET}/*`, { from: "-1", signal }).batches()) {
      progress.got(batch.stream, batch);
      if (random.chance(NAP_CHANCE)) await scene.pause(NAP_MS_MAX);
    }
  }

  return { begin: () => Promise.resolve(scene.spawn(follow())), audit: () => progress.audit() };
}
