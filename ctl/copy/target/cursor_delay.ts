/**
 * Delays the cursors of a standby by one round. Streams are copied independently, so a job could
 * otherwise count as finished before its output has arrived, and a failover would lose that output.
 *
 * @module
 */

import type { SourceDescription } from "../source/source.ts";
import type { TargetCursor } from "./subscriptions.ts";

interface Delayed {
  readonly incarnation: string;
  readonly cursors: readonly TargetCursor[];
  /** Where the stream's messages began when the cursors were read. */
  readonly first: number;
  /** The round in which the cursors were read from the source. */
  readonly round: number;
}

/**
 * Holds back the cursors (the positions of subscriptions) in each stream for one round of a
 * continuous copy. Streams are identified by their names in the source.
 */
export class CursorDelay {
  isEnabled = false;
  readonly #delayed = new Map<string, Delayed>();
  #round = 0;
  /**
   * The number of the last complete round of the copy. The target has every write from before that
   * round began.
   */
  #completeRound = 0;

  get isEmpty(): boolean {
    return this.#delayed.size === 0;
  }

  /** Starts a round of the copy. Call this before asking the source for its changes. */
  beginRound(): void {
    this.#round++;
  }

  /**
   * Ends a round of the copy. Calls `visit` with the names of the streams whose cursors were held
   * back in an earlier round, and can now be stored in the target.
   */
  async endRound(visit: (names: readonly string[]) => Promise<void>): Promise<void> {
    this.#completeRound = this.#round;
    const due = [...this.#delayed].filter(([, { round }]) => round < this.#round);
    await visit(due.map(([name]) => name));
    for (const [name, one] of due) if (this.#delayed.get(name) === one) this.#delayed.delete(name);
  }

  /**
   * Returns the cursors of an earlier round, to be stored instead of `cursors`. Returns undefined
   * if `cursors` need no delay.
   */
  substitute(
    name: string,
    { incarnation, first_position: first }: SourceDescription,
    cursors: readonly TargetCursor[],
  ): TargetCursor[] | undefined {
    if (!this.isEnabled || cursors.length === 0) return undefined;
    const known = this.#delayed.get(name), isKnown = known?.incarnation === incarnation;
    const safe = isKnown && known.round < this.#completeRound ? known.cursors : undefined;
    if (JSON.stringify(safe) === JSON.stringify(cursors)) return undefined;
    if (!isKnown || safe) {
      this.#delayed.set(name, { incarnation, cursors, first, round: this.#round });
    }
    return cursors.map(({ subscription, version, exact, position }) => {
      const older = safe?.find((one) =>
        one.subscription === subscription && one.version === version
      );
      // The delay alone must not put a cursor before a snapshot, or workers would report a loss.
      const skips_snapshot = position >= first && (!older || older.position >= (known?.first ?? 0));
      // Without an older cursor, send position 0 and no `exact`. The target only moves a cursor
      // back if `exact` is set, so its cursor stays where it is.
      return older
        ? { ...older, exact, skips_snapshot }
        : { subscription, version, position: 0, letters: [], adopted: [], skips_snapshot };
    });
  }
}
