import { decode } from "cbor-x";
import { isSoleVoter, type MemberId, type Membership, type SnapshotMark } from "../raft/mod.ts";
import type { EntrySink, StoredEntry } from "../storage/types.ts";
import {
  decode as decodeCommand,
  type GroupState,
  newSlab,
  SlabFiller,
  type Slice,
} from "../stream/mod.ts";
import { RAFT_TIMING, type Replayed } from "./options.ts";

/** Size of the slabs for short messages. They are small, because every group starts its own. */
const SHORT_SLAB_BYTES = 16 * 1024;

/**
 * Applies a group's log while its journal is read, as far as it is known to be committed. So only
 * the end of a log has to fit into memory at the start.
 *
 * A leader only accepts a command while few enough entries are uncommitted. So a command in the log
 * proves that all entries are committed that are further before it. Journals of all releases were
 * written with these limits: raising them needs a new way to tell which entries are committed.
 */
export class LogReplay implements EntrySink, Replayed {
  private readonly state: GroupState;
  private readonly alone: MemberId | undefined;
  index: number;
  bytes = 0;
  readonly terms: { readonly index: number; readonly term: number }[] = [];
  readonly memberships: { readonly index: number; readonly membership: Membership }[] = [];
  readonly #shortBodies = new SlabFiller(newSlab, SHORT_SLAB_BYTES);
  #term: number;
  #membership: Membership;

  /** @param alone this member, if it has never had others. It commits what it has written */
  constructor(
    state: GroupState,
    { index, term, membership }: SnapshotMark,
    alone: MemberId | undefined,
  ) {
    this.state = state;
    this.alone = alone;
    this.index = index;
    this.#term = term;
    this.#membership = membership;
  }

  isFinal(entry: StoredEntry, entries: number, bytes: number): boolean {
    const { uncommittedEntriesMax, uncommittedBytesMax } = RAFT_TIMING;
    // The RaftSnapshot that is missing is reported when the journal is open.
    if (entry.index > this.index + 1) return false;
    if (entries >= uncommittedEntriesMax || bytes > uncommittedBytesMax) return true;
    return this.alone !== undefined && isSoleVoter(this.#membership, this.alone) &&
      (entry.kind !== "membership" || isSoleVoter(membershipOf(entry), this.alone));
  }

  accept(entry: StoredEntry): void {
    const { index, term, kind, payload: { slab, start, end } } = entry;
    if (index <= this.index) return;
    this.index = index;
    if (term !== this.#term) this.terms.push({ index, term });
    this.#term = term;
    if (kind === "membership") {
      this.#membership = membershipOf(entry);
      this.memberships.push({ index, membership: this.#membership });
    } else if (kind === "command") {
      const { command, stampMs } = decodeCommand(slab, start, end);
      this.bytes += end - start;
      if (command.type === "append" && command.body) this.#compact(command.body, end - start);
      this.state.apply(command, index, stampMs);
    }
  }

  /**
   * Copies a message that is less than half of its entry. Flushed data stays pinned until the replay
   * has ended, and would keep all the rest of the journal in memory, too.
   */
  #compact(body: { data: Slice }, entryBytes: number): void {
    const { slab, start, end } = body.data;
    if (!this.state.cold.pinsFlushed || 2 * (end - start) >= entryBytes) return;
    body.data = this.#shortBodies.reserve(end - start);
    body.data.slab.bytes.set(slab.bytes.subarray(start, end), body.data.start);
  }
}

function membershipOf({ payload: { slab, start, end } }: StoredEntry): Membership {
  return decode(slab.bytes.subarray(start, end)) as Membership;
}
