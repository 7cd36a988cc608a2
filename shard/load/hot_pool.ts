/**
 * The limit for a node's hot data, if the limits of its owners add up to more. Each owner then gets
 * what the others leave, so that one busy stream or one large snapshot has room.
 *
 * @module
 */

/** A structured clone of this shares its counts. */
export interface HotPoolSetup {
  readonly bytesMax: number;
  /** For each owner, in KiB: its hot data, and the two parts of its furthest snapshot. */
  readonly counts: Int32Array;
}

/** A StreamSnapshot that is arriving: its bytes in memory, and those that are still to come. */
export interface ArrivingSnapshot {
  readonly staged: number;
  readonly rest: number;
}

const [HOT, STAGED, REST, FIELDS] = [0, 1, 2, 3];
const KIB = 1024;

/** Creates a {@linkcode HotPoolSetup}. */
export function sharedHotPool(bytesMax: number, owners: number): HotPoolSetup {
  const memory = new SharedArrayBuffer(owners * FIELDS * Int32Array.BYTES_PER_ELEMENT);
  return { bytesMax, counts: new Int32Array(memory) };
}

/** One owner's view of the pool. */
export class HotPool {
  /** An owner's part if all of them are equally busy. */
  readonly evenBytes: number;
  readonly #setup: HotPoolSetup;
  readonly #index: number;
  readonly #others: readonly number[];

  /** @param index of the shard, which must be an owner */
  constructor(setup: HotPoolSetup, index: number) {
    const owners = setup.counts.length / FIELDS;
    this.evenBytes = setup.bytesMax / owners;
    this.#setup = setup;
    this.#index = index;
    this.#others = [...Array(owners).keys()].filter((owner) => owner !== index);
  }

  /** Tells the others this owner's hot data, and its arriving snapshot with the most bytes. */
  publish(hotBytes: number, furthest: ArrivingSnapshot | undefined): void {
    this.#store(HOT, hotBytes);
    this.#store(STAGED, furthest?.staged ?? 0);
    this.#store(REST, furthest?.rest ?? 0);
  }

  /** Returns what the other owners leave of the limit. @param part scales the limit */
  leftBytes(part: number): number {
    let bytes = this.#setup.bytesMax * part;
    for (const owner of this.#others) bytes -= this.#load(owner, HOT);
    return Math.max(0, bytes);
  }

  /**
   * Returns the bytes that other owners still need for snapshots that are ahead of one with
   * `stagedBytes`. Those go first, or snapshots of several owners could block each other.
   */
  promisedBytes(stagedBytes: number): number {
    const own = Math.ceil(stagedBytes / KIB) * KIB;
    const isAhead = (owner: number) => (this.#load(owner, STAGED) - own || this.#index - owner) > 0;
    return this.#others.filter(isAhead).reduce((sum, owner) => sum + this.#load(owner, REST), 0);
  }

  #store(field: number, bytes: number): void {
    Atomics.store(this.#setup.counts, this.#index * FIELDS + field, Math.ceil(bytes / KIB));
  }

  #load(owner: number, field: number): number {
    return KIB * Atomics.load(this.#setup.counts, owner * FIELDS + field);
  }
}
