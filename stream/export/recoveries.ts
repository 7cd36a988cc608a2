/**
 * Earlier formations of a group whose cluster was recovered from a backup.
 *
 * @module
 */

import { type Gaps, gapsFrom, RECOVERIES_MAX } from "../gaps.ts";

/** A recovery, which has started a new formation. */
export interface Recovery {
  /** The previous formation. */
  readonly formation: string;
  /** Index of its last entry. */
  readonly index: number;
  /** Increases with each recovery, see `stream/gaps.ts`. */
  readonly number: number;
}

/** The recoveries of a group. Only an import adds one. */
export class Recoveries {
  private readonly group: number;
  private readonly formation: string;
  /** In order. */
  readonly all: Recovery[] = [];
  /** Gaps of new streams. */
  gaps: Gaps;
  /** Start of the incarnations of each formation. The current one is last. */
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
   * Adds a new recovery. Its number has to be higher if others have already recovered the same
   * backup, because the offsets of their clusters must not be used again.
   *
   * @param others formations of these clusters; earlier formations of this group are ignored
   */
  begin(formation: string, index: number, others: readonly string[]): void {
    const own = new Set([formation, ...this.all.map((recovery) => recovery.formation)]);
    const number = this.number + 1 + new Set(others).difference(own).size;
    this.add({ formation, index, number });
  }

  /** Adds a recovery. @throws Error if it isn't valid */
  add(recovery: Recovery): void {
    if (recovery.formation === this.formation) {
      throw new Error("a recovered group needs a new formation");
    }
    if (!(recovery.number > this.number && recovery.number <= RECOVERIES_MAX)) {
      throw new Error(`a cluster can be recovered ${RECOVERIES_MAX} times at most`);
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

  #prefixIn(formation: string): string {
    return `${formation}.${this.group.toString(36)}.`;
  }
}
