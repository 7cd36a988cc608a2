/**
 * The bucket table of one group.
 *
 * The home group of a bucket, which a hash of its name selects, decides whether the bucket exists.
 * Other groups only have a record of it if they have had a stream of the bucket. The home group records
 * such a group before its first stream is created. So a delete reaches this group, even if the create
 * arrives late. Before command version 6, all groups had a record of each bucket.
 *
 * The versions of creates and deletes come from log indexes of the home group. So they always increase,
 * even if a bucket is deleted and created again, and the home group doesn't have to remember deleted
 * buckets. A change with steps in other groups is an _intent_ until all steps are done:
 *
 * ```text
 * delete ──► closed in all its groups ──► no streams: end ──► its subscriptions are deleted, too
 *                                     └─► some streams: create, which opens it again in these groups
 * ```
 *
 * A requested create or delete has an even version. If a delete finds streams, the next odd version
 * opens the bucket again. The home group decides this once: it replaces the delete with a create that
 * has this version, before any group opens the bucket again.
 *
 * The other groups have to remember the version of a deleted bucket, because an older command could
 * arrive late. This is a _tombstone_. Groups keep it for {@linkcode TOMBSTONE_MS} of group time, and for
 * at most {@linkcode TOMBSTONES_MAX} buckets. No command takes that long.
 *
 * @module
 */

import type { BucketPhase, BucketPolicy, Retention } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import { isResident, type Stream } from "../stream.ts";
import { compareUtf8, copyText } from "../text.ts";

/** How long the version of a deleted bucket is kept, in ms of group time. */
export const TOMBSTONE_MS = 60 * 60 * 1000;

/** Maximum number of deleted buckets whose version is kept. The oldest ones are removed first. */
const TOMBSTONES_MAX = 65_536;

/**
 * The sorted list of buckets also contains deleted ones. It is rebuilt once it is longer than twice
 * the number of buckets plus this number.
 */
const DELETED_LISTED_MIN = 16;
/** Memory for the quota of a folder, besides its name. */
const QUOTA_BYTES = 64;
const POLICY_BYTES = 72;

/**
 * A change that isn't finished in all groups yet. `end` is a delete that can't fail any more, and
 * `retain` changes the limits of the bucket's streams.
 */
export interface BucketIntent {
  readonly action: "create" | "delete" | "end" | "retain";
  readonly version: number;
}

/** Returns the bucket of a stream's key. */
export function bucketOf(key: string): string {
  return key.slice(0, key.indexOf("/"));
}

/** The state of a bucket in this group. */
export interface BucketView {
  readonly bucket: string;
  readonly phase: BucketPhase;
  readonly version: number;
  /** Number of streams in this group, including soft-deleted ones. */
  readonly streams: number;
  /** Number of streams in this group without soft-deleted ones and drafts. */
  readonly listed: number;
  /** Total size of the bucket's streams in this group. */
  readonly bytes: number;
  /** In the home group: the change to the bucket that hasn't reached all its groups yet. */
  readonly intent?: BucketIntent | undefined;
  /** In the home group: the other groups that can have streams of the bucket; undefined for all. */
  readonly groups?: readonly number[] | undefined;
  /** Default retention limits for the bucket's streams. */
  readonly retention?: Retention | undefined;
  readonly policy?: BucketPolicy | undefined;
}

/**
 * A group's record of a bucket. It exists while the bucket is open, still has streams, or has an
 * unfinished change (an intent).
 */
