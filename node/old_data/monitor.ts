/**
 * Watches the copies of data that recoveries and moves leave behind. No deletion reaches them, so the
 * node names them until an operator has removed them.
 *
 * @module
 */

import { absolutePath } from "../../io/absolute_path.ts";
import { BackgroundTask, logFailure, type LogLine } from "../../io/mod.ts";
import {
  type ColdBackend,
  ColdError,
  type ColdStore,
  openColdStore,
  within,
} from "../../storage/cold/mod.ts";
import { coldBackendOf, foldersOf, moveTargetOf } from "../cold/cold.ts";
import type { Config } from "../config/mod.ts";
import { folderOfSource } from "../recovery/recovery.ts";
import type { Io } from "../runtime.ts";
import { EarlierClusters, hasFolder, leftByMove } from "./buckets.ts";
import { oldFolders } from "./folders.ts";
import {
  type BucketLocation,
  type DataLocation,
  isSame,
  noteOf,
  readNotes,
  writeNote,
} from "./notes.ts";

/** How often to check disks for old data. Also applies to buckets while they have some. */
const CHECK_MS = 15_000;
/**
 * How often to check buckets that had no old data. That is rare, because requests cost money,
 * and only a new cluster can leave old data behind.
 */
const QUIET_MS = 10 * 60_000;
const RESPONSE_MS_MAX = 30_000;

/** Options of {@linkcode OldDataMonitor}. */
export interface OldDataOptions {
  readonly config: Config;
  /** The data directory; undefined in memory mode. */
  readonly directory: string | undefined;
  readonly formation: string;
  /** The store that all nodes share, if there is one. */
  readonly shared: ColdStore | undefined;
  readonly io: Io;
  readonly log: LogLine;
}

/** Periodically looks for old copies of the cluster's data, on disks and in buckets. */
export class OldDataMonitor {
  readonly #options: OldDataOptions;
  readonly #backend: ColdBackend | undefined;
  /** Where objects are stored now: two places during a move. */
  readonly #used: readonly DataLocation[];
  readonly #tasks: readonly BackgroundTask[];
  /** Finds earlier clusters' data in the S3 bucket; undefined if the cluster uses no bucket. */
  readonly #earlier: EarlierClusters | undefined;
  #onDisks: readonly string[] = [];
  #inStore: readonly string[] = [];
  #inOtherStores: readonly string[] = [];

  constructor(options: OldDataOptions) {
    const { config, formation, shared, io: { clock }, log } = this.#options = options;
    this.#backend = coldBackendOf(config);
    this.#used = [this.#backend, moveTargetOf(config)].flatMap((one) => placeOf(one) ?? []);
    const [place] = this.#used;
    if (shared !== undefined && place !== undefined && "bucket" in place) {
      this.#earlier = new EarlierClusters(shared, place, {
        clusterId: config.clusterId,
        formation,
      });
    }
    const onError = logFailure(log, "cannot check for old data");
    const repeat = { clock, everyMs: CHECK_MS };
    // Use two separate tasks, so that a bucket that doesn't respond can't delay the disk checks.
    this.#tasks = [() => this.#checkDisks(), (signal: AbortSignal) => this.#checkBuckets(signal)]
      .map((step) => new BackgroundTask({ step, onError, repeat }));
  }

  /** One message for each old copy of data that was found, with the command that removes it. */
  get found(): readonly string[] {
    return [...this.#onDisks, ...this.#inStore, ...this.#inOtherStores];
  }

  /**
   * Records the locations that the options name, and starts looking for old data. Doesn't wait
   * for the check of buckets.
   */
  async start(): Promise<void> {
    const { config: { recover }, directory, io: { disk }, log } = this.#options;
    const [from, to] = this.#used;
    const twin = from && to && isSame(from, to) && { hasTwin: true as const };
    const places: DataLocation[] = from && to ? [{ ...from, ...twin }, { ...to, ...twin }] : [];
    const source = recover && folderOfSource(recover);
    // Check that the folder exists: `--recover` is often set on all nodes, and stays set after
    // the folder is deleted.
    if (source && await disk.list(source).then(() => true, () => false)) {
      places.push({ path: absolutePath(source), wasCold: false });
    }
    try {
      if (directory !== undefined) {
        // Stop tracking the store that is in use. Otherwise, it would be reported as old data once
        // its endpoint changes.
        for (const noted of from && !to ? await readNotes(disk, directory) : []) {
          if (from && isSame(noted, from)) await disk.remove(noteOf(directory, noted));
        }
        for (const place of places) await writeNote(disk, directory, place);
      }
      await this.#checkDisks();
    } catch (reason) {
      log(`cannot check for old data: ${reason}`, "warn");
    }
    const [disks, buckets] = this.#tasks;
    disks?.start();
    buckets?.hurry();
  }

  stop(): void {
    for (const task of this.#tasks) void task.stop();
  }

  /** Places that the node has used, and doesn't use now. */
  async #noted(): Promise<DataLocation[]> {
    const { directory, io: { disk } } = this.#options;
    const places = directory === undefined ? [] : await readNotes(disk, directory);
    return places.filter((noted) => !this.#used.some((used) => isSame(noted, used)));
  }

  async #checkDisks(): Promise<void> {
    const { directory, formation, io: { disk } } = this.#options;
    const coldRoot = this.#backend?.kind === "fs" ? this.#backend.root : undefined;
    const noted = (await this.#noted()).filter((place) => "path" in place);
    this.#onDisks = await oldFolders(disk, { directory, coldRoot, formation }, noted);
  }

  /** Checks buckets for old data, and returns the delay until the next check. */
  async #checkBuckets(stopping: AbortSignal): Promise<number> {
    const { clock } = this.#options.io, earlier = this.#earlier;
    const found: string[] = [];
    for (const place of await this.#noted()) {
      if ("bucket" in place) found.push(...await this.#checkOther(place, stopping));
    }
    this.#inOtherStores = found;
    if (earlier !== undefined) {
      try {
        this.#inStore = await within(earlier.store, clock, RESPONSE_MS_MAX, (signal) => {
          return earlier.describe(AbortSignal.any([signal, stopping]));
        });
      } catch (reason) {
        // Other code already warns about an unreachable store.
        if (reason instanceof ColdError) return CHECK_MS;
        throw reason;
      }
    }
    return found.length + this.#inStore.length > 0 ? CHECK_MS : QUIET_MS;
  }

  async #checkOther(place: BucketLocation, stopping: AbortSignal): Promise<string[]> {
    const { directory = "", formation, io } = this.#options;
    const backend = this.#backend, note = noteOf(directory, place);
    // The node has no credentials for another S3 endpoint, so it can't look into this bucket.
    // Report the old data without checking that it is still there.
    if (backend?.kind !== "s3" || backend.endpoint !== place.endpoint) {
      return [leftByMove(place, formation, note)];
    }
    const { bucket, root, region } = place;
    const store = await openColdStore({ ...backend, bucket, root, region }, io);
    const isThere = await hasFolder(store, formation, stopping).finally(() => store.close());
    if (isThere !== false) return [leftByMove(place, formation, isThere ? undefined : note)];
    await io.disk.remove(note);
    return [];
  }
}

function placeOf(backend: ColdBackend | undefined): DataLocation | undefined {
  if (backend?.kind === "fs") return { path: backend.root, wasCold: true };
  if (backend?.kind !== "s3") return undefined;
  const { bucket, root, region, endpoint } = backend;
  return { bucket, root: foldersOf(root).join("/"), region, endpoint };
}
