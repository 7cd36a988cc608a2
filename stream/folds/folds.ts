/**
 * Tracks which streams are folded into a state, and the progress of each fold.
 *
 * A stream has its own fold or that of its bucket. The bucket's home group decides on the bucket's
 * fold, and all other groups apply the decision. The folding itself happens elsewhere, but the
 * result only depends on the stream: it starts with the StreamSnapshot, if any, and then adds each
 * message. Some states are stored, so that a fold doesn't always have to start at the beginning:
 *
 * | `trims` | stored as | |
 * | --- | --- | --- |
 * | no | {@linkcode FoldProgress} | the stream keeps all messages |
 * | yes | the stream's StreamSnapshot | the stream loses the messages that are part of the state |
 * | yes, but it has skipped all messages | {@linkcode FoldProgress} | the stream is _unused_, and keeps them |
 *
 * @module
 */

import type { FoldSettings } from "../commands.ts";
import { isDraft } from "../copies/drafts.ts";
import { earliestOf, rareOf, type Stream, type StreamFold } from "../stream.ts";
import { copyText } from "../text.ts";
import type { Body } from "../types.ts";

/**
 * Maximum total size of the modules in a group. Modules that other groups have decided on are
 * always accepted.
 */
export const MODULE_BYTES_MAX = 64 * 1024 * 1024;

/**
 * The built-in fold `state-protocol` is stored under this name if it has the option `compact`.
 * Since command version 9.
 */
export const COMPACTING_FOLD = "state-protocol/compact";

/** The built-in folds that have the setting `numericKeys`. */
export const KEYED_FOLDS: readonly string[] = ["latest-by-key", "totals-by-key"];

/** The built-in fold that has the setting `decimalStrings`. */
export const TOTALS_FOLD = "totals-by-key";

/** The settings that only some built-in folds have, as clients see them. */
export interface ExtrasJson {
  readonly numeric_keys?: boolean;
  readonly decimal_strings?: boolean;
}

/** Returns those of {@linkcode ExtrasJson} that this fold has. */
export function extrasJsonOf(
  { fold, numericKeys = false, decimalStrings = false }: FoldSettings,
): ExtrasJson {
  return {
    ...KEYED_FOLDS.includes(fold) && { numeric_keys: numericKeys },
    ...fold === TOTALS_FOLD && { decimal_strings: decimalStrings },
  };
}

/** A state above this size is stored less often, because the whole state is written each time. */
const LARGE_STATE_BYTES = 1024 * 1024;

/** The fold of a bucket. */
export interface BucketFold {
  /** Log index of the entry that made this change in the bucket's home group. */
  readonly version: number;
  /** undefined if the bucket's fold was removed. */
  readonly settings: FoldSettings | undefined;
  /** Whether all groups have this version. Only the home group tracks this. */
  isSettled: boolean;
  /**
   * The version of the last change that has discarded states, so that a group notices it even if it
   * misses that version. 0 if a fold was only replaced, which groups with older rules must refuse.
   */
  readonly discardedIn?: number | undefined;
  /**
   * In this group, the states in objects below these numbers are discarded: those of JSON streams,
   * and those of other streams.
   */
  readonly discardedBelow?: PerType | undefined;
  /** The same for small objects, as log indexes. */
  readonly discardedBefore?: PerType | undefined;
  /**
   * If a module has replaced others: the digest of the first one. It stays the name of the states,
   * because the rows of parked streams have it.
   */
  readonly stateName?: string | undefined;
}

/** A number for JSON streams, and one for other streams. */
export interface PerType {
  readonly json: number;
  readonly bytes: number;
}

/** A change to a bucket's fold that isn't in all groups yet. */
export interface UnsettledFold {
  readonly bucket: string;
  readonly version: number;
  readonly settings: FoldSettings | undefined;
  readonly discardedIn?: number | undefined;
}

/** The code of a fold that a client has uploaded. */
export interface Module {
  readonly bytes: Uint8Array;
  /** Number of folds that use it. */
  uses: number;
}

