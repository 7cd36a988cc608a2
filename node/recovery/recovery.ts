import {
  type Clock,
  type Disk,
  type LogLine,
  messageOf,
  namesIn,
  type Random,
} from "../../io/mod.ts";
import {
  clustersIn,
  dateOfBackup,
  listBackups,
  type StoredCluster,
} from "../../storage/backups/mod.ts";
import { FORMATION_LETTERS } from "../../storage/formation_id.ts";
import { type ColdStore, FsColdStore, isLoss, within } from "../../storage/cold/mod.ts";
import { GroupState, newSlab } from "../../stream/mod.ts";
import type { Config } from "../config/mod.ts";
import type { NodeData } from "../formation/node_data.ts";
import { writeFormerNodes } from "../placement/known_nodes.ts";
import { PLACEMENT_GROUP } from "../placement/placements.ts";
import { type PlacedNode, readTable } from "../placement/table.ts";
import { alternativesIn, type BackupLocation, BackupSource } from "./backup_source.ts";
import { DataDirectory } from "./data_directory.ts";
import { recoveredFrom, RecoveryNotes } from "./notes.ts";
import { recover } from "./recover.ts";
import type { RecoverySource } from "./source.ts";

/** Options of {@linkcode Recovery}. */
export interface RecoveryOptions {
  readonly config: Pick<
    Config,
    | "recover"
    | "clusterId"
    | "raftGroupCount"
    | "newCluster"
    | "raftMemory"
    | "coldBackend"
    | "coldRoot"
  >;
  readonly nodeData: Pick<NodeData, "record" | "directory" | "journalCount" | "hasStarted">;
  /** The store that all nodes of the new cluster share, if there is one. */
  readonly shared: ColdStore | undefined;
  readonly io: { readonly disk: Disk; readonly clock: Clock; readonly random: Random };
  readonly log: LogLine;
}

/** How long a store can take to respond. */
const RESPONSE_MS_MAX = 30_000;
/** Pause between two attempts to find the backup or directory to recover from. */
const AGAIN_MS = 5_000;
/**
 * Matches a `--recover` value that names a backup in the cold store: `latest` or a backup id.
 * It can be prefixed with the formation id, or be the full `s3://` name that the log prints.
 */
const IN_STORE =
  /^(?:s3:\/\/\S+\/)?(?:([0-9a-f]{1,64})\/(?:backups\/)?)?(latest|\d{4}-[\dtz-]+)(?:\.json)?$/;
const MANIFEST_PATH = /^(.*)\/([0-9a-f]{1,64})\/backups\/([^/]+)\.json$/;
/** Whether `--recover` names a backup in the cluster's cold store, and not a folder. */
export function isInStore(name: string): boolean {
  return IN_STORE.test(name);
}

/** The folder that `--recover` names; undefined if it names a backup in the cluster's cold store. */
export function folderOfSource(name: string): string | undefined {
  return isInStore(name) ? undefined : MANIFEST_PATH.exec(name)?.[1] ?? name;
}

/** Begins a new cluster with the data of a lost one (`--recover`). */
export class Recovery {
  readonly #options: RecoveryOptions;
  #source: RecoverySource | undefined;
  #lastCheck: { readonly atMs: number; readonly problem: Promise<string | undefined> } | undefined;
  /** The local folder that has the data to recover; undefined if the data is elsewhere. */
  #folder: ColdStore | undefined;
  /** The backup that was last looked for. */
  #place: BackupLocation | undefined;
  /** Cached description of the intact backups. Computed only once, because it is slow. */
  #alternatives: Promise<string> | undefined;
  #done = 0;

  private constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  /** Creates a recovery; undefined if the node has data, or the configuration names no backup. */
  static of(options: RecoveryOptions): Recovery | undefined {
    const { config: { recover }, nodeData: { hasStarted } } = options;
    return recover === undefined || hasStarted ? undefined : new Recovery(options);
  }

  /** The lost cluster's formation id, once the source has been found. */
  get formation(): string | undefined {
    return this.#source?.formation;
  }

