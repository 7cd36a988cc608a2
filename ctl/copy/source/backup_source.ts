/**
 * Reads the streams of a backup in this process, so that no node needs memory for it. The streams of one
 * group are in memory at a time, and only the parts of states and objects that they need are fetched.
 * Nothing is written to the store.
 *
 * This uses the server's code, so only `ctl/backup_store.ts` imports it.
 *
 * @module
 */

import {
  type BackupManifest,
  bucketOf,
  type CopiedSubscription,
  type CopiedSubscriptions,
  subscribesIn,
} from "../../../protocol/mod.ts";
import { groupOf } from "../../../shard/assignment.ts";
import { captureSubscription } from "../../../shard/copies/capture.ts";
import { foldJsonOf } from "../../../shard/copies/description.ts";
import type { ColdStore } from "../../../storage/cold/mod.ts";
import { BackupGroupReader } from "./backup_group.ts";
import { StreamSelection } from "../stream_selection.ts";
import type { Listed, Source, SourceBucket, SourceDescription, SourcePath } from "./source.ts";

/** A bucket's settings, as stored in its home group: the group that its name hashes to. */
interface HomeBucket extends SourceBucket {
  /** The groups that can contain the bucket's streams; undefined means all groups. */
  readonly groups: readonly number[] | undefined;
}

/** The streams of one bucket in a backup, or some of them. */
export class BackupSource implements Source, Disposable {
  /** Bytes that were read from the store. */
  readonly usage = { bytes: 0 };
  readonly #store: ColdStore;
  readonly #manifest: BackupManifest;
  readonly #place: StreamSelection;
  readonly #bucket: string;
  #group: BackupGroupReader | undefined;
  #subscriptions: CopiedSubscriptions | undefined;
  #describing: Promise<unknown> = Promise.resolve();
  /**
   * The cached result of `bucket()`: null before the first call, and undefined if the backup has no
   * such bucket.
   */
  #home: HomeBucket | undefined | null = null;

  constructor(store: ColdStore, manifest: BackupManifest, place: StreamSelection, bucket: string) {
    this.#store = store;
    this.#manifest = manifest;
    this.#place = place;
    this.#bucket = bucket;
  }

  async buckets(): Promise<readonly string[]> {
    return this.#place.prefix === "" && await this.bucket() !== undefined ? [this.#bucket] : [];
  }

  async bucket(): Promise<HomeBucket | undefined> {
    if (this.#home !== null) return this.#home;
    const { state } = await this.#load(this.#homeOf(this.#bucket));
    const view = state.bucket(this.#bucket);
    const settings = state.folds.buckets.get(this.#bucket)?.settings;
    const module = state.folds.modules.get(settings?.fold ?? "")?.bytes ?? new Uint8Array(0);
    const quotas = Array.from(
      state.buckets.get(this.#bucket)?.quotas ?? [],
      ([folder, bytes]) => ({ folder, bytes }),
    );
    return this.#home = view && {
      groups: view.groups,
      default_ttl: view.policy?.ttlSeconds,
      folder_quota: view.policy?.folderBytes,
      quotas: () => Promise.resolve(quotas),
      max_age: view.retention?.maxAgeSeconds,
      max_bytes: view.retention?.maxBytes,
      fold: settings && foldJsonOf(state, settings),
      module: () => Promise.resolve(module),
    };
  }

  /**
   * Returns the subscriptions, and caches them. The first call must come before `batches()`: it
   * loads other groups, which would evict the group whose streams are being read.
   */
  async subscriptions(): Promise<CopiedSubscriptions> {
    if (this.#subscriptions !== undefined) return this.#subscriptions;
    // The bucket's home group (the one that its name hashes to) knows every subscription that can
    // match the bucket's streams.
    const { state: { formation, cursorSets } } = await this.#load(this.#homeOf(this.#bucket));
    const found: CopiedSubscription[] = [];
    for (const [home, known] of Map.groupBy(cursorSets.all(), ({ home }) => home)) {
      const { state } = await this.#load(home);
      for (const one of known.flatMap(({ id }) => state.subscriptions.get(id) ?? [])) {
        found.push(captureSubscription(one, one.links));
      }
    }
    const subscriptions = found.filter((one) => subscribesIn(this.#place.text, one));
    return this.#subscriptions = { cluster: formation, with_cursors: true, subscriptions };
  }

  async *batches(): AsyncGenerator<readonly Listed[]> {
    const place = this.#place;
    for (const id of await this.#groups()) {
      const { state } = await this.#load(id);
      const names = place.isStream
        ? [place.text].filter((name) => state.streams.get(name)?.softDeleted === false)
        : state.listStreams(this.#bucket, place.prefix, undefined, Infinity)
          .map(({ streamId }) => `${this.#bucket}/${streamId}`);
      yield names.map((name) => ({ name, version: "" }));
    }
  }

  open(name: string): Promise<SourcePath> {
    const group = this.#group;
    if (group === undefined) {
      throw new Error("invariant: the group of a listed stream is in memory");
    }
    return Promise.resolve({
      cluster: group.state.formation,
      isExact: true,
      stream: group.open(name),
    });
  }

  includes(name: string): boolean {
    return this.#place.includes(name);
  }

  /** Looks up one stream at a time, because each needs another group in memory. */
  describe(name: string): Promise<SourceDescription | undefined> {
    const found = this.#describing.then(() => this.#describe(name));
    this.#describing = found.catch(() => {});
    return found;
  }

  async #describe(name: string): Promise<SourceDescription | undefined> {
    const place = new StreamSelection(name);
    const other = new BackupSource(this.#store, this.#manifest, place, bucketOf(name));
    try {
      const [group] = await other.#groups();
      return group === undefined ? undefined : (await other.#load(group)).open(name)?.description;
    } finally {
      this.usage.bytes += other.usage.bytes;
      other[Symbol.dispose]();
    }
  }

  [Symbol.dispose](): void {
    this.#group?.close();
    this.#group = undefined;
  }

  /**
   * Returns the groups that can contain the selected streams. The bucket's home group comes first,
   * because it has just been loaded into memory.
   */
  async #groups(): Promise<number[]> {
    const home = await this.bucket();
    if (home === undefined) return [];
    const { isStream, text } = this.#place;
    if (!isStream) {
      const others = home.groups ?? this.#manifest.groups.map(({ group }) => group);
      return [...new Set([this.#homeOf(this.#bucket), ...others])];
    }
    // A fork is stored in the group of the stream that it was forked from. The group that its name
    // hashes to then only says where it has `moved`.
    const found = (await this.#load(this.#homeOf(text))).state.find(text);
    return ["moved" in found ? found.moved : this.#homeOf(text)];
  }

  #homeOf(name: string): number {
    return groupOf(name, this.#manifest.group_count);
  }

  async #load(id: number): Promise<BackupGroupReader> {
    if (this.#group?.state.group === id) return this.#group;
    this[Symbol.dispose]();
    return this.#group = await BackupGroupReader.load(
      this.#store,
      this.#manifest,
      id,
      this.#place,
      this.usage,
    );
  }
}
