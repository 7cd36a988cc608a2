import type { Disk, DiskLock, LogLine, Random } from "../../io/mod.ts";
import { journalOf } from "../../shard/mod.ts";
import { afterSnapshot, checkSnapshot, hasNoState } from "../../shard/replica.ts";
import { type ColdStore, FsColdStore } from "../../storage/cold/mod.ts";
import { FORMATION_LETTERS } from "../../storage/formation_id.ts";
import { type Identity, lockDirectory, readIdentity } from "../../storage/identity.ts";
import { recover as readJournal } from "../../storage/journal/recovery.ts";
import { checkHasNoData } from "../../storage/missing_identity.ts";
import { RaftSnapshots } from "../../storage/raft_snapshots/mod.ts";
import type { StoredGroup } from "../../storage/types.ts";
import { decode, GroupState, newSlab } from "../../stream/mod.ts";
import { checkJournals } from "../journals/checks.ts";
import { ReadOnlyDisk } from "./read_only_disk.ts";
import type { RecoveredGroup, RecoverySource } from "./source.ts";

/** I/O for reading a data directory. */
export interface DataDirectoryIo {
  readonly disk: Disk;
  readonly random: Random;
  readonly log: LogLine;
}

/**
 * The data directory of a node whose cluster is lost. Nothing is written there. Its log can end with entries that were never
 * acknowledged, and can lack some that others acknowledged.
 */
export class DataDirectory implements RecoverySource {
  readonly name: string;
  readonly formation: string;
  readonly clusterId: string;
  readonly groupCount: number;
  readonly formations: readonly string[];
  readonly objects: ColdStore | undefined;
  readonly #identity: Identity;
  readonly #io: DataDirectoryIo;
  readonly #lock: DiskLock;
  readonly #journals = new Map<number, Promise<ReadonlyMap<number, StoredGroup>>>();

  private constructor(
    path: string,
    identity: Identity,
    io: DataDirectoryIo,
    lock: DiskLock,
    coldRoot: string,
  ) {
    const { formation, clusterId, groupCount, objectsIn } = identity;
    this.name = path;
    this.formation = formation?.id ?? "";
    this.clusterId = clusterId;
    this.groupCount = groupCount;
    this.formations = [this.formation];
    this.objects = objectsIn === "s3" ? undefined : new FsColdStore({ ...io, root: coldRoot });
    this.#identity = identity;
    this.#io = io;
    this.#lock = lock;
  }

  /**
   * Opens a data directory; undefined if the folder is none.
   *
   * @param coldRoot where its objects are if it has none
   * @throws Error if another process uses it, it belongs to no cluster, or its journals aren't
   * those of its identity
   */
  static async open(
    path: string,
    io: DataDirectoryIo,
    coldRoot?: string,
  ): Promise<DataDirectory | undefined> {
    const disk = new ReadOnlyDisk(io.disk);
    const identity = await readIdentity(disk, path);
    if (identity === undefined) {
      await checkHasNoData(disk, path);
      return undefined;
    }
    if (identity.formation === undefined) throw new Error(`${path} has no data of a cluster`);
    await checkJournals(disk, path, identity);
    const own = `${path}/cold`;
    const hasObjects = (await disk.list(own)).length > 0;
    const lock = await lockDirectory(disk, path);
    return new DataDirectory(
      path,
      identity,
      { ...io, disk },
      lock,
      hasObjects ? own : coldRoot ?? own,
    );
  }

  async read(group: number): Promise<RecoveredGroup> {
    const { journalCount, objectsIn } = this.#identity;
    const journal = journalOf(group, journalCount);
    const { disk } = this.#io;
    const snapshots = await RaftSnapshots.open(disk, `${this.name}/snapshots/${journal}`);
    const { tables } = snapshots;
    const options = {
      openTable: (id: string) => tables.open(group, id),
      group,
      formation: this.formation.slice(0, FORMATION_LETTERS),
      pinsFlushed: objectsIn !== "s3",
    };
    const stored = (await this.#journal(journal)).get(group);
    const found = await snapshots.load(group);
    checkSnapshot(group, snapshots, found?.index ?? 0, stored);
    const isEmpty = found === undefined
      ? this.#identity.isPartial && (stored?.entries.length ?? 0) === 0
      : hasNoState(found);
    if (isEmpty) {
      throw new Error(
        `${this.name} has no data of group ${group}, which was on other nodes; recover the cluster ` +
          `from a backup`,
      );
    }
    const state = found === undefined
      ? new GroupState(options)
      : await GroupState.import(found.chunks, { ...options, allocate: newSlab });
    const later = afterSnapshot(found ?? { index: 0, term: 0 }, stored);
    for (const { index, term, kind, payload } of later?.entries ?? []) {
      if (kind !== "command") continue;
      const { command, stampMs } = decode(payload.slab, payload.start, payload.end);
      state.apply(command, index, stampMs, term);
    }
    const table = async function* (id: string): AsyncGenerator<Uint8Array> {
      yield* (await tables.open(group, id)).chunks();
    };
    return { pieces: state.export(), table, atMs: state.stampMs };
  }

  close(): void {
    this.#journals.clear();
    this.#lock.release();
  }

  #journal(journal: number): Promise<ReadonlyMap<number, StoredGroup>> {
    const known = this.#journals.get(journal);
    if (known !== undefined) return known;
    const { disk, log } = this.#io;
    const directory = `${this.name}/journal`;
    const reading = readJournal({ disk, directory, journal, log }).then(({ groups, segments }) => {
      segments.at(-1)?.file?.close();
      if (segments.length === 0 && this.#identity.hasStarted) {
        throw new Error(`${directory}: the files of journal ${journal} are missing`);
      }
      return groups;
    });
    this.#journals.set(journal, reading);
    return reading;
  }
}
