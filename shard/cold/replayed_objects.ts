/**
 * Limits the data that is pinned while a journal is replayed, if the node has its own store.
 *
 * A replay pins every object again that was created since the last RaftSnapshot. Almost all of them
 * are in the store, or were deleted later in the log, which only the end of the log can tell. So:
 *
 * 1. The replay unpins each object soon after the entry that has pinned it.
 * 2. At the end, the objects that are still needed are read from the store and verified.
 * 3. If one is missing or damaged and no longer pinned, the states are discarded and the journal is
 *    replayed again. This time, that object is written before it is unpinned.
 *
 * The newest objects stay pinned until step 2, because a crash usually comes before they are written.
 * That needs no second replay: `PinnedWriter` writes them after the start, like any object that a
 * failing store doesn't take in step 3.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import {
  checkObject,
  ColdError,
  type ColdObject,
  groupPrefix,
  objectKey,
  unlessAborted,
  within,
} from "../../storage/cold/mod.ts";
import type { Command, GroupState, ObjectName } from "../../stream/mod.ts";
import { upload } from "./new_object.ts";
import { isDamage } from "./object_bytes.ts";
import { isDue } from "./pinned_writer.ts";
import type { ColdTier } from "./tier.ts";

/** Timeout for reading or writing an object: a fixed time, and more for each MiB. */
const REQUEST_MS_MAX = 30_000;
const MIB_MS_MAX = 1_000;

/**
 * Thrown if objects that are still needed are missing or damaged in the store, and their bytes are
 * no longer in memory. The journal must then be replayed again to restore them.
 */
export class ObjectsLacking extends Error {
  readonly keys: readonly string[];

  constructor(keys: readonly string[]) {
    super(
      `${keys.length} objects weren't written before the node stopped, or are damaged, such as ${
        keys[0]
      }`,
    );
    this.keys = keys;
  }
}

/** An object whose bytes the replay keeps in memory ("pins"). */
interface Pin {
  readonly state: GroupState;
  readonly number: number;
  /** How many bytes had been replayed when the replay began to keep this object in memory. */
  readonly atBytes: number;
}

/** Options of {@linkcode ReplayedObjects}. */
export interface ReplayedObjectsOptions {
  /** The cold tier, whose store must be the node's own. */
  readonly tier: ColdTier;
  readonly clock: Clock;
  /** An object's bytes stay in memory until this many more bytes have been replayed. */
  readonly pinnedBytesMax: number;
  /** Keys of the objects that an earlier replay of the journal has found missing or damaged. */
  readonly lacking: ReadonlySet<string>;
}

/** The objects of one replay of a journal. See the top of this file. */
export class ReplayedObjects {
  readonly #options: ReplayedObjectsOptions;
  /** The objects whose bytes are still in memory, oldest first. */
  readonly #pins = new Set<Pin>();
  /** By group state: the numbers of all objects whose bytes the replay has ever kept in memory. */
  readonly #numbers = new Map<GroupState, number[]>();
  /** Replayed bytes: of commands, and of the messages in RaftSnapshots. */
  #bytes = 0;
  /** Once `#bytes` exceeds this, the bytes of the oldest object in `#pins` are released. */
  #dueBytes = Infinity;
  /** Set once the store has failed. It is then skipped, so that it can't delay startup. */
  #hasFailed = false;

  constructor(options: ReplayedObjectsOptions) {
    this.#options = options;
  }

  /** Call this after a state was loaded from a RaftSnapshot, and wait for the promise, if any. */
  loaded(state: GroupState): Promise<void> | undefined {
    for (const number of state.cold.pinnedObjects()) this.#add(state, number);
    return this.#advance(state.hotFootprint);
  }

  /** Call this after a command of this size was applied, and wait for the promise, if any. */
  applied(state: GroupState, command: Command, bytes: number): Promise<void> | undefined {
    if (command.type === "flush" || command.type === "stage") {
      this.#add(state, command.object.number);
    }
    return this.#advance(bytes);
  }

