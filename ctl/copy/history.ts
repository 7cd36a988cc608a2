/**
 * What earlier copies between two clusters prove about a stream that one of them lacks.
 *
 * No cluster remembers its deleted streams. Instead, the target records a position in the source's
 * logs up to which it has had a copy of every stream. If a stream was created before that position and
 * is missing, the target has deleted it. Any other stream may never have arrived.
 *
 * A source that was rolled back reuses log indexes. An entry at a reused index has a later
 * timestamp than the recorded position. So timestamps can refute a proof, but never provide one.
 *
 * @module
 */

import {
  type CopyChanges,
  isCreatedBy,
  isInPrefix,
  parseLogPosition,
  type Transfer,
} from "../../protocol/mod.ts";
import type { Mode } from "./mode.ts";
import { Renaming, StreamSelection } from "./stream_selection.ts";
import { type Remote, unless } from "./remote.ts";
import { hasLostPosition, type Logs } from "./rollback.ts";
import type { SourceDescription } from "./source/source.ts";
import { storeTransfer, type Transfers } from "./transfers.ts";

/** A stream's name in the source (`from`) and in the target (`to`). */
export interface Names {
  readonly from: string;
  readonly to: string;
}

/** Identifies when a stream was created. Only Ursula servers report `created_ms`. */
type Creation = Pick<SourceDescription, "incarnation" | "created_ms">;

/**
 * A position in the source's Raft logs, with its timestamp. The copy has processed every stream
 * that was created up to this position.
 */
type Mark = Pick<Transfer, "position" | "position_ms">;

/** The records of earlier copies between two clusters, and the progress of this one. */
export class CopyHistory {
  /** Whether any streams, selected or not, were copied from the target to the source. */
  readonly isMutual: boolean;
  readonly #remote: Remote;
  readonly #target: string;
  /** The target's records of earlier copies from the source to the target. */
  readonly #forward: readonly Transfer[];
  readonly #backward: readonly Transfer[];
  #own: Transfer;
  /**
   * Where the source's logs ended when this command began its last complete pass over the streams.
   */
  #passed: Mark | undefined;
  /**
   * The source's streams that their last visit failed to copy. Each maps to the value that
   * `#passed` had before that failure, because later passes prove nothing about the stream.
   */
  readonly #missed = new Map<string, Mark | undefined>();
  /** Whether the source has left out streams, because this command's token can't read them. */
  #isPartial = false;

