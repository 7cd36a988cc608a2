import { encode } from "cbor-x/encode";
import type { Membership, SnapshotMark } from "../raft/mod.ts";
import type { RaftSnapshotMark, RaftSnapshots } from "../storage/raft_snapshots/mod.ts";
import type { TableStore } from "../storage/tables/mod.ts";
import type { StoredGroup } from "../storage/types.ts";
import { decodeCbor, GroupState, newSlab, TableDamaged } from "../stream/mod.ts";
import type { ShardSetup } from "./setup.ts";

/** The last entry that a RaftSnapshot covers. */
type LogMark = Pick<SnapshotMark, "index" | "term" | "dropped">;

/** The state of a group at the beginning of its log. */
export interface Replica {
  readonly id: number;
  readonly state: GroupState;
  readonly mark: SnapshotMark;
}

/** A replica whose state isn't loaded yet. */
export interface StoredReplica extends Omit<Replica, "state"> {
  /** @throws Error if the RaftSnapshot is damaged */
  readonly loadState: () => Promise<GroupState>;
}

/** A new, empty group. */
export function newReplica(id: number, setup: ShardSetup): Replica {
  return { id, state: emptyState(id, setup), mark: firstMark(id, setup) };
}

function firstMark(id: number, setup: ShardSetup): SnapshotMark {
  const voters = setup.only?.get(id) ?? setup.voters;
  return { index: 0, term: 0, membership: { voters, outgoing: [], learners: [] } };
}

/** The state of a group without any entries, and of a replica that was removed. */
export function emptyState(
  group: number,
  setup: Pick<ShardSetup, "formation" | "cold">,
): GroupState {
  return new GroupState({ group, formation: setup.formation, pinsFlushed: keepsOwn(setup) });
}

/** Checks that a group has the RaftSnapshot that its journal needs. @throws Error if it is missing */
export function checkSnapshot(
  id: number,
  snapshots: RaftSnapshots,
  index: number,
  stored: Pick<StoredGroup, "snapshotIndex"> | undefined,
): void {
  const needed = stored?.snapshotIndex ?? 0;
  if (index >= needed) return;
  throw new Error(
    `${snapshots.directory}: the Raft snapshot of group ${id} at index ${needed} is missing`,
  );
}

/**
 * Finds the newest RaftSnapshot of a group. Without one, the group is empty.
 *
 * @throws Error if it is damaged
 */
export async function findReplica(
  id: number,
  setup: ShardSetup,
  snapshots: RaftSnapshots,
): Promise<StoredReplica> {
  const found = await snapshots.load(id);
  const loadEmpty = (): Promise<GroupState> => Promise.resolve(emptyState(id, setup));
  if (found === undefined) {
    return { id, mark: firstMark(id, setup), loadState: loadEmpty };
  }
  const { dropped, terms, ...membership } = decodeCbor(
    found.meta,
  ) as StoredMeta;
  const mark = { index: found.index, term: found.term, membership, terms };
  if (dropped) return { id, mark: { ...mark, dropped }, loadState: loadEmpty };
  const loadState = (): Promise<GroupState> =>
    importState(id, setup, found.chunks, snapshots.tables).catch(withAdvice);
  return { id, mark, loadState };
}

/** Rethrows an error. If neither copy of a table can be opened, adds advice for the operator. */
function withAdvice(reason: unknown): never {
  if (!(reason instanceof TableDamaged)) throw reason;
  throw new Error(
    `${reason.message}, and its other copy can't be read either; replace the data of this node, ` +
      "or recover a single server from a backup (see docs/recovery.md)",
    { cause: reason },
  );
}

/** Reads a group's state from a RaftSnapshot. @throws Error if it is damaged */
export function importState(
  group: number,
  setup: Pick<ShardSetup, "formation" | "cold">,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  tables: TableStore,
): Promise<GroupState> {
  const { formation } = setup;
  return GroupState.import(chunks, {
    group,
    formation,
    allocate: newSlab,
    openTable: (id) => tables.open(group, id),
    pinsFlushed: keepsOwn(setup),
  });
}

/**
 * Whether this node has to keep the data of objects itself. This isn't necessary if nodes share a
 * store. Without a store, StreamSnapshots stay in memory.
 */
function keepsOwn({ cold }: Pick<ShardSetup, "cold">): boolean {
  return cold?.backend.kind !== "s3";
}

/**
 * The metadata in a RaftSnapshot's file. `dropped` marks the file of a removed replica, which has
 * no state.
 */
type StoredMeta = Membership & Pick<SnapshotMark, "dropped" | "terms">;

/** Whether a RaftSnapshot has no state, because the replica was removed. */
export function hasNoState({ meta }: RaftSnapshotMark): boolean {
  return (decodeCbor(meta) as StoredMeta).dropped === true;
}

/** Converts the description of where a RaftSnapshot ends to the form stored in its file. */
export function storedMark(mark: SnapshotMark): RaftSnapshotMark {
  const { index, term, membership, dropped, terms } = mark;
  const meta: StoredMeta = dropped ? { ...membership, dropped } : { ...membership, terms };
  return { index, term, meta: encode(meta) };
}

/**
 * Whether the journal's log contains the last entry that the group's newest RaftSnapshot covers. If
 * it doesn't, none of the journal's entries can be used. The start then has to put the mark into
 * the journal with `replacesLog`, before anything else of the group.
 *
 * RaftSnapshots become durable before their marks. So after a crash in between, the journal doesn't
 * know the newest one. There are three cases:
 *
 * - It was taken from this replica's own state. Then the journal has the entry with the mark's
 *   index and term, because the entry was applied and therefore durable. By Log Matching (paper,
 *   section 5.3), the entries after it in the journal also follow it in the log of the
 *   RaftSnapshot.
 * - It came from a leader, and the journal has the same entry. This can't be distinguished from the
 *   first case, and it is right to keep the entries after it for the same reason (section 7
 *   requires it).
 * - It came from a leader, and the journal has another entry at this index, or none. The
 *   RaftSnapshot's entry was committed, so the other one came from a leader that was deposed before
 *   it could commit it. The same is true for the entries after it: no majority has ever had them.
 *   Without an entry at this index, nothing can follow. Dropping these entries breaks no promise.
 *   Keeping them would create a log with an order of entries that never existed, and that log could
 *   win an election.
 *
 * Without its state, the log of a removed replica is useless in any case. Votes and the term always
 * stay.
 */
export function logContains(mark: LogMark, stored: StoredGroup | undefined): boolean {
  if (mark.dropped) return false;
  if (stored === undefined) return mark.index === 0;
  const { snapshotIndex, snapshotTerm, taken, entries } = stored;
  // If the replay has already applied the RaftSnapshot's last entry, the log matches it, because
  // committed entries never conflict.
  if (taken >= mark.index) return true;
  if (snapshotIndex === mark.index) return snapshotTerm === mark.term;
  const first = entries[0]?.index ?? 0;
  return entries[mark.index - first]?.term === mark.term;
}

/**
 * The journal's data after the RaftSnapshot: the entries after it, or none if the log doesn't
 * contain its last entry; see {@linkcode logContains}.
 */
export function afterSnapshot(
  mark: LogMark,
  stored: StoredGroup | undefined,
): StoredGroup | undefined {
  if (stored === undefined) return undefined;
  if (!logContains(mark, stored)) return { ...stored, entries: [] };
  return { ...stored, entries: stored.entries.filter(({ index }) => index > mark.index) };
}