  /**
   * Call this after the replay. Unpins the remaining objects that the store has intact.
   *
   * @throws ObjectsLacking
   */
  async verify(): Promise<void> {
    const { tier, lacking } = this.#options, found: string[] = [];
    for (const [state, numbers] of this.#numbers) {
      const prefix = groupPrefix({ formation: tier.setup.formation, group: state.group });
      // Sync the group's folder first: a process that was killed may have stored an object there
      // without doing so.
      const isDurable = await this.#ask(0, async () => await tier.store.makeDurable?.(prefix));
      for (const number of numbers) {
        if (!isDue(state, number)) continue;
        const object = this.#objectOf(state, number), key = objectKey(object);
        if (lacking.has(key)) continue;
        if (isDurable && await this.#isIntact(object)) state.cold.unpin(number);
        else if (!state.cold.isPinned(number)) found.push(key);
      }
    }
    if (found.length > 0) throw new ObjectsLacking(found);
  }

  #add(state: GroupState, number: number): void {
    const object = state.cold.objects.get(number);
    if (object === undefined || !state.cold.isPinned(number)) return;
    if ((object.staged ?? object.length) < object.length) return;
    const numbers = this.#numbers.get(state) ?? [];
    this.#numbers.set(state, numbers);
    numbers.push(number);
    this.#pins.add({ state, number, atBytes: this.#bytes });
    this.#dueBytes = Math.min(this.#dueBytes, this.#bytes + this.#options.pinnedBytesMax);
  }

  #advance(bytes: number): Promise<void> | undefined {
    this.#bytes += bytes;
    return this.#bytes > this.#dueBytes ? this.#unpinOldest() : undefined;
  }

  async #unpinOldest(): Promise<void> {
    for (const pin of this.#pins) {
      this.#dueBytes = pin.atBytes + this.#options.pinnedBytesMax;
      if (this.#bytes <= this.#dueBytes) return;
      this.#pins.delete(pin);
      await this.#unpin(pin);
    }
    this.#dueBytes = Infinity;
  }

  async #unpin({ state, number }: Pin): Promise<void> {
    if (!state.cold.isPinned(number)) return;
    const object = this.#objectOf(state, number);
    if (this.#options.lacking.has(objectKey(object))) {
      // mark: a replay writes an object that is missing or damaged
      const bytes = state.cold.pinnedRanges(number);
      const write = (signal: AbortSignal): Promise<void> =>
        upload(this.#options, object, bytes, { isUrgent: true, signal });
      if (!await this.#ask(object.bytes, write)) return;
    }
    state.cold.unpin(number);
  }

  async #isIntact(object: ColdObject): Promise<boolean> {
    const { store } = this.#options.tier;
    let exists = false;
    const isRead = await this.#ask(object.bytes, async (signal) => {
      // Call `stat()` first. During a move to another store, a read alone would also succeed if
      // only the target store had the object.
      exists = await store.stat(objectKey(object), signal) !== undefined;
      if (exists) await checkObject(store, object, signal);
    });
    return exists && isRead;
  }

  /** Makes a request for this many bytes to the store. Returns whether it has succeeded. */
  async #ask(bytes: number, request: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    if (this.#hasFailed) return false;
    const { tier, clock } = this.#options, msMax = REQUEST_MS_MAX + MIB_MS_MAX * (bytes >>> 20);
    try {
      await within(tier.store, clock, msMax, (signal) => unlessAborted(request(signal), signal));
      return true;
    } catch (reason) {
      if (!(reason instanceof ColdError)) throw reason;
      this.#hasFailed = !isDamage(reason);
      return false;
    }
  }

  #objectOf({ group, cold }: GroupState, number: number): ColdObject {
    return this.#options.tier.object(group, cold.objects.get(number) as ObjectName); // pinned or due
  }
}
