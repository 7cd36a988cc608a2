/**
 * What earlier copies between two clusters prove about a stream that one of them lacks.
 *
 * No cluster remembers its deleted streams. Instead, the target records a position in the source's
 * logs up to which it has had a copy of every stream. If a stream was created before that position and
 * is missing, the target has deleted it. Any other stream may never have arrived.
 *
 * @module
 */

import {
  type CopyChanges,
  isBehind,
  isCreatedBy,
  isInPrefix,
  type LogPosition,
  parseLogPosition,
  type Transfer,
} from "../../protocol/mod.ts";
import type { Mode } from "./mode.ts";
import { Place, Renaming } from "./place.ts";
import { type Remote, unless } from "./remote.ts";
import { storeTransfer, type Transfers } from "./transfers.ts";

/** A stream's names on the two sides of this command. */
export interface Names {
  readonly from: string;
  readonly to: string;
}

/** See the top of this file. */
export class CopyHistory {
  /** Set once the source's logs have become shorter, as after its disk was rolled back. */
  hasSourceLostWrites = false;
  readonly #remote: Remote;
  readonly #target: string;
  /** The target's records of copies from the source, and the source's of copies from the target. */
  readonly #forward: readonly Transfer[];
  readonly #backward: readonly Transfer[];
  #own: Transfer;
  /** Where the last complete pass of this command began. */
  #passed: LogPosition | undefined;
  /** Names in the source whose last visit has left no copy, each with `#passed` before that. */
  readonly #missed = new Map<string, LogPosition | undefined>();
  /** Whether the source has hidden streams from this command, because its token can't read them. */
  #isPartial = false;

  /** @param source undefined if it keeps no records */
  constructor(remote: Remote, { from, to }: Renaming, target: Transfers, source?: Transfers) {
    const copies = (into?: Transfers, of?: Transfers): Transfer[] =>
      into?.transfers.filter((one) => one.kind === "copy" && one.source === of?.cluster) ?? [];
    this.#remote = remote;
    this.#target = target.cluster;
    this.#forward = copies(target, source);
    this.#backward = copies(source, target);
    const known = this.#forward.find((one) => one.to === to.text && one.from === from.text);
    const turn = Math.max(known?.turn ?? 0, ...this.#backward.map(({ turn = 0 }) => turn + 1));
    const names = { from: from.text, to: to.text, source: source?.cluster ?? "" };
    this.#own = { ...known, ...names, kind: "copy", turn };
  }

  /** What the records say about the roles of the two clusters. */
  modeFor(follows: boolean): Mode {
    if (this.#backward.length === 0) {
      return { is: this.#forward.some(hasFollowed) ? "standby" : "migration", follows };
    }
    const swapsRoles = this.#backward.some((back) =>
      hasFollowed(back) && isInPrefix(this.#own.from, back.to) &&
      this.#forward.every((forward) => isLater(back, forward))
    );
    return { is: "failback", follows, swapsRoles };
  }

  /** Whether the target has certainly had a copy of a stream of the source. */
  targetHad(cluster: string, { from, to }: Names, incarnation: string): boolean {
    if (cluster !== this.#own.source || this.hasSourceLostWrites) return false;
    const passed = this.#missed.has(from) ? this.#missed.get(from) : this.#passed;
    return passed !== undefined && isCreatedBy(passed, incarnation) ||
      recordsOf(this.#forward, from, to).some((one) =>
        (this.#isPartial || !one.partial) && proves(one, this.#target, incarnation)
      );
  }

  /**
   * Whether a release up to 0.6.0 has counted a stream as copied. It compared times, which can't tell
   * a deleted stream from one that it has skipped.
   */
  targetMayHaveHad(cluster: string, { from, to }: Names, createdMs: number): boolean {
    return cluster === this.#own.source &&
      recordsOf(this.#forward, from, to).some(({ position, synced_ms = 0 }) =>
        position === undefined && createdMs < synced_ms
      );
  }

  /** Whether the source has been a copy of the target at this name. */
  isReturning({ from, to }: Names): boolean {
    return recordsOf(this.#backward, to, from).length > 0;
  }

  /** Whether the source has certainly had a copy of a stream of the target. */
  sourceHad(cluster: string, { from, to }: Names, incarnation: string): boolean {
    return recordsOf(this.#backward, to, from).some((one) =>
      !one.partial && proves(one, cluster, incarnation)
    );
  }

  /** Call this with each response of the source's feed, before the visits that follow from it. */
  observe({ cursor, partial = false }: CopyChanges): void {
    const now = parseLogPosition(cursor);
    const known = this.#passed ?? parseLogPosition(this.#own.position ?? "");
    this.hasSourceLostWrites ||= isBehind(now, known);
    this.#isPartial ||= partial;
  }

  /** @param isCovered whether the target has had the source's stream with this name, if there is one */
  noteVisit(name: string, isCovered: boolean): void {
    if (isCovered) this.#missed.delete(name);
    else if (!this.#missed.has(name)) this.#missed.set(name, this.#passed);
  }

  /** A pass has visited all streams that the source had when it sent these changes. */
  advance({ cluster, cursor, times }: CopyChanges): void {
    if (cluster !== this.#own.source || this.hasSourceLostWrites) return;
    this.#passed = parseLogPosition(cursor);
    if (this.#missed.size > 0) return;
    this.#own = {
      ...this.#own,
      position: cursor,
      target: this.#target,
      partial: this.#isPartial || undefined,
      synced_ms: Math.min(...times),
    };
  }

  /** A token for some of the streams can't store a record, and copies without one. */
  async store(following: boolean | undefined = this.#own.following): Promise<void> {
    await storeTransfer(this.#remote, this.#own = { ...this.#own, following }).catch(unless(403));
  }
}

function hasFollowed({ following }: Transfer): boolean {
  return following !== undefined;
}

/** Only records of older releases have no turn, and are ordered by the clocks of their clusters. */
function isLater(one: Transfer, other: Transfer): boolean {
  return one.turn === undefined || other.turn === undefined
    ? (one.updated_ms ?? 0) > (other.updated_ms ?? 0)
    : one.turn > other.turn;
}

/** A recovered cluster inherits the record, but can lack streams that the record is ahead of. */
function proves({ position, target }: Transfer, holder: string, incarnation: string): boolean {
  return target === holder && isCreatedBy(parseLogPosition(position ?? ""), incarnation);
}

/** The records of the copies that turn one name into another. */
function recordsOf(copies: readonly Transfer[], from: string, to: string): Transfer[] {
  return copies.filter((one) =>
    isInPrefix(one.from, from) &&
    new Renaming(new Place(`/${one.from}`), new Place(`/${one.to}`)).targetOf(from) === to
  );
}
