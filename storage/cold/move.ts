/**
 * Moves the objects of a cluster to another store.
 *
 * 1. Each node restarts with the target. From then on, it uploads each new object to both stores
 *    before anything refers to it, and deletes none.
 * 2. When all nodes do so, the leader of each group copies the older objects.
 * 3. Each node restarts with only the target. The first one marks it as the cluster's store, which
 *    it refuses to do before all groups are done. Until the others follow, they read from the target
 *    what their old store doesn't have.
 *
 * | key in the target | |
 * | --- | --- |
 * | `FORMATION/move/begun.json` | without the cluster's mark, this store may be incomplete |
 * | `FORMATION/move/GROUP.json` | it has all objects of the group, and gets all new ones |
 *
 * @module
 */

import { formationPrefix } from "./keys.ts";
import { completeListing } from "./listing.ts";
import { markKey } from "./marker.ts";
import { type ByteParts, ColdError, type ColdStore, ColdStoreWrapper } from "./store.ts";

const CONTENT = new TextEncoder().encode('{"format":1}\n');
const GROUP_FILE = /\/(\d+)\.json$/;

/**
 * The store that a cluster's objects are being moved to (the target), and the progress recorded in
 * it. All methods can throw ColdError.
 */
export class ColdMove {
  readonly target: ColdStore;
  readonly #formation: string;
  #hasBegun = false;

  constructor(target: ColdStore, formation: string) {
    this.target = target;
    this.#formation = formation;
  }

  /** Begins a move. Discards the progress of any earlier attempt. */
  async begin(signal: AbortSignal): Promise<void> {
    if (await this.isInUse(signal)) {
      const detail = "this cluster has used this place before; move to another bucket or root";
      throw new ColdError("foreign", this.target.name, undefined, detail);
    }
    await this.#note("begun", signal);
    await this.forget(await this.groupsDone(signal), signal);
  }

  /** Whether the store has been the target of a move. */
  async hasBegun(signal: AbortSignal): Promise<boolean> {
    return await this.target.stat(this.#key("begun"), signal) !== undefined;
  }

  /** Whether a node has switched to the target. */
  async isInUse(signal: AbortSignal): Promise<boolean> {
    return await this.target.stat(markKey(this.#formation), signal) !== undefined;
  }

  /** The groups that have all their objects in the target. */
  async groupsDone(signal: AbortSignal): Promise<Set<number>> {
    const groups = new Set<number>();
    const prefix = `${formationPrefix(this.#formation)}move/`;
    // `begun.json` sorts last. A group that isn't listed couldn't be forgotten, and would stay done.
    const known = [this.#key("begun")];
    for (const key of await completeListing(this.target, prefix, { known, signal })) {
      const [, group] = GROUP_FILE.exec(key) ?? [];
      if (group !== undefined) groups.add(Number(group));
    }
    return groups;
  }

  /** Notes that a group has all its objects in the target. */
  async finish(group: number, signal: AbortSignal): Promise<void> {
    await this.put(this.#key(group), CONTENT.length, [CONTENT], signal);
  }

  /** Notes that these groups may have objects that are not in the target. */
  async forget(groups: Iterable<number>, signal: AbortSignal): Promise<void> {
    for (const group of groups) {
      // mark: a move of cold storage forgets that a group was complete
      await this.target.delete(this.#key(group), signal);
    }
  }

  /** Stores an object in the target. */
  async put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    // Write `begun.json` first, or an incomplete target could be mistaken for the cluster's store.
    if (!this.#hasBegun) await this.#note("begun", signal);
    this.#hasBegun = true;
    await this.target.put(key, size, parts, signal);
  }

  #note(name: string, signal: AbortSignal | undefined): Promise<void> {
    return this.target.put(this.#key(name), CONTENT.length, [CONTENT], signal);
  }

  #key(name: string | number): string {
    return `${formationPrefix(this.#formation)}move/${name}.json`;
  }
}

/**
 * Wraps the old store while its objects are moved to a new one. If an object is missing, reads it
 * from the new store.
 */
export class MovingStore extends ColdStoreWrapper {
  readonly #target: ColdStore;

  constructor(old: ColdStore, target: ColdStore) {
    super(old);
    this.#target = target;
  }

  override async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    try {
      return await super.get(key, start, length, signal);
    } catch (reason) {
      const isMissing = reason instanceof ColdError && reason.kind === "not_found";
      if (!isMissing || await this.#target.stat(key, signal) === undefined) throw reason;
      return await this.#target.get(key, start, length, signal);
    }
  }

  override close(): void {
    super.close();
    this.#target.close();
  }
}
