/**
 * What clusters remember of restores and copies, because the next command can run on another machine.
 *
 * @module
 */

import { CONTENT_TYPE, COPY_PATHS, isInPrefix, type Transfer } from "../../protocol/mod.ts";
import { Place, Renaming } from "./place.ts";
import { type Remote, unless } from "./remote.ts";
import { jsonFor } from "./ursula_reader.ts";

/** The records of a cluster, the latest first. */
export interface Transfers {
  readonly cluster: string;
  readonly transfers: readonly Transfer[];
}

/** Returns the records that overlap a place. */
export function transfersIn(remote: Remote, place: Place): Promise<Transfers> {
  return jsonFor(remote, COPY_PATHS.transfers, { prefix: place.text });
}

/** Replaces the record of this kind and prefix. */
export async function storeTransfer(remote: Remote, transfer: Transfer): Promise<void> {
  const headers = { [CONTENT_TYPE]: "application/json" };
  await remote.send(pathFor(transfer), { method: "PUT", headers, body: JSON.stringify(transfer) });
}

/** Removes the record of a restore. */
export async function forgetRestore(remote: Remote, transfer: Transfer): Promise<void> {
  await remote.send(pathFor(transfer), { method: "DELETE" });
}

function pathFor({ to }: Transfer): string {
  return `${COPY_PATHS.transfers}?prefix=${encodeURIComponent(to)}`;
}

/**
 * The earlier copies between two clusters. No cluster remembers its deleted streams, so only these tell
 * a stream that was erased on a standby from one that never got there.
 */
export class CopyHistory {
  readonly #remote: Remote;
  readonly #forward: readonly Transfer[];
  readonly #backward: readonly Transfer[];
  #own: Transfer;
  /** Unlike that of the record, this also advances while some streams fail. */
  #syncedMs = 0;

  /** @param source undefined if it keeps no records */
  constructor(remote: Remote, { from, to }: Renaming, target: Transfers, source?: Transfers) {
    const copies = (into?: Transfers, of?: Transfers): Transfer[] =>
      into?.transfers.filter((one) => one.kind === "copy" && one.source === of?.cluster) ?? [];
    this.#remote = remote;
    this.#forward = copies(target, source);
    this.#backward = copies(source, target);
    this.#own = this.#forward.find((one) => one.to === to.text && one.from === from.text) ??
      { kind: "copy", from: from.text, to: to.text, source: source?.cluster ?? "" };
  }

  /** Whether the target had a copy of a stream that the source has created at this time. */
  wasCopied(cluster: string, from: string, to: string, createdMs: number): boolean {
    const syncedMs = Math.max(this.#syncedMs, syncedMsOf(this.#forward, from, to) ?? 0);
    return cluster === this.#own.source && createdMs < syncedMs;
  }

  /** Whether the source was a copy of the target. */
  get isFailback(): boolean {
    return this.#backward.length > 0;
  }

  /** Until when the source got the streams that the target has created; undefined if it never did. */
  standbyUntil(from: string, to: string): number | undefined {
    return syncedMsOf(this.#backward, to, from);
  }

  /** Whether the two clusters have been a primary and its standby. */
  get isPair(): boolean {
    return this.isFailback || this.#forward.some(({ following }) => following !== undefined);
  }

  /** Whether the source was last a standby of the target, and this copies all of that back. */
  get swapsRoles(): boolean {
    const forwardMs = Math.max(0, ...this.#forward.map(({ updated_ms = 0 }) => updated_ms));
    return this.#backward.some(({ to, following, updated_ms = 0 }) =>
      following !== undefined && updated_ms > forwardMs && isInPrefix(this.#own.from, to)
    );
  }

  /** A pass has dealt with all streams that the source had at these times of its groups. */
  advance(cluster: string, times: readonly number[], hasFailures: boolean): void {
    if (cluster !== this.#own.source) return;
    this.#syncedMs = Math.min(...times);
    if (!hasFailures) this.#own = { ...this.#own, synced_ms: this.#syncedMs };
  }

  /** A token for some of the streams can't store a record, and copies without one. */
  async store(following: boolean | undefined = this.#own.following): Promise<void> {
    await storeTransfer(this.#remote, this.#own = { ...this.#own, following }).catch(unless(403));
  }
}

function syncedMsOf(copies: readonly Transfer[], from: string, to: string): number | undefined {
  const times = copies.filter((one) =>
    isInPrefix(one.from, from) &&
    new Renaming(new Place(`/${one.from}`), new Place(`/${one.to}`)).targetOf(from) === to
  ).map(({ synced_ms = 0 }) => synced_ms);
  return times.length === 0 ? undefined : Math.max(...times);
}
