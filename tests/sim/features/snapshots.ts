/**
 * Snapshots by hand. `progress.ts` checks that they cost workers no job.
 *
 * @module
 */

import { pause } from "../../../io/mod.ts";
import { earliestOf, pendingOf } from "../../../stream/stream.ts";
import { deletesNeeded } from "../../../stream/write/pending_snapshots.ts";
import { unless } from "./caller.ts";
import type { History } from "./history.ts";
import { POISON } from "./kinds.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import type { Scene, Trait } from "./scene.ts";

/** The owner publishes snapshots, at the end of a stream or shortly before it. */
export function snapshots(scene: Scene): Trait {
  const { random, world } = scene;

  /** Says why a replica doesn't have the stream's snapshots as it should have in the end. */
  function problemOf(history: History): string | undefined {
    for (const state of world.states ?? []) {
      const stream = state.streams.get(history.name);
      if (stream === undefined || stream.incarnation !== history.owner.incarnation) continue;
      const pending = pendingOf(stream).map(({ offset }) => offset);
      const kept = Math.max(earliestOf(stream), ...pending);
      if (!scene.hadTrim && kept < Number(history.offsetAfter(history.accepted))) {
        return `the snapshot after ${history.accepted} messages is lost`;
      }
      const due = pending.find((offset) => !deletesNeeded(state, stream, offset, state.stampMs));
      if (due !== undefined) return `the snapshot at ${due} is never promoted`;
    }
  }

  return {
    actions: {
      async publish(history) {
        const count = history.stored - random.below(4);
        // Without any good message, the state is empty, which only a repair may publish.
        const isEmpty = history.messages.slice(0, count).every((message) => message === POISON);
        if (!isEmpty) await publish(history, count);
      },
    },
    async audit() {
      const { clock } = world, untilMs = clock.monotonicMs() + ARRIVED_MS;
      for (const history of scene.living) {
        for (let problem; (problem = problemOf(history)); await pause(clock, LOOK_MS)) {
          if (clock.monotonicMs() > untilMs) throw history.violation(problem);
        }
      }
    },
  };
}

/** Publishes the state after this number of messages, unless a fold with `trim` forbids it. */
export async function publish(history: History, count: number): Promise<void> {
  if (count <= 0) return;
  const { stream, messages } = history;
  history.published = Math.max(history.published, count);
  if (messages.slice(0, count).includes(POISON)) {
    history.forced = Math.max(history.forced, count);
  }
  const state = history.stateAfter(count);
  if (state instanceof Uint8Array && state.length === 0) history.hadEmptySnapshot = true;
  const request = stream.publishSnapshot(state, history.offsetAfter(count));
  if (await unless(/fold_publishes/, request)) history.accepted = Math.max(history.accepted, count);
}
