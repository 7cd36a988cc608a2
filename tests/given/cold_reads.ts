/**
 * A cold tier whose tests decide when to flush.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { CommandResult, Group } from "../../group/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import type { ColdSetup } from "../../shard/setup.ts";
import { type ByteParts, type ColdStore, objectKey, putObject } from "../../storage/cold/mod.ts";
import { copySlices, type FlushOptions, type FlushPlan } from "../../stream/mod.ts";
import type { SimClock } from "../sim/clock.ts";
import { COLD_FORMATION, coldSetupOf } from "./shard.ts";

/** A store in memory for one node, without automatic flushes. */
export const OWN_STORE: ColdSetup = coldSetupOf({
  flushMinHotBytes: Number.MAX_SAFE_INTEGER,
  hotBytesPerGroupMax: Number.MAX_SAFE_INTEGER,
  cacheBytesMax: 8 << 20,
});

/** The same as a shared store: flushed data is removed from memory immediately. */
export const SHARED_STORE: ColdSetup = {
  ...OWN_STORE,
  backend: { kind: "s3", bucket: "b", region: "r" },
};

/** Parameters of {@linkcode flush}. */
export interface Flushed {
  readonly clock: SimClock;
  readonly access: Pick<GroupAccess, "submit">;
  readonly store: ColdStore;
  readonly group: Group;
}

/**
 * Moves hot data of a group to an object, like the leader of a group with one replica.
 *
 * @param pins keeps the data in memory, like a node with its own store until its copy is durable
 * @returns the key of the object, or undefined if there was nothing to flush
 */
export async function flush(
  { clock, access, store, group }: Flushed,
  { pins = false, ...options }: Partial<FlushOptions> & { readonly pins?: boolean } = {},
): Promise<string | undefined> {
  const plan: FlushPlan = group.state.cold.planFlush({ maxBytes: 64 << 20, ...options });
  if (plan.ranges.length === 0) return undefined;
  const { term } = group.status();
  const { length, ranges } = plan;
  const object = { number: group.state.cold.nextNumber, term, length };
  const name = { formation: COLD_FORMATION, group: group.id, number: object.number, term };
  const payload: ByteParts = [copySlices(plan.slices)];
  if (!pins) await putObject(store, { ...name, bytes: length }, payload);
  const result = await clock.until(access.submit(group.id, { type: "flush", object, ranges }));
  assert.ok("ok" in result && result.ok === "stored", JSON.stringify(result));
  if (!pins) group.state.cold.unpin(object.number);
  return objectKey(name);
}

/** Returns the outcome of a command as text. */
export function outcomeOf(result: CommandResult): string {
  return "ok" in result ? result.ok : "refused" in result ? result.refused : result.unavailable;
}