/** All folds of a group. */
export class FoldTable {
  /** The uploaded modules, by digest. */
  readonly modules = new Map<string, Module>();
  readonly buckets = new Map<string, BucketFold>();
  /** The resident streams that have their own fold. `parkedOwn` counts the parked ones that do. */
  readonly own = new Set<Stream>();
  parkedOwn = 0;
  /** Streams with enough new messages that their state should be stored. */
  readonly due = new Set<Stream>();
  /**
   * Streams whose fold state must be stored soon, because a retention limit is waiting to delete
   * their messages. The value is the position up to which it will delete.
   */
  readonly blockingRetention = new Map<Stream, number>();
  /** Streams whose fold has failed. */
  readonly failed = new Set<Stream>();
  /** Streams that a fold doesn't trim, because it has used none of their messages. */
  readonly unused = new Set<Stream>();
  #moduleBytes = 0;
  /** Number of streams that use a module as their own fold, by bucket and digest. */
  readonly #ownModules = new Map<string, Map<string, number>>();

  /** Whether any stream can have a fold. */
  get any(): boolean {
    return this.ownCount > 0 || this.buckets.size > 0;
  }

  /** Number of streams with their own fold. */
  get ownCount(): number {
    return this.own.size + this.parkedOwn;
  }

  /** Size of all modules. */
  moduleBytes(): number {
    return this.#moduleBytes;
  }

  of(stream: Stream): StreamFold | undefined {
    const own = stream.rare?.fold;
    if (own !== undefined) return own;
    const found = this.buckets.get(stream.bucket.id);
    if (found?.settings === undefined || !supports(found.settings, stream)) return undefined;
    if (isDraft(stream.key)) return undefined;
    // Bucket folds get odd versions, so that they can't collide with those of stream folds.
    return { version: 2 * found.version + 1, settings: found.settings };
  }

  /**
   * Whether a stream is compacted: a read from its beginning returns the rows of the fold's state
   * instead of the original messages.
   */
  isCompacted(stream: Stream | undefined): stream is Stream {
    if (!this.any || stream === undefined || stream.softDeleted || stream.tail === 0) return false;
    return this.of(stream)?.settings.fold === COMPACTING_FOLD;
  }

  /** Whether a stream has enough new messages that its state should be stored. */
  isDue(stream: Stream): boolean {
    const fold = this.of(stream);
    return fold !== undefined && stream.rare?.folded?.failure === undefined &&
      !stream.softDeleted &&
      stream.tail - foldedTo(stream) >= storeAfter(stream, fold) && !isDraft(stream.key);
  }

  /** Updates `due`, `failed` and `unused`. Call this after changes to the stream or its fold. */
  refresh(stream: Stream): void {
    const progress = stream.rare?.folded;
    if (this.isDue(stream)) this.due.add(stream);
    else this.due.delete(stream);
    // A soft-deleted stream only remains for its forks, and its fold can't be repaired.
    if (progress?.failure !== undefined && !stream.softDeleted) this.failed.add(stream);
    else if (this.failed.size > 0) this.failed.delete(stream);
    if (progress?.stored?.isUnused && !stream.softDeleted) this.unused.add(stream);
    else if (this.unused.size > 0) this.unused.delete(stream);
  }

