/**
 * A shard with a cold tier, for tests that control the store.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import type { ColdFacts } from "../../shard/mod.ts";
import type { ColdSetup, ShardSetup } from "../../shard/setup.ts";
import { ColdReader, type ColdStore } from "../../storage/cold/mod.ts";
import type { ColdPiece, Slice } from "../../stream/mod.ts";
import type { SimClock } from "../sim/clock.ts";
import type { SimDisk } from "../sim/disk.ts";
import { joined } from "./bytes.ts";
import type { GivenStore } from "./cold_store.ts";
import { appendOf, createOf, openBucketOf, textOf } from "./commands.ts";
import { COLD_FORMATION, coldSetupOf, type GivenShard, givenShard } from "./shard.ts";

/** Result of {@linkcode givenCold}. */
export interface GivenCold extends GivenShard {
  readonly store: GivenStore;
  /** The replicas by number. */
  readonly groups: readonly Group[];
  /** What the cold tier has done, for operators. */
  readonly counters: ColdFacts;
}

/** Opens a shard with the stream `demo/s<group>` in each group, or with the data on `disk`. */
export async function givenCold(
  options:
    & { readonly store: GivenStore; readonly clock?: SimClock; readonly disk?: SimDisk }
    & Partial<ColdSetup>
    & Partial<Pick<ShardSetup, "groupCount" | "hotBytesMax" | "directory" | "hasStarted">>,
): Promise<GivenCold> {
  const { store, clock, disk, groupCount = 1, hotBytesMax = 1 << 26, ...rest } = options;
  const { directory, hasStarted = false, ...cold } = rest;
  const groups: Group[] = [];
  // Decides whether replicas pin flushed data. `store` is used in any case.
  const kind = store.isShared ? "s3" : "memory";
  const shard = await givenShard({
    clock,
    disk,
    groupCount,
    hotBytesMax,
    directory,
    hasStarted,
    cold: coldSetupOf({ backend: { kind } as ColdSetup["backend"], ...cold }),
    coldStore: store,
    onGroup: (group) => void (groups[group.id] = group),
  });
  for (let group = 0; group < groupCount && disk === undefined; group++) {
    for (const command of [openBucketOf("demo"), createOf(`demo/s${group}`)]) {
      const result = await shard.clock.until(shard.shard.submit(group, command));
      assert.ok("ok" in result, JSON.stringify(result));
    }
  }
  return {
    ...shard,
    store,
    groups,
    get counters() {
      const { cold } = shard.shard.report();
      assert.ok(cold !== undefined);
      return cold;
    },
  };
}

/** Returns the replica of a shard with one group. */
export function only({ groups: [group] }: GivenCold): Group {
  assert.ok(group !== undefined);
  return group;
}

/** Appends to `demo/<name>` and returns the outcome. */
export async function append(
  given: GivenShard,
  name: string,
  text: string,
  group = 0,
): Promise<string> {
  const result = await given.clock.until(
    given.shard.submit(group, appendOf(`demo/${name}`, text)),
  );
  if ("ok" in result) return result.ok;
  return "unavailable" in result ? result.unavailable : result.refused;
}

/** Returns the text of `demo/<name>`, from memory and the store. */
export async function contentOf(group: Group, name: string, store: ColdStore): Promise<string> {
  const plan = group.state.read(`demo/${name}`, "start", 1 << 24);
  assert.ok("slices" in plan);
  const reader = new ColdReader({ store });
  const bytes = async (piece: Slice | ColdPiece): Promise<Uint8Array[]> => {
    if ("slab" in piece) return [piece.slab.bytes.slice(piece.start, piece.end)];
    const { number, term, objectBytes, at, rowBytes, rangeFrom, from, to } = piece;
    const object = { formation: COLD_FORMATION, group: group.id, number, term, bytes: objectBytes };
    const found: Uint8Array[] = [];
    for await (const part of reader.read(object, at + rowBytes + from - rangeFrom, to - from)) {
      found.push(part.slice());
    }
    return found;
  };
  const parts: Uint8Array[] = [];
  for (const piece of plan.cold?.pieces ?? plan.slices) parts.push(...await bytes(piece));
  reader.close();
  return textOf(joined(parts));
}
