/**
 * Earlier formations of a group whose cluster was recovered from a backup.
 *
 * @module
 */

import { type Gaps, gapsFrom, RECOVERIES_MAX } from "../gaps.ts";

/** A recovery of the cluster from a backup. Each recovery starts a new formation. */
export interface Recovery {
  /** The previous formation. */
  readonly formation: string;
  /** Index of the previous formation's last entry. */
  readonly index: number;
  /** Increases with each recovery, see `stream/gaps.ts`. */
  readonly number: number;
}

/** What is known about other clusters that were recovered from the same data. */
export interface OtherRecoveries {
  /**
   * The recovery number that each of these clusters has used, by the cluster's formation. A number
   * is undefined if an older release didn't record it.
   */
  readonly numbers: ReadonlyMap<string, number | undefined>;
  /**
   * A random number in [0, 1), the same for all groups. It makes a collision with the number of an
   * unknown recovery unlikely.
   */
  readonly chance: number;
}

/**
 * A recovery skips a random count of recovery numbers, see `begin()`. The highest numbers are never
 * skipped, so that at least this many more recoveries stay possible.
 */
const RESERVED_NUMBERS = 512;
/** A recovery skips at most this fraction of the recovery numbers that are still available. */
const SKIPPED_PART = 1 / 4;

/** The list of a group's recoveries from backups. It only grows during an import. */
export class Recoveries {
  private readonly group: number;
  private readonly formation: string;
  /** All recoveries, oldest first. */
  readonly all: Recovery[] = [];
  /** The initial value of `Stream.gaps` for new streams, see `stream/gaps.ts`. */
  gaps: Gaps;
  /**
   * For each formation, the prefix of the incarnations of the streams that were created in it. The
   * current formation is last.
   */
  readonly #prefixes: string[];

  constructor(group: number, formation: string) {
    this.group = group;
    this.formation = formation;
    this.#prefixes = [this.#prefixIn(formation)];
  }

  /** Number of the last recovery, or 0. */
  get number(): number {
    return this.all.at(-1)?.number ?? 0;
  }

  /**
   * Adds a new recovery. Two recoveries of one backup must not have the same number, or they would use
   * the same offsets. So it is higher than the known ones, by a random step.
   */
  begin(formation: string, index: number, { numbers, chance }: OtherRecoveries): void {
    const own = new Set([formation, ...this.all.map((recovery) => recovery.formation)]);
    const others = [...numbers].filter(([other]) => !own.has(other)).map(([, number]) => number);
    const taken = Math.max(this.number, ...others.filter((number) => number !== undefined)) +
      others.filter((number) => number === undefined).length;
    const free = Math.max(0, RECOVERIES_MAX - RESERVED_NUMBERS - taken);
    const number = taken + 1 + Math.floor(chance * SKIPPED_PART * free);
    this.add({ formation, index, number });
  }

  /** Adds a recovery. @throws Error if it isn't valid */
  add(recovery: Recovery): void {
    if (recovery.formation === this.formation) {
      throw new Error("a recovered group needs a new formation");
    }
    if (!(recovery.number > this.number && recovery.number <= RECOVERIES_MAX)) {
      throw new Error("this data was recovered too often; restore it into a new cluster instead");
    }
    this.#prefixes.splice(-1, 0, this.#prefixIn(recovery.formation));
    this.all.push(recovery);
    this.gaps = gapsFrom(recovery.number);
  }

  /** Returns the incarnation of the stream that was created at `index`. */
  incarnationOf(index: number): string {
    let i = this.all.length;
    while (i > 0 && index <= (this.all[i - 1] as Recovery).index) i--; // in bounds
    return this.#prefixes[i] + index.toString(36);
  }

  /**
   * Returns the id of the recovery with this number, which is the formation that it began. A stream
   * that was created after it, at `index`, needs none: no other recovery has its incarnation.
   */
  idFor(index: number, number: number): string | undefined {
    const i = this.all.findIndex((one) => one.number === number && index <= one.index);
    return i < 0 ? undefined : this.all[i + 1]?.formation ?? this.formation;
  }

  #prefixIn(formation: string): string {
    return `${formation}.${this.group.toString(36)}.`;
  }
}
