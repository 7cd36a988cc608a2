/**
 * Copies the objects of groups to where they belong after a recovery, or during a move to another
 * store.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import {
  type ColdMove,
  type ColdStore,
  collected,
  endRecovering,
  groupPrefix,
  objectKey,
  olderFormations,
  olderFormationsOf,
  readLayout,
  storedParts,
} from "../../storage/cold/mod.ts";
import type { Peers } from "../rpc/peers.ts";
import type { MoveProgress } from "./facts.ts";
import { GroupJob } from "./jobs.ts";
import { leadsNow, paced, proposed } from "./new_object.ts";
import { withRepair } from "./object_bytes.ts";
import type { ColdParts } from "./tier.ts";

/** Delay of the first round, so that it doesn't compete with startup. */
const FIRST_MS = 5_000;
/** Delay before a failed copy is retried. */
const EVERY_MS = 60_000;
/** How often to read the progress of a move of all objects to another store. */
const MOVE_MS = 2_000;

/**
 * Copies the objects of a recovered cluster into its own folder. Until then, they are read from the
 * folder of the cluster that it was recovered from; see `storage/cold/recovered.ts`.
 */
export class RecoveredObjects extends GroupJob {
  readonly #parts: ColdParts;
  /** Groups that have no objects left to copy from an older cluster. */
  readonly #done = new Set<number>();
  #needed: readonly string[] | undefined;

  constructor(parts: ColdParts) {
    super({ name: "copying recovered objects", firstMs: FIRST_MS, everyMs: EVERY_MS, ...parts });
    this.#parts = parts;
  }

  /** Older clusters whose objects some group still needs. */
  get neededFormations(): readonly string[] {
    return this.#needed ?? [];
  }

  protected override async visitAll(signal: AbortSignal): Promise<void> {
    const { store, setup: { formation } } = this.#parts.tier;
    // If no group needs an older cluster's objects any more, none ever will, so skip the check.
    if (this.#needed?.length === 0) return;
    this.#needed = await olderFormations(store, formation, signal);
    if (this.#needed.length === 0) return;
    await super.visitAll(signal);
    this.#needed = await olderFormations(store, formation, signal);
  }

  protected override async visit(group: Group, signal: AbortSignal): Promise<void> {
    const { tier: { store, setup: { formation } }, log } = this.#parts;
    if (this.#done.has(group.id) || !leadsNow(group)) return;
    const scope = { formation, group: group.id };
    if ((await olderFormationsOf(store, scope, signal)).length > 0) {
      // `store` is both source and target. A read falls back to the older cluster's folder and
      // converts the object, and a write goes to this cluster's folder.
      await copyMissing(this.#parts, group, store, store, signal);
      await endRecovering(store, scope, signal);
      log(`group ${group.id} has its own copies of all recovered objects`);
    }
    this.#done.add(group.id);
  }
}

/**
 * During a move to another store, copies the objects that existed before the move began; see
 * `storage/cold/move.ts`.
 */
export class MovedObjects extends GroupJob {
  readonly #parts: ColdParts;
  readonly #move: ColdMove;
  readonly #cluster: { readonly peers: Peers; readonly nodes: () => readonly number[] };
  #done: Set<number> = new Set();
  #waitsFor: readonly number[] = [];
  #isInUse = false;

  constructor(
    parts: ColdParts,
    move: ColdMove,
    cluster: { readonly peers: Peers; readonly nodes: () => readonly number[] },
  ) {
    const name = `copying objects to ${move.target.name}`;
    super({ name, firstMs: MOVE_MS, everyMs: MOVE_MS, ...parts });
    this.#parts = parts;
    this.#move = move;
    this.#cluster = cluster;
  }

  get progress(): MoveProgress {
    const { groupCount = 0 } = this.#parts.tier.setup.move ?? {};
    const groupsLeft = this.#isInUse ? 0 : groupCount - this.#done.size;
    const waitsFor = groupsLeft === 0 ? [] : this.#waitsFor;
    return { to: this.#move.target.name, groupsLeft, waitsFor };
  }

  protected override async visitAll(signal: AbortSignal): Promise<void> {
    this.#isInUse ||= await this.#move.isInUse(signal);
    if (this.#isInUse) return;
    this.#done = await this.#move.groupsDone(signal);
    this.#waitsFor = this.#absent();
    if (this.#waitsFor.length === 0) return await super.visitAll(signal);
    // A node that is connected but isn't configured with the target store uploads only to the old
    // store. Groups that were done may then miss objects again, so reset the progress.
    const isLeftOut = this.#waitsFor.some((node) => this.#cluster.peers.peer(node) !== undefined);
    if (isLeftOut && !await this.#move.isInUse(signal)) {
      await this.#move.forget(this.#done, signal);
      this.#done.clear();
    }
  }

  protected override async visit(group: Group, signal: AbortSignal): Promise<void> {
    if (this.#done.has(group.id) || !leadsNow(group)) return;
    // Commit a command that changes nothing. Once it is applied, the state includes the objects of
    // all earlier commands.
    const result = await proposed(group, { type: "condemn", below: 0, numbers: [] }, signal);
    if (!("ok" in result)) return;
    await copyMissing(this.#parts, group, this.#move.target, this.#move, signal);
    if (this.#absent().length > 0) return;
    await this.#move.finish(group.id, signal);
    this.#done.add(group.id);
  }

  /** Nodes that aren't known to upload their new objects to the store that is being moved to. */
  #absent(): number[] {
    const { peers, nodes } = this.#cluster;
    const id = this.#parts.tier.setup.move?.id;
    return nodes().filter((node) => peers.peer(node)?.coldStore !== id);
  }
}

/**
 * Copies the objects that a group needs, and that `present` doesn't list. Checks each of them.
 *
 * @throws the first error, after it has tried all objects
 */
async function copyMissing(
  { tier, clock, repair }: ColdParts,
  group: Group,
  present: Pick<ColdStore, "list">,
  to: Pick<ColdStore, "put">,
  signal: AbortSignal,
): Promise<void> {
  const { store, setup: { formation } } = tier;
  const needed = [...group.state.cold.objects.all()].map((object) => ({ ...object }));
  const prefix = groupPrefix({ formation, group: group.id });
  // An object that an incomplete listing lacks is only copied again.
  const { keys } = await collected(present.list(prefix, signal));
  let failure: unknown;
  for (const { number, term, length } of needed) {
    const object = tier.object(group.id, { number, term, length });
    const key = objectKey(object);
    // The object may have lost its last reference in the meantime.
    const isNeeded = length > 0 && group.state.cold.objects.get(number)?.references;
    if (keys.has(key) || !isNeeded) continue;
    const copy = async () => {
      const layout = await readLayout(store, object, signal);
      const parts = paced(storedParts(store, layout, signal), clock, true, signal);
      await to.put(key, layout.size, parts, signal);
    };
    try {
      await withRepair(repair, object, copy, signal);
    } catch (reason) {
      signal.throwIfAborted();
      failure ??= reason;
    }
  }
  if (failure !== undefined) throw failure;
}
