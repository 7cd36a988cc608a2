/**
 * Streams that begin as forks, are replaced, or are erased.
 *
 * @module
 */

import { unless } from "./caller.ts";
import type { History } from "./history.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

/** The owner forks streams, at their end or shortly before it. */
export function forks(scene: Scene): Trait {
  async function fork(source: History): Promise<void> {
    if (!scene.hasRoom) return;
    await source.appending;
    const count = Math.max(0, source.stored - (scene.random.chance(0.3) ? 2 : 0));
    const fork = scene.draft();
    fork.add(source.messages.slice(0, count));
    fork.stored = fork.inherited = count;
    fork.isForked = source.isForked = true;
    fork.published = source.published;
    fork.forced = source.forced;
    fork.wasLimited = source.wasLimited;
    // A fork that starts before the stored state only has the messages that are left.
    fork.hasLost = !source.isWhole || (source.wasLimited && count < source.stored);
    if (scene.limits !== undefined) fork.limit();
    const options = { forkOf: source.name, forkOffset: source.offsetAfter(count) };
    const creating = scene.clerk.ursula.stream(fork.name).create(options);
    if (await unless(/offset_trimmed/, creating) === undefined) fork.isEnded = true;
    else await scene.adopt(fork);
  }
  return { actions: { fork } };
}

/** The owner lets streams begin again, as a worker does with the answer of one that has died. */
export function replacements(scene: Scene): Trait {
  async function replace(old: History): Promise<void> {
    // An empty stream would stay as it is.
    if (old.isForked || old.messages.length === 0 || scene.random.chance(0.5)) return;
    await old.appending;
    old.isEnded = true;
    const history = scene.draft(old.name);
    history.limits = old.limits;
    // A request that was late for the old stream can have left other limits.
    history.hasKnownStart = old.isSettled;
    if (!old.isSettled && old.wasLimited) history.limit();
    await scene.clerk.connect().send(`/${old.name}`, {
      method: "PUT",
      headers: {
        "content-type": "application/json",
        "stream-replace": true,
        "producer-id": "owner",
        "producer-epoch": scene.histories.length,
        "producer-seq": 0,
      },
    });
    await scene.adopt(history);
  }
  return { actions: { replace } };
}

/** The owner deletes streams, while the nodes rewrite everything that has deleted data. */
export function erasures(scene: Scene): Trait {
  async function erase(history: History): Promise<void> {
    if (scene.random.chance(0.5)) return;
    await history.appending;
    history.isEnded = true;
    const prefix = history.name.slice(`${BUCKET}/`.length);
    const bucket = scene.clerk.ursula.bucket(BUCKET);
    const deletion = await bucket.deleteStreams({ prefix, exact: true });
    const { left, erasedBy, erasedWithinMs, oldData, keptForForks, forksUnchecked } = deletion;
    if (left.length > 0) throw history.violation(`it isn't deleted: ${left[0]?.error}`);
    if ((erasedWithinMs === undefined) === (oldData === undefined)) {
      throw history.violation("it needs either a date, or the old copies that prevent one");
    }
    if ((erasedBy === undefined) === ((oldData ?? keptForForks ?? forksUnchecked) === undefined)) {
      throw history.violation("it must have a date exactly if nothing can keep its data");
    }
  }
  return { actions: { erase } };
}
