import { isSoleVoter, type MemberId, type Membership, type SnapshotMark } from "../raft/mod.ts";
import type { EntrySink, StoredEntry } from "../storage/types.ts";
import {
  type Command,
  decode as decodeCommand,
  decodeCbor,
  type GroupState,
} from "../stream/mod.ts";
import { RAFT_TIMING, type Replayed } from "./options.ts";

/** Options of a {@linkcode LogReplay}. */
export interface LogReplayOptions {
  /** Where the group's RaftSnapshot ends. */
  readonly mark: SnapshotMark;
  /** Loads the state of that RaftSnapshot. */
  readonly loadState: () => Promise<GroupState>;
  /**
   * This member's id, if the group has never had other members; otherwise undefined. In such a
   * group, every stored entry counts as committed.
   */
  readonly alone: MemberId | undefined;
  /** Called after each command, with its encoded size. The replay waits for the promise, if any. */
  readonly onApplied?:
    | ((state: GroupState, command: Command, bytes: number) => Promise<void> | undefined)
    | undefined;
}

/**
 * Applies a group's log while its journal is read, as far as it is known to be committed. So only
 * the end of a log has to fit into memory at the start.
 *
 * The journal stores the commit index from time to time. In addition, a leader only accepts a
 * command while few enough entries are uncommitted. So a command in the log proves that all entries
 * far enough before it are committed. Journals of all releases were written with these limits:
 * raising them needs a new way to tell which entries are committed.
 *
 * The state is only loaded for the first command after the RaftSnapshot. The RaftSnapshots of the
 * groups are from different times, so together they can be much larger than the node's memory.
 */
export class LogReplay implements EntrySink, Replayed {
  index: number;
  bytes = 0;
  readonly terms: { readonly index: number; readonly term: number }[] = [];
  readonly memberships: {
    readonly index: number;
    readonly membership: Membership;
  }[] = [];
  readonly #options: LogReplayOptions;
  #state: GroupState | undefined;
  #term: number;
  #membership: Membership;

  constructor(options: LogReplayOptions) {
    const { index, term, membership } = options.mark;
    this.#options = options;
    this.index = index;
    this.#term = term;
    this.#membership = membership;
  }

  /**
   * Returns the group's state after the entries replayed so far. Loads the RaftSnapshot first if
   * that hasn't happened yet.
   */
  async state(): Promise<GroupState> {
    return this.#state ??= await this.#options.loadState();
  }

  isFinal(entry: StoredEntry, entries: number, bytes: number, committed: number): boolean {
    const { uncommittedEntriesMax, uncommittedBytesMax } = RAFT_TIMING, { alone } = this.#options;
    // A gap before this entry means that a RaftSnapshot is missing. Don't apply the entry; the
    // error is reported once the journal is open.
    if (entry.index > this.index + 1) return false;
    if (entry.index <= committed) return true;
    if (entries >= uncommittedEntriesMax || bytes > uncommittedBytesMax) {
      return true;
    }
    return alone !== undefined && isSoleVoter(this.#membership, alone) &&
      (entry.kind !== "membership" || isSoleVoter(membershipOf(entry), alone));
  }

  accept(entry: StoredEntry): Promise<void> | undefined {
    const { index, term, kind } = entry;
    if (index <= this.index) return undefined;
    this.index = index;
    if (term !== this.#term) this.terms.push({ index, term });
    this.#term = term;
    if (kind === "membership") {
      this.#membership = membershipOf(entry);
      this.memberships.push({ index, membership: this.#membership });
    }
    if (kind !== "command") return undefined;
    if (this.#state !== undefined) return this.#apply(this.#state, entry);
    return this.state().then((state) => this.#apply(state, entry));
  }

  #apply(state: GroupState, { index, term, payload }: StoredEntry): Promise<void> | undefined {
    const { slab, start, end } = payload;
    const { command, stampMs } = decodeCommand(slab, start, end);
    this.bytes += end - start;
    state.apply(command, index, stampMs, term);
    return this.#options.onApplied?.(state, command, end - start);
  }
}

function membershipOf(
  { payload: { slab, start, end } }: StoredEntry,
): Membership {
  return decodeCbor(slab.bytes.subarray(start, end)) as Membership;
}
