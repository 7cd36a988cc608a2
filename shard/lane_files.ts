import { LogReplay } from "../group/mod.ts";
import { Journal, LogReplaced } from "../storage/journal/mod.ts";
import { RaftSnapshots } from "../storage/raft_snapshots/mod.ts";
import type { StoredGroup } from "../storage/types.ts";
import { journalOf } from "./assignment.ts";
import { checkSnapshot, loadReplica, logContains, newReplica, type Replica } from "./replica.ts";
import type { ShardHooks, ShardIo, ShardSetup } from "./setup.ts";

type FilesIo = Pick<ShardIo, "clock" | "random" | "disk">;

interface FilesHooks extends Pick<ShardHooks, "log" | "onFatal" | "onState" | "onLog"> {
  /** Called after each sync of the journal. */
  readonly onSync: (durationMs: number) => void;
}

/** Files of a lane. */
export interface LaneFiles {
  readonly journal: Journal;
  readonly stored: Map<number, StoredGroup>;
  readonly snapshots: RaftSnapshots;
  readonly replicas: Replica[];
  /** What was applied to them while the journal was read. */
  readonly replayed: ReadonlyMap<number, LogReplay>;
}

/** Opens the files of a lane, and applies what its journal has. @throws Error if they are damaged */
export async function openFiles(
  directory: string,
  number: number,
  setup: ShardSetup,
  io: FilesIo,
  hooks: FilesHooks,
  isAlone: () => boolean,
): Promise<LaneFiles> {
  const snapshots = await RaftSnapshots.open(
    io.disk,
    `${directory}/snapshots/${number}`,
    setup.tableCacheBytes,
  );
  const replaced = new Set<number>();
  for (;;) {
    try {
      return await replay(directory, number, setup, io, hooks, isAlone, snapshots, replaced);
    } catch (reason) {
      if (!(reason instanceof LogReplaced)) throw reason;
      replaced.add(reason.group);
    }
  }
}

/**
 * Reads a journal and applies what is committed.
 *
 * @param replaced groups whose entries have to stay in memory until then
 * @throws LogReplaced
 */
async function replay(
  directory: string,
  number: number,
  setup: ShardSetup,
  io: FilesIo,
  hooks: FilesHooks,
  isAlone: () => boolean,
  snapshots: RaftSnapshots,
  replaced: ReadonlySet<number>,
): Promise<LaneFiles> {
  const replicas = await loadReplicas(number, setup, snapshots);
  for (const { state } of replicas) hooks.onState?.(state);
  const alone = isAlone() ? setup.member : undefined;
  const replays = new Map(
    replicas.filter(({ id, mark }) => !replaced.has(id) && !mark.dropped)
      .map(({ id, state, mark }) => [id, new LogReplay(state, mark, alone)]),
  );
  const { journal, groups: stored } = await Journal.open({
    ...io,
    directory: `${directory}/journal`,
    number,
    segmentBytes: setup.segmentBytes,
    sync: setup.fsync,
    isOnlyNode: isAlone,
    mustExist: setup.hasStarted,
    log: hooks.log,
    onFatal: hooks.onFatal,
    onSync: hooks.onSync,
    sinkOf: (group) => replays.get(group),
  });
  try {
    for (const { id, mark } of replicas) checkSnapshot(id, snapshots, mark.index, stored.get(id));
    for (const { id, state } of replicas) await snapshots.keepTables(id, state.streams.tables);
  } catch (reason) {
    await journal.close();
    throw reason;
  }
  hooks.onLog?.(journal, stored);
  // After a crash between a RaftSnapshot and its mark, the mark has to be written now.
  for (const { id, mark } of replicas) {
    if (mark.index === 0) continue;
    journal.putSnapshotMark(id, mark.index, mark.term, !logContains(mark, stored.get(id)));
  }
  return { journal, stored, snapshots, replicas, replayed: replays };
}

/** Loads the RaftSnapshots of a journal's groups. Without `snapshots`, the groups are empty. */
export async function loadReplicas(
  journal: number,
  setup: ShardSetup,
  snapshots?: RaftSnapshots,
): Promise<Replica[]> {
  const replicas: Replica[] = [];
  for (let id = 0; id < setup.groupCount; id++) {
    if (journalOf(id, setup.journalCount) !== journal || setup.only?.has(id) === false) continue;
    replicas.push(
      snapshots === undefined ? newReplica(id, setup) : await loadReplica(id, setup, snapshots),
    );
  }
  return replicas;
}
