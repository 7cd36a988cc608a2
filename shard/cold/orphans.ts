/**
 * Deletes objects that are in the store but that no state knows: they were uploaded before a crash,
 * uploaded again after their deletion, or came back after a power failure.
 *
 * It lists only keys with a group's own prefix, and looks only at those that name an object.
 *
 * | the number in the key | what happens |
 * | --- | --- |
 * | belongs to an object with this term | it stays, needed or not: the sweeper decides about it |
 * | belongs to an object with another term | it is deleted: a number names one object for ever |
 * | is condemned | it is deleted: nothing can refer to it any more |
 * | is unknown | it may still be in flight; if it stays unknown for long, its number is condemned |
 *
 * The first three cases are permanent, so even a replica with a stale state can act on them. But an
 * object that a stale state doesn't know may have a reference by now. So only the leader condemns
 * numbers, using a state that is newer than the listing, and objects with a reference by then are
 * kept. Followers ignore unknown objects, because the watermark eventually passes them.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import {
  type ColdObjectName,
  groupPrefix,
  incompleteListing,
  objectKey,
  objectNameOf,
  unlessAborted,
} from "../../storage/cold/mod.ts";
import type { ObjectView } from "../../stream/mod.ts";
import { TimeSlices } from "../time_slices.ts";
import { GroupJob } from "./jobs.ts";
import { leadsNow, proposed } from "./new_object.ts";
import { deleteObjects, UNDER_WAY_MS } from "./sweeper.ts";
import type { ColdParts } from "./tier.ts";

/** Delay of the first listing, so that it doesn't compete with startup. */
const FIRST_LIST_MS = 20_000;
/** How often all keys are listed. */
const LIST_MS = 10 * 60_000;
/** Keys to check at the same time. */
const KEYS_AT_ONCE = 1_000;
/** Maximum unknown keys to track per group. Further ones are handled in later rounds. */
const UNKNOWN_MAX = 10_000;

/** When to list. Tests use shorter times. */
export interface OrphansTiming {
  readonly firstMs?: number;
  readonly everyMs?: number;
  readonly underWayMs?: number;
}

/** Periodically lists the store, and deletes the objects that aren't in any group's state. */
export class Orphans extends GroupJob {
  readonly #parts: ColdParts;
  readonly #underWayMs: number;
  /**
   * When each object that is in the store but not in its group's state was first seen, by group and
   * object number.
   */
  readonly #unknown = new Map<number, Map<number, number>>();
  #warnedOfForeign = false;

  /** Lists the keys of all groups of the shard. */
  constructor(parts: ColdParts, timing: OrphansTiming = {}) {
    const { firstMs = FIRST_LIST_MS, everyMs = LIST_MS, underWayMs = UNDER_WAY_MS } = timing;
    super({ name: "listing cold objects", firstMs, everyMs, ...parts });
    this.#parts = parts;
    this.#underWayMs = underWayMs;
  }

  protected override async visitAll(signal: AbortSignal): Promise<void> {
    await this.#parts.tier.users?.refresh(signal);
    await super.visitAll(signal);
  }