  /**
   * Counts a use of a module. Adds the module from `body` if it is new. Returns false if there is
   * no space for it.
   *
   * @param isDecided whether another group has already decided on the fold, so that it must be
   * accepted
   */
  use({ fold }: FoldSettings, body: Body | undefined, isDecided: boolean = false): boolean {
    const known = this.modules.get(fold);
    if (known !== undefined) known.uses++;
    else if (body !== undefined) {
      const { slab, start, end } = body.data;
      if (!isDecided && this.#moduleBytes + end - start > MODULE_BYTES_MAX) return false;
      this.addModule(copyText(fold), slab.bytes.slice(start, end), 1);
    }
    return true;
  }

  /**
   * Counts a stream that gets (+1) or loses (-1) its own fold. Call this while the fold's module is
   * still in `modules`, or nothing is counted.
   */
  countOwn({ bucket: { id } }: Stream, { fold }: FoldSettings, change: 1 | -1): void {
    if (this.modules.has(fold)) this.setOwnUses(id, fold, this.ownUses(id, fold) + change);
  }

  /** Returns how many streams of the bucket `id` use the module `fold` as their own fold. */
  ownUses(id: string, fold: string): number {
    return this.#ownModules.get(id)?.get(fold) ?? 0;
  }

  setOwnUses(id: string, fold: string, count: number): void {
    const counts = this.#ownModules.get(id) ?? new Map<string, number>();
    if (count > 0) counts.set(copyText(fold), count);
    else counts.delete(fold);
    if (counts.size > 0) this.#ownModules.set(id, counts);
    else this.#ownModules.delete(id);
  }

  /** Returns the digests of the modules that streams of a bucket have as their own folds. */
  ownModulesIn(bucket: string): Iterable<string> {
    return this.#ownModules.get(bucket)?.keys() ?? [];
  }

  /** Returns the total size of these folds' uploaded modules. Built-in folds count as 0. */
  bytesOf(folds: Iterable<string>): number {
    let bytes = 0;
    for (const fold of folds) bytes += this.modules.get(fold)?.bytes.length ?? 0;
    return bytes;
  }

  /** Stores an uploaded module, replacing any that has the same digest. */
  addModule(digest: string, bytes: Uint8Array, uses: number): void {
    this.#moduleBytes += bytes.length - (this.modules.get(digest)?.bytes.length ?? 0);
    this.modules.set(digest, { bytes, uses });
  }

  /** Decrements a module's reference count, and removes the module when it reaches 0. */
  release(settings: FoldSettings | undefined): void {
    const module = settings && this.modules.get(settings.fold);
    if (settings === undefined || module === undefined || --module.uses > 0) return;
    this.modules.delete(settings.fold);
    this.#moduleBytes -= module.bytes.length;
  }

  /** Forgets a stream that has ended, or was parked. */
  unregister(stream: Stream): void {
    this.own.delete(stream);
    this.due.delete(stream);
    this.blockingRetention.delete(stream);
    this.failed.delete(stream);
    this.unused.delete(stream);
  }

  /** Removes the fold of a stream that has ended. */
  remove(stream: Stream): void {
    if (stream.rare?.fold === undefined) return;
    this.countOwn(stream, stream.rare.fold.settings, -1);
    this.release(stream.rare.fold.settings);
  }

  /** Makes the home group send these buckets' folds to all groups again, after a recovery. */
  restart(buckets: readonly string[], version: number): void {
    for (const id of buckets) {
      const fold = this.buckets.get(id);
      if (fold !== undefined) this.buckets.set(id, { ...fold, version, isSettled: false });
    }
  }

  /** Returns changes to folds of buckets that this home group must send to the other groups. */
  unsettled(): UnsettledFold[] {
    return Array.from(this.buckets)
      .filter(([, { isSettled }]) => !isSettled)
      .map(([bucket, { version, settings, discardedIn }]) => (
        { bucket, version, settings, ...discardedIn !== undefined && { discardedIn } }
      ));
  }
}

/**
 * Returns after how many bytes of new messages a state is stored. The whole state is written each
 * time, so this happens less often for large ones.
 */
export function storeAfter({ rare }: Stream, { settings }: StreamFold): number {
  const { length } = rare?.folded?.stored ?? rare?.snapshot ?? { length: 0 };
  return Math.max(settings.storeEvery, length > LARGE_STATE_BYTES ? length / 4 : 0);
}

/**
 * Returns the position up to which the last stored state of a stream's fold covers its messages.
 */
export function foldedTo(stream: Stream): number {
  return Math.max(stream.rare?.folded?.stored?.position ?? 0, earliestOf(stream));
}

/**
 * Returns the first position that the fold of a stream still needs, or Infinity without a fold. A
 * failed fold still needs its messages, because it continues once it is repaired.
 */
export function neededFrom(folds: FoldTable, stream: Stream): number {
  return folds.any && folds.of(stream) !== undefined ? foldedTo(stream) : Infinity;
}

/** Whether a stream's fold has failed, and the state from just before the failure is stored. */
export function isStuck(stream: Stream): boolean {
  return foldedTo(stream) >= (stream.rare?.folded?.failure?.position ?? Infinity);
}

/** Clears a fold's failure once the message that caused it is deleted, so the fold continues. */
export function continueFold(folds: FoldTable, stream: Stream): void {
  const progress = stream.rare?.folded;
  if (progress?.failure === undefined || progress.failure.position >= earliestOf(stream)) return;
  rareOf(stream).folded = { stored: progress.stored };
  folds.refresh(stream);
}

/** Whether a fold supports the content type of a stream. */
export function supports({ takes }: FoldSettings, { type }: Stream): boolean {
  switch (takes) {
    case "all":
      return true;
    case "json":
      return type.json;
    case "bytes":
      return !type.json;
  }
}

/**
 * Returns the number of the StreamSnapshot that a fold starts with, or 0 without one. If a client
 * publishes another one, the fold starts again. A fold with `trims` publishes the snapshots itself
 * and continues.
 */
export function originOf({ rare }: Stream, { settings }: StreamFold): number {
  return settings.trims ? 0 : rare?.snapshot?.number ?? 0;
}