  /** @param source the source's records of copies; undefined if it keeps none */
  constructor(remote: Remote, { from, to }: Renaming, target: Transfers, source?: Transfers) {
    const copies = (into?: Transfers, of?: Transfers): Transfer[] =>
      into?.transfers.filter((one) => one.kind === "copy" && one.source === of?.cluster) ?? [];
    this.#remote = remote;
    this.#target = target.cluster;
    this.#forward = copies(target, source);
    this.#backward = copies(source, target);
    this.isMutual = source?.sources?.includes(target.cluster) ?? this.#backward.length > 0;
    const known = this.#forward.find((one) => one.to === to.text && one.from === from.text);
    const turn = Math.max(known?.turn ?? 0, ...this.#backward.map(({ turn = 0 }) => turn + 1));
    const names = { from: from.text, to: to.text, source: source?.cluster ?? "" };
    this.#own = { ...known, ...names, kind: "copy", turn };
  }

  /**
   * Works out the purpose of this copy (migration, standby or failback) from the directions of
   * earlier copies between the two clusters.
   */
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

  /** The id of the source's cluster; empty if the source keeps no records. */
  get source(): string {
    return this.#own.source ?? "";
  }

  /**
   * Whether the source has lost writes in a rollback. If so, a stream that it lacks may have been
   * lost rather than deleted.
   */
  get hasSourceLostWrites(): boolean {
    return this.#own.lost_writes === true;
  }

  /** Whether a copy in the other direction has found that the target was rolled back. */
  get hasTargetLostWrites(): boolean {
    return this.#backward.some(({ lost_writes }) => lost_writes);
  }

  /** Whether there is proof that this source stream was once copied to the target. */
  targetHad(cluster: string, { from, to }: Names, stream: Creation): boolean {
    return cluster === this.#own.source && (!this.#isPartial && this.#hasPassed(from, stream) ||
      recordsOf(this.#forward, from, to).some((one) => proves(one, this.#target, stream)));
  }

  /**
   * Whether an earlier copy has either copied or skipped a stream. This is no proof: releases up
   * to 0.6.0 only recorded times, and a limited token may have covered different streams.
   */
  targetMayHaveHad(cluster: string, { from, to }: Names, stream: Creation): boolean {
    const { created_ms = Infinity } = stream;
    if (cluster !== this.#own.source) return false;
    return this.#hasPassed(from, stream) ||
      recordsOf(this.#forward, from, to).some((one) =>
        one.position === undefined
          ? created_ms < (one.synced_ms ?? 0)
          : this.#isPartial && one.target === this.#target && covers(one, stream)
      );
  }

  #hasPassed(name: string, stream: Creation): boolean {
    return covers(this.#missed.has(name) ? this.#missed.get(name) : this.#passed, stream);
  }

  /** Whether this stream name was copied in the other direction before, from target to source. */
  isReturning({ from, to }: Names): boolean {
    return recordsOf(this.#backward, to, from).length > 0;
  }

  /** Whether there is proof that this target stream was once copied to the source. */
  sourceHad(cluster: string, { from, to }: Names, stream: Creation): boolean {
    return recordsOf(this.#backward, to, from).some((one) => proves(one, cluster, stream));
  }

  /**
   * Notes whether the source was rolled back or hides streams. Call this with each response of its
   * change feed, before syncing the streams in that response.
   */
  observe(changes: CopyChanges): void {
    this.checkLogs(changes);
    this.#isPartial ||= changes.partial !== false;
  }

  /**
   * Records that the source was rolled back, if its Raft logs no longer have an entry that they had
   * during an earlier pass over the streams.
   */
  checkLogs(logs: Logs): void {
    const { position = "", position_ms = Infinity } = this.#passed ?? this.#own;
    if (hasLostPosition(logs, position, position_ms)) this.#noteLostWrites(true);
  }

  /**
   * Forgets that the source was rolled back. Call this once all streams of both sides were visited,
   * and none has lost writes.
   */
  trustSource(): void {
    this.#noteLostWrites(false);
  }

  #noteLostWrites(hasLost: boolean): void {
    this.#own = { ...this.#own, lost_writes: hasLost || undefined };
  }

  /**
   * Records the result of an attempt to sync a stream.
   *
   * @param isCovered true if the target has or once had a copy, or the source has no such stream
   */
  noteVisit(name: string, isCovered: boolean): void {
    if (isCovered) this.#missed.delete(name);
    else if (!this.#missed.has(name)) this.#missed.set(name, this.#passed);
  }

  /**
   * Records that a pass over the streams is complete: the copy has processed every stream that the
   * source had when it sent this change feed response.
   */
  advance({ cluster, cursor, times }: CopyChanges): void {
    if (cluster !== this.#own.source) return;
    this.#passed = { position: cursor, position_ms: Math.max(...times) };
    if (this.#missed.size > 0) return;
    this.#own = {
      ...this.#own,
      ...this.#passed,
      target: this.#target,
      partial: this.#isPartial || undefined,
      synced_ms: Math.min(...times),
    };
  }

  /**
   * Stores this copy's record in the target. A token that is limited to some streams gets a 403,
   * which is ignored: the copy then runs without a record.
   */
  async store(following: boolean | undefined = this.#own.following): Promise<void> {
    this.#own = { ...this.#own, following };
    await storeTransfer(this.#remote, this.#own).catch(unless(403));
  }
}

function hasFollowed({ following }: Transfer): boolean {
  return following !== undefined;
}

/**
 * Whether `one` is the later record. `turn` grows whenever the direction of copying reverses. Older
 * releases don't store it, so then the records' times are compared.
 */
function isLater(one: Transfer, other: Transfer): boolean {
  return one.turn === undefined || other.turn === undefined
    ? (one.updated_ms ?? 0) > (other.updated_ms ?? 0)
    : one.turn > other.turn;
}

/**
 * Returns whether a record proves that cluster `holder` has had a stream. A record inherited
 * through a recovery doesn't, because it can be ahead of the recovered streams.
 */
function proves(record: Transfer, recordCluster: string, stream: Creation): boolean {
  return record.target === recordCluster && !record.partial && covers(record, stream);
}

function covers(mark: Mark | undefined, { incarnation, created_ms = Infinity }: Creation): boolean {
  const { position = "", position_ms = 0 } = mark ?? {};
  return isCreatedBy(parseLogPosition(position), incarnation) && created_ms <= position_ms;
}

/** Returns the records of the copies that map the stream name `from` to `to`. */
function recordsOf(copies: readonly Transfer[], from: string, to: string): Transfer[] {
  return copies.filter((one) =>
    isInPrefix(one.from, from) &&
    new Renaming(new StreamSelection(`/${one.from}`), new StreamSelection(`/${one.to}`)).targetOf(
      from,
    ) === to
  );
}