export class Bucket {
  readonly id: string;
  phase: BucketPhase = "closed";
  version = 0;
  intent: BucketIntent | undefined = undefined;
  /** In the home group: the other groups that can have streams of it; undefined for all. */
  groups: readonly number[] | undefined = undefined;
  /** Default retention limits for the bucket's streams. */
  retention: Retention | undefined = undefined;
  policy: BucketPolicy | undefined = undefined;
  /** In the home group: the folders with a quota of their own. */
  quotas: Map<string, number> | undefined = undefined;
  streams = 0;
  softDeleted = 0;
  drafts = 0;
  /** Size of its streams in this group. */
  bytes = 0;
  /** Memory for the inputs of the bucket's streams in this group. */
  inputBytes = 0;
  /** Total overhead of the bucket's streams in this group, see `overhead.ts`. */
  overhead = 0;
  /**
   * The bucket's streams that are in memory, plus some that have since ended or been parked. Only
   * the first `#sorted` entries are sorted by key.
   */
  #members: Stream[] = [];
  #sorted = 0;
  #ended = 0;

  constructor(id: string) {
    this.id = id;
  }

  add(stream: Stream): void {
    this.streams++;
    if (isDraft(stream.key)) this.drafts++;
    this.addMember(stream);
  }

  /** Adds a stream that has become resident. */
  addMember(stream: Stream): void {
    const last = this.#members[this.#members.length - 1];
    const inOrder = this.#sorted === this.#members.length &&
      (last === undefined || compareUtf8(last.key, stream.key) < 0);
    // Many buckets have one stream, and `push` would reserve room for more.
    if (this.#members.length === 0) this.#members = [stream];
    else this.#members.push(stream);
    if (inOrder) this.#sorted = this.#members.length;
  }

  /** Removes a stream that has just ended. */
  remove(stream: Stream): void {
    this.streams--;
    if (isDraft(stream.key)) this.drafts--;
    if (stream.softDeleted) this.softDeleted--;
    this.noteDeparture();
  }

  /** Call this when a stream is no longer resident. */
  noteDeparture(): void {
    this.#ended++;
    // Compact the list, because it keeps former members in memory.
    if (this.#ended * 8 > this.#members.length) this.#tidy();
  }

  /**
   * Yields the resident streams whose keys start with `prefix` and come after `after`, sorted by their
   * UTF-8 bytes. Don't change the bucket meanwhile.
   */
  *inOrder(prefix: string, after?: string): Generator<Stream, void, void> {
    if (this.#sorted !== this.#members.length) {
      sortTail(this.#members, this.#sorted, (a, b) => compareUtf8(a.key, b.key));
      this.#sorted = this.#members.length;
    }
    for (let i = seek(this.#members, keyOf, prefix, after); i < this.#members.length; i++) {
      const stream = this.#members[i] as Stream; // i < length
      if (!stream.key.startsWith(prefix)) return;
      if (isResident(stream)) yield stream;
    }
  }

  /** Returns the resident streams in any order. */
  resident(): Stream[] {
    return this.#members.filter(isResident);
  }

  residentCount(): number {
    return this.#members.length - this.#ended;
  }

  view(): BucketView {
    return {
      bucket: this.id,
      phase: this.phase,
      version: this.version,
      streams: this.streams,
      listed: this.streams - this.softDeleted - this.drafts,
      bytes: this.bytes,
      intent: this.intent,
      groups: this.groups,
      retention: this.retention,
      ...this.policy && { policy: this.policy },
    };
  }

  #tidy(): void {
    const members = this.#members;
    this.#members = members.filter(isResident);
    const tail = members.slice(this.#sorted).filter(isResident);
    this.#sorted = this.#members.length - tail.length;
    this.#ended = 0;
  }
}

const keyOf = (stream: Stream): string => stream.key;
const idOf = (bucket: Bucket): string => bucket.id;

/**
 * Returns the index of the first item whose name isn't before `prefix` and comes after `after`. The
 * items must be sorted by name.
 */
function seek<T>(
  items: readonly T[],
  nameOf: (item: T) => string,
  prefix: string,
  after: string | undefined,
): number {
  let low = 0, high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const name = nameOf(items[middle] as T); // middle < length
    const behind = compareUtf8(name, prefix) >= 0 &&
      (after === undefined || compareUtf8(name, after) > 0);
    if (behind) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** The version of a deleted bucket and when it was deleted. */
export interface Tombstone {
  readonly version: number;
  readonly stampMs: number;
}

/** All buckets of a group. */
export class BucketTable {
  readonly #buckets = new Map<string, Bucket>();
  /** Buckets with a change that hasn't reached all their groups yet. */
  readonly #changing = new Set<Bucket>();
  /** Tombstones by bucket id, in order of deletion. */
  readonly #tombstones = new Map<string, Tombstone>();
  /** Called when the tombstone of a bucket is removed. */
  readonly #onForgotten: (id: string) => void;
  /** Sorted by id, including some deleted buckets. undefined until the first listing. */
  #listed: Bucket[] | undefined;
  #policyBytes = 0;
  #sorted = 0;

  constructor(onForgotten: (id: string) => void = () => {}) {
    this.#onForgotten = onForgotten;
  }

  get(id: string): Bucket | undefined {
    return this.#buckets.get(id);
  }

  count(): number {
    return this.#buckets.size;
  }

  /** Memory for policies, and for the quotas of single folders. */
  policyBytes(): number {
    return this.#policyBytes;
  }

  /** Replaces the policy of a bucket. */
  setPolicy(bucket: Bucket, policy: BucketPolicy | undefined): void {
    this.#policyBytes += (policy ? POLICY_BYTES : 0) - (bucket.policy ? POLICY_BYTES : 0);
    bucket.policy = policy;
  }

  /** Sets a folder's own quota; 0 removes it. `folder` must not be a slice of a larger string. */
  setQuota(bucket: Bucket, folder: string, bytes: number): void {
    const quotas = bucket.quotas ?? new Map<string, number>(), { size } = quotas;
    if (bytes > 0) quotas.set(folder, bytes);
    else quotas.delete(folder);
    this.#policyBytes += (quotas.size - size) * (QUOTA_BYTES + folder.length);
    bucket.quotas = quotas.size > 0 ? quotas : undefined;
  }

  /** Removes the quotas of a bucket that has ended. */
  clearQuotas(bucket: Bucket): void {
    for (const folder of bucket.quotas?.keys() ?? []) this.setQuota(bucket, folder, 0);
  }

  tombstoneCount(): number {
    return this.#tombstones.size;
  }

  of(key: string): Bucket | undefined {
    return this.#buckets.get(bucketOf(key));
  }

  /** Returns the state of a bucket, or undefined if it doesn't exist. */
  view(id: string): BucketView | undefined {
    return this.#buckets.get(id)?.view();
  }

  /** Returns the highest version of a bucket so far, or 0 if it isn't known. */
  versionOf(id: string): number {
    return this.#buckets.get(id)?.version ?? this.#tombstones.get(id)?.version ?? 0;
  }

  /**
   * Whether a bucket was deleted after the entry of this group with `index` and `stampMs`. `index`
   * only matters in the bucket's home group, while that group is creating the bucket again.
   */
  hasEndedSince(id: string, index: number, stampMs: number): boolean {
    const tombstone = this.#tombstones.get(id);
    if (tombstone !== undefined) return tombstone.stampMs >= stampMs;
    const bucket = this.#buckets.get(id);
    return bucket?.phase === "closed" && bucket.intent?.action === "create" &&
      bucket.version > 2 * index;
  }

  /** Returns a bucket, and creates it if it doesn't exist. */
  obtain(id: string): Bucket {
    const known = this.#buckets.get(id);
    if (known !== undefined) return known;
    const bucket = new Bucket(copyText(id));
    bucket.version = this.#tombstones.get(id)?.version ?? 0;
    this.#tombstones.delete(id);
    this.#buckets.set(bucket.id, bucket);
    this.#listed?.push(bucket);
    return bucket;
  }

  /** Replaces a bucket with a tombstone if it is closed, empty and has no unfinished change. */
  removeIfDeleted(bucket: Bucket, stampMs: number): void {
    if (bucket.phase === "open" || bucket.streams > 0 || bucket.intent !== undefined) return;
    this.#buckets.delete(bucket.id);
    this.setPolicy(bucket, undefined);
    this.clearQuotas(bucket);
    const listed = this.#listed?.length ?? 0;
    if (listed > 2 * this.#buckets.size + DELETED_LISTED_MIN) this.#listed = undefined;
    if (bucket.version > 0) this.addTombstone(bucket.id, { version: bucket.version, stampMs });
  }

  /** Adds a tombstone and removes old ones. */
  addTombstone(id: string, tombstone: Tombstone): void {
    this.#tombstones.delete(id);
    this.#tombstones.set(id, tombstone);
    for (const [oldest, { stampMs }] of this.#tombstones) {
      const old = stampMs + TOMBSTONE_MS < tombstone.stampMs;
      if (!old && this.#tombstones.size <= TOMBSTONES_MAX) break;
      this.#tombstones.delete(oldest);
      this.#onForgotten(oldest);
    }
  }

  /** Sets or clears a bucket's intent: a change that has yet to reach all its groups. */
  intend(bucket: Bucket, intent: BucketIntent | undefined): void {
    bucket.intent = intent;
    if (intent === undefined) this.#changing.delete(bucket);
    else this.#changing.add(bucket);
  }

  /** Yields the buckets from an id on, sorted by their ids. Don't change the table meanwhile. */
  *from(id: string, after?: string): Generator<Bucket, void, void> {
    const listed = this.#inOrder();
    for (let at = seek(listed, idOf, id, after); at < listed.length; at++) {
      const bucket = listed[at] as Bucket; // at < length
      if (this.#buckets.get(bucket.id) === bucket) yield bucket;
    }
  }

  /** Returns up to `limit` open buckets whose ids start with `prefix` and come after `after`. */
  list(
    prefix: string,
    after: string | undefined,
    limit: number,
    isWanted: (id: string) => boolean = () => true,
  ): BucketView[] {
    const found: BucketView[] = [];
    for (const bucket of this.from(prefix, after)) {
      if (found.length >= limit || !bucket.id.startsWith(prefix)) break;
      if (bucket.phase === "open" && isWanted(bucket.id)) found.push(bucket.view());
    }
    return found;
  }

  #inOrder(): readonly Bucket[] {
    let listed = this.#listed;
    if (listed === undefined) {
      listed = this.#listed = [...this.#buckets.values()];
      this.#sorted = 0;
    }
    sortTail(listed, this.#sorted, (a, b) => compareUtf8(a.id, b.id));
    this.#sorted = listed.length;
    return listed;
  }

  /**
   * Returns the buckets with an unfinished change, oldest change first. They have to be sorted,
   * because an import doesn't add them in that order.
   */
  intents(): BucketView[] {
    return Array.from(this.#changing, (bucket) => bucket.view())
      .sort((one, other) => (one.intent?.version ?? 0) - (other.intent?.version ?? 0));
  }

  /** Returns all buckets in order of their creation. */
  records(): Iterable<Bucket> {
    return this.#buckets.values();
  }

  /** Returns all tombstones, oldest first. */
  tombstones(): Iterable<[string, Tombstone]> {
    return this.#tombstones;
  }
}

/**
 * Sorts `items` whose first elements are already sorted. Only the new elements at the end are
 * compared with each other.
 *
 * @param sorted number of sorted elements at the start
 */
export function sortTail<T>(
  items: T[],
  sorted: number,
  compare: (one: T, other: T) => number,
): void {
  const tail = items.slice(sorted).sort(compare);
  let end = sorted;
  let free = items.length;
  for (let at = tail.length - 1; at >= 0; at--) {
    const item = tail[at] as T; // at < tail.length
    let low = 0, high = end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compare(items[middle] as T, item) > 0) high = middle; // middle < end
      else low = middle + 1;
    }
    while (end > low) items[--free] = items[--end] as T;
    items[--free] = item;
  }
}