  /** A description of the progress; undefined until the first group is recovered. */
  get progress(): string | undefined {
    if (this.#done === 0 || this.#source === undefined) return undefined;
    return `recovering: ${this.#done} of ${this.#source.groupCount} groups`;
  }

  /**
   * Looks for the source. Returns why the recovery can't begin yet; undefined if it can. Can be called
   * often.
   */
  whyNot(): Promise<string | undefined> {
    const nowMs = this.#options.io.clock.monotonicMs();
    if (this.#source !== undefined) return Promise.resolve(undefined);
    if (this.#lastCheck === undefined || nowMs - this.#lastCheck.atMs >= AGAIN_MS) {
      this.#lastCheck = { atMs: nowMs, problem: this.#checkSource() };
    }
    return this.#lastCheck.problem;
  }

  /**
   * Returns the source's number of groups; undefined if the source isn't there.
   *
   * @throws Error if it can't be read
   */
  async groupCountOfSource(): Promise<number | undefined> {
    const found = await this.#find(this.#options.config.recover ?? "");
    if (typeof found === "string") return undefined;
    found.close();
    return found.groupCount;
  }

  /**
   * The nodes in the lost cluster's table; none if it had no table, or hasn't been found yet.
   *
   * @throws Error if the source is damaged or can't be read
   */
  async nodes(): Promise<readonly PlacedNode[]> {
    if (this.#source === undefined) return [];
    const { pieces } = await this.#source.read(PLACEMENT_GROUP);
    const formation = this.#source.formation.slice(0, FORMATION_LETTERS);
    const options = {
      group: PLACEMENT_GROUP,
      formation,
      allocate: newSlab,
      openTable: () => undefined,
    };
    const { placement } = await GroupState.import(pieces, options)
      .catch(async (reason) => Promise.reject(await this.#withAdvice(reason)));
    return placement.version === 0 ? [] : readTable(placement.table).nodes;
  }

  /**
   * Writes the data of the lost cluster into this node's data directory.
   *
   * @param cold the new cluster's cold store, or this node's; undefined without one
   * @throws Error if the source is damaged or can't be read
   */
  async run(cold: ColdStore | undefined): Promise<void> {
    const { nodeData: { record, directory, journalCount }, shared, io, log } = this.#options;
    const source = this.#source;
    if (source === undefined || record === undefined || directory === undefined) {
      throw new Error("invariant: a recovery has a source, a formation and a data directory");
    }
    log(`recovering the cluster ${source.clusterId} from ${source.name}`);
    await this.#markUsed(record.id);
    await removeOld(io.disk, `${directory}/snapshots`);
    const others = { numbers: await this.#otherNumbers(record.id), chance: io.random.next() };
    const number = await recover(source, {
      ...io,
      log,
      directory,
      journalCount,
      formation: record.id,
      others,
      voters: record.voters ?? record.members,
      cold,
      onGroup: (done) => this.#done = done,
    }).catch(async (reason) => Promise.reject(await this.#withAdvice(reason)));
    await this.#markUsed(record.id, number);
    if (shared !== undefined) await RecoveryNotes.inSharedStore(shared).write(record.id, number);
    const former = await this.nodes();
    if (former.length > 0) await writeFormerNodes(io.disk, directory, former);
    log("recovered all groups; changes after the times above are lost");
  }

  /** Closes the backup or data directory that the cluster is recovered from. */
  close(): void {
    this.#source?.close();
  }

  async #checkSource(): Promise<string | undefined> {
    const { config: { recover = "", clusterId, raftGroupCount, raftMemory } } = this.#options;
    if (raftMemory) return "--recover needs a data directory; leave out --raft-memory";
    try {
      const found = await this.#find(recover);
      if (typeof found === "string") return found;
      const { name, groupCount } = found;
      if (found.clusterId !== clusterId) {
        return `${name} is of the cluster ${found.clusterId}; start with --cluster-id ` +
          found.clusterId;
      }
      if (groupCount !== raftGroupCount) {
        return `${name} has ${groupCount} Raft groups; start with --raft-group-count ${groupCount}`;
      }
      this.#source = found;
    } catch (reason) {
      return `cannot recover from ${recover}: ${messageOf(await this.#withAdvice(reason))}`;
    }
  }

  /** Adds a list of the intact backups to an error about a missing or damaged backup. */
  async #withAdvice(reason: unknown): Promise<unknown> {
    if (!isLoss(reason) || this.#place === undefined) return reason;
    this.#alternatives ??= alternativesIn(this.#place)
      .catch((other) => `cannot check other backups: ${messageOf(other)}`);
    return new Error(`${reason.message}; ${await this.#alternatives}`, { cause: reason });
  }

  /**
   * Finds the other clusters that may have been recovered from the same data. Returns the
   * sequence numbers of their recoveries, by formation id.
   */
  async #otherNumbers(own: string): Promise<Map<string, number | undefined>> {
    const { shared, config: { clusterId } } = this.#options, folder = this.#folder;
    const numbers = new Map<string, number | undefined>();
    const add = async (notes: RecoveryNotes, formations: readonly string[]): Promise<void> => {
      for (const id of formations) numbers.set(id, numbers.get(id) ?? await notes.numberOf(id));
    };
    if (folder !== undefined) {
      await add(RecoveryNotes.inFolder(folder), await recoveredFrom(folder));
    }
    if (shared !== undefined) {
      const clusters = await clustersIn(shared, clusterId);
      await add(RecoveryNotes.inSharedStore(shared), clusters.map(({ formation }) => formation));
    }
    numbers.delete(own);
    return numbers;
  }

  /** Finds the backup or data directory that `--recover` names, or returns why there is none. */
  #find(name: string): Promise<RecoverySource | string> {
    const [, formation, id = ""] = IN_STORE.exec(name) ?? [];
    if (id === "") return this.#findFolder(name);
    const { shared, io } = this.#options;
    if (shared === undefined) {
      return Promise.resolve(
        `--recover ${name} needs --cold-backend s3; to recover from a folder, name its path`,
      );
    }
    const find = (signal: AbortSignal) => this.#findShared(shared, formation, id, signal);
    return within(shared, io.clock, RESPONSE_MS_MAX, find);
  }

  async #findShared(
    store: ColdStore,
    formation: string | undefined,
    id: string,
    signal: AbortSignal,
  ): Promise<RecoverySource | string> {
    const { config: { clusterId, newCluster = "" }, nodeData: { record } } = this.#options;
    const known = (await clustersIn(store, clusterId, signal))
      .filter(({ formation }) => formation !== record?.id);
    const replaced = newCluster.split(",");
    const candidates = formation === undefined
      ? known.filter(({ formation }) => !replaced.includes(formation))
      : [{ formation, newest: undefined }];
    if (candidates.length > 1) return choiceOf(store.name, clusterId, id, candidates);
    const found = candidates[0]?.formation;
    if (found === undefined) return `${store.name} has no data of a cluster ${clusterId}`;
    const place = this.#place = {
      store,
      formation: found,
      id: id === "latest" ? undefined : id,
      isShared: true,
    };
    return await BackupSource.open(place, signal) ?? `${store.name}/${found} has no backup`;
  }

  async #findFolder(name: string): Promise<RecoverySource | string> {
    const { io, log, config: { newCluster = "" }, nodeData: { record } } = this.#options;
    const [, path = name, formation, id] = MANIFEST_PATH.exec(name) ?? [];
    const store = this.#folder = new FsColdStore({ ...io, root: path });
    const newer = (await recoveredFrom(store))
      .filter((id) => id !== record?.id && !newCluster.split(",").includes(id));
    if (newer.length > 0) {
      return `${path} was already recovered as the cluster ${
        newer.join(" and ")
      }; if that is lost, ` +
        `too, or you want another copy, add --new-cluster ${newer.join(",")}`;
    }
    if (formation === undefined) {
      // The path may be the data directory of a restored disk. Its cold objects aren't moved
      // with it, so look for them in the configured cold folder.
      const { coldBackend, coldRoot } = this.#options.config;
      const root = coldBackend === "fs" ? coldRoot : undefined;
      const directory = await DataDirectory.open(path, { ...io, log }, root);
      if (directory !== undefined) return directory;
    }
    const found = formation === undefined ? await newestIn(store, io.disk) : { formation, id };
    this.#place = found && { store, isShared: false, ...found };
    const source = this.#place && await BackupSource.open(this.#place);
    return source ?? `${path} has neither a backup nor the data of a node`;
  }

  /** Marks the folder as recovered, so that `--recover` won't repeat if the new data is lost. */
  async #markUsed(formation: string, number?: number): Promise<void> {
    if (this.#folder === undefined) return;
    try {
      await RecoveryNotes.inFolder(this.#folder).write(formation, number);
    } catch (reason) {
      if (number !== undefined) return;
      const detail = messageOf(reason);
      this.#options.log(`remove --recover from the options after this start: ${detail}`, "warn");
    }
  }
}

/**
 * Returns a message with the flags that would recover each of the clusters in the store. The
 * operator must choose, because the latest cluster's disks may just be unmounted.
 */
function choiceOf(
  store: string,
  clusterId: string,
  id: string,
  candidates: readonly StoredCluster[],
): string {
  const ways = candidates.map(({ formation, newest }) => {
    if (newest === undefined) return `${formation} has no backup`;
    const others = candidates.map((other) => other.formation).filter((one) => one !== formation);
    return `${dateOfBackup(newest)}: --recover ${formation}/${id} --new-cluster ${
      others.join(",")
    }`;
  });
  return `${store} has data of several clusters ${clusterId}: mount the disks of the latest one, or ` +
    `choose by the last backup, the latest first: ${ways.join("; ")}`;
}

/** The newest backup in a folder. */
async function newestIn(
  store: FsColdStore,
  disk: Disk,
): Promise<{ readonly formation: string; readonly id: string } | undefined> {
  let newest: { formation: string; id: string } | undefined;
  for (const formation of await namesIn(disk, store.name)) {
    if (!/^[0-9a-f]{1,64}$/.test(formation)) continue;
    const [id] = await listBackups(store, formation);
    if (id !== undefined && id > (newest?.id ?? "")) newest = { formation, id };
  }
  return newest;
}

/** Removes what an earlier attempt has written. */
async function removeOld(disk: Disk, snapshots: string): Promise<void> {
  for (const journal of await namesIn(disk, snapshots)) {
    const folder = `${snapshots}/${journal}`;
    for (const name of await namesIn(disk, folder)) {
      // mark: a recovery removes an old RaftSnapshot
      await disk.remove(`${folder}/${name}`);
    }
  }
}
