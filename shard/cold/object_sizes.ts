/**
 * How much room objects take in the store. The replicated state can't know, because each node may
 * compress its own copy.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import {
  type ColdObjectName,
  groupPrefix,
  mayBeCompressed,
  objectKey,
  plainBytes,
  sizesOf,
} from "../../storage/cold/mod.ts";
import { GroupJob } from "./jobs.ts";
import type { ColdParts } from "./tier.ts";

/** How often groups are checked for new objects. */
const CHECK_MS = 1_000;
/** A check goes through all objects of a group, so the next one waits this long for each. */
const PAUSE_MS = { perObject: 100, max: 50_000 };
/** Delay before the store is asked again after a failure, or for objects that it didn't have. */
const AGAIN_MS = 60_000;

/** The stored sizes of one group's objects. */
interface GroupSizes {
  /**
   * Stored sizes of the objects that may be compressed. The key is the random part of an object's
   * name, which is called `term`.
   */
  known: Map<number, number>;
  /** Total stored bytes of the group's objects at the last `update()`. */
  total: number;
}

/** The stored sizes of the objects of a shard's groups. */
export class ObjectSizes {
  readonly #groups = new Map<number, GroupSizes>();

  /** Returns the stored bytes of a group's objects. The value can be a minute old. */
  totalOf(group: number): number {
    return this.#groups.get(group)?.total ?? 0;
  }

  note(object: ColdObjectName, size: number): void {
    if (mayBeCompressed(object)) this.#of(object.group).known.set(object.term, size);
  }

  /**
   * Recalculates the total size of a group's objects, and forgets the sizes of objects that are
   * gone. Returns the objects whose size is still unknown.
   */
  update({ id, state: { cold } }: Group): { number: number; term: number }[] {
    const sizes = this.#of(id);
    const known = new Map<number, number>();
    const unknown = [];
    let total = 0;
    for (const { number, term, length, references } of cold.objects.all()) {
      if (length === 0 || cold.isPinned(number)) continue;
      const size = mayBeCompressed({ term })
        ? sizes.known.get(term)
        : plainBytes({ bytes: length });
      if (size === undefined && references > 0) unknown.push({ number, term });
      if (size !== undefined && mayBeCompressed({ term })) known.set(term, size);
      total += size ?? 0;
    }
    Object.assign(sizes, { known, total });
    return unknown;
  }

  #of(group: number): GroupSizes {
    const sizes = this.#groups.get(group) ?? { known: new Map(), total: 0 };
    this.#groups.set(group, sizes);
    return sizes;
  }
}

/** The last time that a group's objects were measured. */
interface Visit {
  /** A fingerprint of the objects. */
  readonly objects: string;
  /** When to measure again if they have changed, and if they haven't. */
  readonly earliestMs: number;
  readonly dueMs: number;
}

/** Updates {@linkcode ObjectSizes}. Asks the store about objects that other nodes have written. */
export class SizeSurvey extends GroupJob {
  readonly #parts: ColdParts;
  /** For each group, its last visit. */
  readonly #visits = new Map<number, Visit>();

  constructor(parts: ColdParts) {
    super({ name: "measuring cold objects", firstMs: 0, everyMs: CHECK_MS, ...parts });
    this.#parts = parts;
  }

  protected override async visit(group: Group, signal: AbortSignal): Promise<void> {
    const { tier: { store, sizes, setup: { formation } }, clock } = this.#parts;
    const { cold } = group.state;
    const objects = `${cold.objects.added} ${cold.objects.count} ${cold.pinnedBytes}`;
    const last = this.#visits.get(group.id);
    const nowMs = clock.monotonicMs();
    if (last && nowMs < (last.objects === objects ? last.dueMs : last.earliestMs)) return;
    const scope = { formation, group: group.id };
    let unknown = sizes.update(group).map((name) => ({ ...scope, ...name }));
    if (unknown.length > 0) {
      const keys = new Set(unknown.map(objectKey));
      // Ignore errors: uploads and reads already report a failing store.
      const found = await sizesOf(store, groupPrefix(scope), keys, signal).catch(() => undefined);
      for (const name of unknown) {
        const size = found?.get(objectKey(name));
        if (size !== undefined) sizes.note(name, size);
      }
      unknown = unknown.filter((name) => !found?.has(objectKey(name)));
      sizes.update(group);
    }
    this.#visits.set(group.id, {
      objects,
      earliestMs: nowMs + Math.min(cold.objects.count * PAUSE_MS.perObject, PAUSE_MS.max),
      dueMs: unknown.length > 0 ? nowMs + AGAIN_MS : Infinity,
    });
  }
}
