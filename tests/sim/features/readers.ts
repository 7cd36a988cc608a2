/**
 * Live readers: of single streams, and with `follow()`.
 *
 * @module
 */

import { onAbort } from "../../../client/abort.ts";
import { Caller, unless } from "./caller.ts";
import type { History } from "./history.ts";
import { Progress } from "./progress.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

/** Readers are sometimes so slow that their next messages are deleted. */
const NAP_CHANCE = 0.1;
const NAP_MS_MAX = 3_000;
/** How many visitors each stream has, how often each comes back, and for how long. */
const SEATS = 3;
const VISITS = 8;
const VISIT_MS_MAX = 1_000;
const ENDED = /stream_not_found|stream_gone|incarnation_mismatch/;

/** Each stream has a reader. They share a connection. */
export function readers(scene: Scene): Trait {
  const { random, signal } = scene;
  const caller = new Caller(scene.world, "reader", { collect: true });
  const progress = new Progress(scene, "a reader");

  async function read({ name, owner: { incarnation } }: History): Promise<void> {
    const onSnapshot = random.chance(0.5) ? () => {} : undefined;
    const reader = caller.ursula.stream(name).open({ incarnation, signal, onSnapshot });
    for await (const batch of reader.batches()) {
      progress.got(name, batch, onSnapshot !== undefined);
      if (random.chance(NAP_CHANCE)) await scene.pause(NAP_MS_MAX);
    }
  }

  async function readToEnd(history: History): Promise<void> {
    await unless(ENDED, read(history));
    if (!history.isEnded) throw history.violation("its reader ends, but it wasn't deleted");
  }

  return { onStream: (history) => scene.spawn(readToEnd(history)), audit: () => progress.audit() };
}

/** Readers of one program come and go, so that its shared responses keep changing. */
export function visitors(scene: Scene): Trait {
  const { ursula } = new Caller(scene.world, "reader", { collect: true });
  const seats = Array.from({ length: SEATS }, () => new Progress(scene, "a visitor"));

  /** Reads a stream in short visits, each from where the last has ended. The last one stays. */
  async function visit(history: History, progress: Progress): Promise<void> {
    const { name, owner: { incarnation } } = history;
    let from = "-1";
    for (let left = VISITS; left >= 0; left--) {
      await scene.pause(VISIT_MS_MAX);
      const leave = new AbortController();
      const forget = onAbort(scene.signal, () => leave.abort(scene.signal.reason));
      if (left > 0) scene.spawn(scene.pause(VISIT_MS_MAX).then(() => leave.abort()));
      try {
        scene.signal.throwIfAborted();
        const reader = ursula.stream(name).open({ from, incarnation, signal: leave.signal });
        for await (const batch of reader.batches()) {
          progress.got(name, batch);
          from = batch.offset;
        }
        return;
      } catch (reason) {
        if (scene.signal.aborted || !leave.signal.aborted) throw reason;
      } finally {
        forget();
      }
    }
  }

  return {
    onStream(history) {
      for (const progress of seats) scene.spawn(unless(ENDED, visit(history, progress)));
    },
    audit: () => Promise.all(seats.map((progress) => progress.audit())),
  };
}

/** One reader follows all streams. */
export function follower(scene: Scene): Trait {
  const { random, signal } = scene;
  const progress = new Progress(scene, "follow()");

  async function follow(): Promise<void> {
    await scene.pause(NAP_MS_MAX);
    const { ursula } = new Caller(scene.world, "reader", { collect: true });
    for await (const batch of ursula.follow(`${BUCKET}/*`, { from: "-1", signal }).batches()) {
      progress.got(batch.stream, batch);
      if (random.chance(NAP_CHANCE)) await scene.pause(NAP_MS_MAX);
    }
  }

  return { begin: () => Promise.resolve(scene.spawn(follow())), audit: () => progress.audit() };
}
