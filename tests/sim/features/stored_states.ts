/** Checks what replicas have stored for folds. Responses come from a leader's memory. @module */

import { createHash } from "node:crypto";
import { pause } from "../../../io/mod.ts";
import type { GroupState } from "../../../stream/mod.ts";
import { Violation } from "../violation.ts";
import type { History } from "./history.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import { BUCKET, type Scene } from "./scene.ts";

/** Waits until all groups have the bucket's fold and no state is due, and checks the stored ones. */
export async function auditStoredStates({ world, living, trims }: Scene): Promise<void> {
  const untilMs = world.clock.monotonicMs() + ARRIVED_MS;
  for (
    let problem;
    (problem = backlogOf(world.states ?? [], trims));
    await pause(world.clock, LOOK_MS)
  ) {
    if (world.clock.monotonicMs() > untilMs) throw new Violation("features", problem);
  }
  for (const state of world.states ?? []) for (const history of living) checkStored(state, history);
}

function backlogOf(states: readonly GroupState[], trims: boolean): string | undefined {
  const settings = states.filter(({ buckets }) => buckets.get(BUCKET) !== undefined)
    .map(({ folds }) => folds.buckets.get(BUCKET)?.settings)
    .map((fold) => `${fold?.fold} ${fold?.storeEvery} ${fold?.trims}`);
  if (new Set(settings).size > 1) return "not all groups have the bucket's fold";
  // A fold with `trim` keeps events for workers, and for open dead letters.
  const [due] = states.flatMap(({ folds, cursorSets }) =>
    trims && cursorSets.size > 0 ? [] : [...folds.due]
  );
  return due && `the state of ${due.key} is never stored`;
}

function checkStored({ streams }: GroupState, history: History): void {
  const stream = streams.get(history.name);
  if (stream?.incarnation !== history.owner.incarnation || !history.isWhole) return;
  const { snapshot, folded } = stream?.rare ?? {};
  for (const stored of [folded?.stored, snapshot && { ...snapshot, position: snapshot.offset }]) {
    if (stored === undefined) continue;
    const state = history.stateAfter(history.countBefore(`${stored.position}`));
    // The bytes of a JSON state depend on the order of its keys.
    if (!(state instanceof Uint8Array)) continue;
    const digest = createHash("sha256").update(state).digest("base64");
    if (stored.digest === digest && stored.length === state.length) continue;
    throw history.violation(`the state at ${stored.position} is not that of its messages`);
  }
}
