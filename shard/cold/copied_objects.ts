import type { Group } from "../../group/mod.ts";
import {
  checkedParts,
  endRecovering,
  groupPrefix,
  objectKey,
  objectNameOf,
  olderFormations,
  olderFormationsOf,
  storedBytes,
  storedParts,
} from "../../storage/cold/mod.ts";
import { GroupJob } from "./jobs.ts";
import { leadsNow, paced } from "./new_object.ts";
import type { ColdParts } from "./tier.ts";

/** A node that starts has more urgent things to do. */
const FIRST_MS = 5_000;
/** Pause until a copy that failed is repeated. */
const EVERY_MS = 60_000;

/**
 * Copies the objects of a recovered cluster into its own folder. Until then, they are read from the
 * folder of the cluster that it was recovered from; see `storage/cold/recovered.ts`.
 */
export class RecoveredObjects extends GroupJob {
  readonly #parts: ColdParts;
  /** Groups that have all their objects. */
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
    // Once all groups have their objects, this stays so.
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
      await this.#copy(group, signal);
      await endRecovering(store, scope, signal);
      log(`group ${group.id} has its own copies of all recovered objects`);
    }
    this.#done.add(group.id);
  }

  async #copy(group: Group, signal: AbortSignal): Promise<void> {
    const { tier, clock } = this.#parts;
    const { store, setup: { formation } } = tier;
    const present = new Set<string>();
    for await (const key of store.list(groupPrefix({ formation, group: group.id }), signal)) {
      if (objectNameOf(key) !== undefined) present.add(key);
    }
    const needed = [...group.state.cold.objects.all()].map((object) => ({ ...object }));
    let failure: unknown;
    for (const { number, term, length } of needed) {
      const object = tier.object(group.id, { number, term, length });
      const key = objectKey(object);
      // It may have lost its last reference in the meantime.
      if (present.has(key) || !group.state.cold.objects.get(number)?.references) continue;
      // The store converts the older object, and this checks it.
      const parts = checkedParts(store.name, object, storedParts(store, object, signal));
      try {
        await store.put(key, storedBytes(object), paced(parts, clock, true, signal), signal);
      } catch (reason) {
        signal.throwIfAborted();
        failure ??= reason;
      }
    }
    if (failure !== undefined) throw failure;
  }
}