  protected override async visit(group: Group, signal: AbortSignal): Promise<void> {
    const { store, setup } = this.#parts.tier;
    const isOthers = store.isShared ? !leadsNow(group) : group.core.dropped;
    if (isOthers) return void this.#unknown.delete(group.id);
    const slices = new TimeSlices(this.#parts.clock);
    const unknown: ColdObjectName[] = [];
    let names: ColdObjectName[] = [];
    const prefix = groupPrefix({ formation: setup.formation, group: group.id });
    let unlisted = store.isShared ? await this.#lastKey(group, signal) : undefined;
    for await (const key of store.list(prefix, signal)) {
      if (key === unlisted) unlisted = undefined;
      const name = this.#nameOf(key, group);
      if (name !== undefined) names.push(name);
      if (slices.isOver) await slices.yieldToEventLoop();
      if (names.length < KEYS_AT_ONCE) continue;
      await this.#deleteOrphans(group, names, unknown, signal);
      names = [];
    }
    // No deletion here relies on the listing being complete. But orphans that it lacks stay for
    // ever, perhaps with data that has to be erased, so the operator must know.
    if (unlisted !== undefined && await this.#exists(unlisted, signal)) {
      throw incompleteListing(store.name, prefix, `it lacks ${unlisted}`);
    }
    await this.#deleteOrphans(group, names, unknown, signal);
    await this.#condemn(group, this.#remember(group, unknown), signal);
  }

  /** Returns the last key among a group's referenced objects, if it is in the store now. */
  async #lastKey(group: Group, signal: AbortSignal): Promise<string | undefined> {
    let last: ObjectView | undefined;
    for (const object of group.state.cold.objects.all()) {
      if (object.references > 0 && object.number > (last?.number ?? 0)) last = object;
    }
    const key = last && objectKey(this.#parts.tier.object(group.id, last));
    return key !== undefined && await this.#exists(key, signal) ? key : undefined;
  }

  /** Whether the cluster's own folder has an object. A recovered one may still be in an older one. */
  async #exists(key: string, signal: AbortSignal): Promise<boolean> {
    return await this.#parts.tier.probed.stat(key, signal) !== undefined;
  }

  /** Parses a store key into an object name. Undefined if it isn't an object of this group. */
  #nameOf(key: string, group: Group): ColdObjectName | undefined {
    const name = objectNameOf(key);
    const { store, setup } = this.#parts.tier;
    if (name?.formation === setup.formation && name.group === group.id) return name;
    if (!this.#warnedOfForeign) {
      this.#warnedOfForeign = true;
      this.#parts.log(
        `${store.name}: ${key} is not an object of this cluster; the node ignores such keys`,
      );
    }
    return undefined;
  }

  /**
   * Deletes the objects that nothing can refer to any more. Other objects that aren't in the
   * group's state are added to `unknown`.
   */
  async #deleteOrphans(
    group: Group,
    names: readonly ColdObjectName[],
    unknown: ColdObjectName[],
    signal: AbortSignal,
  ): Promise<void> {
    // On a leader, confirm leadership first. This ensures that the state is at least as new as the
    // listing of the store.
    const leading = group.leads ? group.lead() : undefined;
    const failure = leading instanceof Promise ? await unlessAborted(leading, signal) : leading;
    const { tier, counters } = this.#parts;
    if (failure !== undefined && tier.store.isShared) return;
    const { objects } = group.state.cold;
    const orphans: ColdObjectName[] = [];
    for (const name of names) {
      const object = objects.get(name.number);
      if (object === undefined && !objects.isCondemned(name.number)) {
        if (unknown.length < UNKNOWN_MAX) unknown.push(name);
      } else if (object?.term !== name.term) {
        orphans.push(name);
      }
    }
    if (orphans.length === 0) return;
    // A clone of this cluster may have written these objects and still need them. It registers
    // before its first write, so reload the list of the store's users before deleting anything.
    await tier.users?.refresh(signal, true);
    await deleteObjects(tier, counters, orphans, signal);
  }

  /** Tracks unknown keys, and returns those that are too old to belong to an upload in flight. */
  #remember(group: Group, unknown: readonly ColdObjectName[]): ColdObjectName[] {
    const nowMs = this.#parts.clock.monotonicMs();
    const before = this.#unknown.get(group.id);
    const since = new Map(
      unknown.map(({ number }) => [number, before?.get(number) ?? nowMs]),
    );
    this.#unknown.set(group.id, since);
    return unknown.filter(({ number }) => nowMs - (since.get(number) ?? nowMs) >= this.#underWayMs);
  }

  /**
   * Has the group bar ("condemn") these objects' numbers, so that no new command can refer to them.
   * Then deletes the objects that have no references.
   */
  async #condemn(
    group: Group,
    lost: readonly ColdObjectName[],
    signal: AbortSignal,
  ): Promise<void> {
    if (lost.length === 0 || !leadsNow(group)) return;
    const numbers = [...new Set(lost.map(({ number }) => number))];
    const result = await proposed(group, { type: "condemn", below: 0, numbers }, signal);
    if ("ok" in result) await this.#deleteOrphans(group, lost, [], signal);
  }
}
