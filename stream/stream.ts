/**
 * A stream: its state, its content type, and its changes since readers were last informed.
 *
 * @module
 */

import type { FoldSettings, ObjectName, ProducerStamp, Retention } from "./commands.ts";
import { isDraft } from "./copies/drafts.ts";
import type { CopyMetadata } from "./copies/lineage.ts";
import type { Gaps } from "./gaps.ts";
import type { StreamLog } from "./hot/log.ts";
import type { Outcome, StreamFacts, StreamSnapshot } from "./outcomes.ts";
import type { CachedCursorSets } from "./subscriptions/cursor_set.ts";
import { copyText } from "./text.ts";
import type { Refusal, StreamKey } from "./types.ts";
import type { Bucket } from "./write/buckets.ts";
import type { Producers } from "./write/producers.ts";

/** The source of a fork (protocol §4.2). */
export interface ForkOrigin {
  /** The source stream. It exists at least as long as the fork, but may be soft-deleted. */
  readonly source: Stream;
  /** The position in the source at which the fork starts, before `subOffset` is added. */
  readonly anchor: number;
  /** Whether the request had an offset. Otherwise, the anchor was the source's tail. */
  readonly anchorAsked: boolean;
  readonly subOffset: number;
  /**
   * Whether the fork got its TTL or expiry time from the source, because the request set neither.
   */
  readonly lifetimeInherited: boolean;
  /** Size of the inherited data. */
  readonly inheritedBytes: number;
}

/**
 * Identifies the link to a fork in the group that its path hashes to (`home`). The link is needed
 * because the fork itself is stored in its source's group.
 */
export interface HomeLink {
  readonly home: number;
  readonly token: number;
}

/** The fold of a stream. */
export interface StreamFold {
  /** Identifies this fold among all that the stream has had. */
  readonly version: number;
  readonly settings: FoldSettings;
}

/** A stored fold state that, unlike a StreamSnapshot, doesn't replace the stream's messages. */
export interface StoredState extends ObjectName {
  /** The state contains all messages before this position. */
  readonly position: number;
  readonly digest: string;
  /** Set if a fold with `trims` has skipped all messages, and so hasn't published the state. */
  readonly isUnused?: boolean | undefined;
}

/** A stored state of a fold that the stream no longer has. */
export interface SpareState extends StoredState {
  /** Names the fold that produced the state, see `folds/state_names.ts`. */
  readonly fold: string;
}

/** Why a fold has failed. */
export interface FoldFailure {
  /** Start position of the message that the fold failed on. */
  readonly position: number;
  readonly reason: string;
  readonly detail: string;
  /** The fold's memory limit, if it ran out of memory. Unknown before command version 19. */
  readonly memoryMib?: number | undefined;
}

/** The progress of a stream's fold: its last stored state, and its failure, if any. */
export interface FoldProgress {
  readonly stored?: StoredState | undefined;
  readonly failure?: FoldFailure | undefined;
}

/**
 * Maps each stream whose events this stream stores results for (an input) to the position after the
 * last processed event, as `OFFSET~INCARNATION`.
 */
export type Inputs = Map<string, string>;

/** Fields that most streams don't need. Each has a row in `export/stream_fields.ts`. */
export class RareParts {
  ttlSeconds: number | undefined = undefined;
  /**
   * Whether the TTL is the bucket's default. If so, a repeated create without a TTL still matches
   * this stream.
   */
  hasDefaultTtl: boolean | undefined = undefined;
  expiresAtMs: number | undefined = undefined;
  /** For a stream with a TTL: when its use was last recorded in the log, which restarts the TTL. */
  touchedMs = 0;
  /** The deadline under which the stream is sorted in the deadline queue. Not replicated. */
  queuedMs = 0;
  lastStreamSeq: string | undefined = undefined;
  /**
   * `lastWriteAtMs` and the tail before scheduled messages were delivered. Cleared by any other
   * write. Failbacks use this.
   */
  beforeDeliveries: { readonly ms: number; readonly tail: number } | undefined = undefined;
  producers: Producers | undefined = undefined;
  inputs: Inputs | undefined = undefined;
  /** Memory for all inputs. */
  inputBytes = 0;
  /** The request that has closed the stream, if it had a producer. */
  closedBy: ProducerStamp | undefined = undefined;
  /**
   * While the stream is open: the request with `Stream-Replace` with which it began. No append of
   * that epoch is stored under its sequence number or a lower one.
   */
  replacedBy: ProducerStamp | undefined = undefined;
  fork: ForkOrigin | undefined = undefined;
  link: HomeLink | undefined = undefined;
  /** Number of forks of this stream. */
  forks = 0;
  /** Earliest available position. */
  earliest = 0;
  snapshot: StreamSnapshot | undefined = undefined;
  /** One or two snapshots that wait for subscriptions, see `write/pending_snapshots.ts`. */
  pending: readonly StreamSnapshot[] | undefined = undefined;
  /** A state that doesn't replace its messages, see `write/checkpoints.ts`. */
  checkpoint: StreamSnapshot | undefined = undefined;
  /** The stream's own limits, which take precedence over those of its bucket. */
  retention: Retention | undefined = undefined;
  /** The stream's own fold, which takes precedence over that of its bucket. */
  fold: StreamFold | undefined = undefined;
  /** Progress of the stream's own fold, or of its bucket's fold. */
  folded: FoldProgress | undefined = undefined;
  /** The last state of an earlier fold, which may be the only copy of deleted messages. */
  spare: SpareState | undefined = undefined;
  copy: CopyMetadata | undefined = undefined;
}

/**
 * A stream. A node can have a million of them, so it has few fields. Rare ones are in `rare` and
 * hot data in `log`, and both are undefined at first. Each field has a row in
 * `export/stream_fields.ts`.
 */
export class Stream {
  readonly key: StreamKey;
  readonly bucket: Bucket;
  readonly index: number;
  readonly incarnation: string;
  readonly type: ContentType;
  readonly createdAtMs: number;
  tail = 0;
  closed = false;
  softDeleted = false;
  /** Whether the stream was removed. Some lists can still contain it. */
  ended = false;
  /** Whether this object is only a copy for reading, see `parking/stream_map.ts`. */
  isParked = false;
  lastWriteAtMs: number;
  log: StreamLog | undefined = undefined;
  rare: RareParts | undefined = undefined;
  /** Recovery gaps, see `gaps.ts`. Set once. Streams share the same array if possible. */
  gaps: Gaps = undefined;
  /** Cache of the cursor sets that include this stream, set by the first lookup. Not replicated. */
  cachedCursorSets: CachedCursorSets | undefined = undefined;
  /** Bytes that the stream adds to the size of its bucket, see {@linkcode updateSize}. */
  bytes = 0;
  /** Memory for the stream's scheduled messages in bytes; 0 if it has none. */
  waitingBytes = 0;
  /** Bytes that the stream adds to `streamBytes`, see `GroupData.recount()`. Not replicated. */
  footprint = 0;
  /** Bytes that the stream adds to the overhead of its bucket, see `write/overhead.ts`. */
  overhead = 0;
  /**
   * The number of the last export that needn't copy this stream before a change, because it already
   * has the stream or started before the stream was created.
   */
  exportSeen: number;

  /**
   * @param index log index of its creation, unique in its group forever
   * @param exportSeen number of the last export that has started, which must not include it
   */
  constructor(
    key: StreamKey,
    bucket: Bucket,
    index: number,
    incarnation: string,
    type: ContentType,
    createdAtMs: number,
    exportSeen: number,
  ) {
    this.key = key;
    this.bucket = bucket;
    this.index = index;
    this.incarnation = incarnation;
    this.type = type;
    this.createdAtMs = createdAtMs;
    this.lastWriteAtMs = createdAtMs;
    this.exportSeen = exportSeen;
  }
}

/** Lets an export preserve a stream before it changes. */
export interface ExportHook {
  /** Saves the stream's current state for the export, unless it was already saved or exported. */
  preserve(stream: Stream): void;
}

/** Whether this object is the group's live stream, and has neither ended nor been parked. */
export function isResident({ ended, isParked }: Stream): boolean {
  return !ended && !isParked;
}

/** Returns the rare fields of a stream. Creates them if necessary. */
export function rareOf(stream: Stream): RareParts {
  return stream.rare ??= new RareParts();
}

/** Returns the earliest available position. */
export function earliestOf(stream: Stream): number {
  return stream.rare === undefined ? 0 : stream.rare.earliest;
}

/**
 * Returns where a read from the beginning starts: at the oldest message. If a StreamSnapshot has
 * replaced some messages, this is 0, because the reader needs the snapshot first.
 */
export function beginningOf(stream: Stream): number {
  return stream.rare?.snapshot === undefined ? earliestOf(stream) : 0;
}

const NO_SNAPSHOTS: readonly StreamSnapshot[] = [];

/** Returns the pending snapshots of a stream, the oldest first. */
export function pendingOf(stream: Stream): readonly StreamSnapshot[] {
  return stream.rare?.pending ?? NO_SNAPSHOTS;
}

/** Returns the objects that a stream refers to as a whole: snapshots, checkpoint and states. */
export function wholeObjectsOf(stream: Stream): ObjectName[] {
  const { rare } = stream;
  if (rare === undefined) return [];
  return [rare.snapshot, rare.folded?.stored, rare.spare, rare.checkpoint, ...pendingOf(stream)]
    .filter((object) => object !== undefined);
}

/** Returns the total size of some snapshots. */
export function snapshotBytesOf(snapshots: readonly StreamSnapshot[] | undefined): number {
  return snapshots?.reduce((sum, { length }) => sum + length, 0) ?? 0;
}

/**
 * Returns the size of a stream: its readable bytes, including those that it shares with forks, plus
 * its scheduled messages, pending snapshots and checkpoint.
 */
export function sizeOf({ rare, tail, ended, softDeleted, waitingBytes }: Stream): number {
  const gone = rare === undefined
    ? 0
    : Math.min(tail, rare.earliest) - (rare.snapshot?.length ?? 0) - snapshotBytesOf(rare.pending) -
      (rare.checkpoint?.length ?? 0);
  return ended || softDeleted ? 0 : tail - gone + waitingBytes;
}

/** Updates the size of a stream and its bucket. */
export function updateSize(stream: Stream): void {
  const bytes = sizeOf(stream);
  stream.bucket.bytes += bytes - stream.bytes;
  stream.bytes = bytes;
}

/** Returns the retention limits of a stream, or undefined without any. */
export function retentionOf({ key, rare, bucket }: Stream): Retention | undefined {
  const own = rare?.retention, all = bucket.retention;
  if (all !== undefined && isDraft(key)) return undefined;
  if (own === undefined || all === undefined) return own ?? all;
  return {
    maxAgeSeconds: own.maxAgeSeconds ?? all.maxAgeSeconds,
    maxBytes: own.maxBytes ?? all.maxBytes,
  };
}

/** Returns the current facts of a stream, for responses. */
export function factsOf(stream: Stream): StreamFacts {
  const rare = stream.rare;
  let facts: StreamFacts = {
    incarnation: stream.incarnation,
    contentType: stream.type.text,
    json: stream.type.json,
    tail: stream.tail,
    earliest: rare === undefined ? 0 : rare.earliest,
    closed: stream.closed,
    gaps: stream.gaps,
    ttlSeconds: rare === undefined ? undefined : rare.ttlSeconds,
    expiresAtMs: rare === undefined ? undefined : rare.expiresAtMs,
    createdAtMs: stream.createdAtMs,
    lastWriteAtMs: stream.lastWriteAtMs,
    streamSeq: rare === undefined ? undefined : rare.lastStreamSeq,
    retention: retentionOf(stream),
  };
  const pendingSnapshot = rare?.pending?.at(-1)?.offset;
  if (pendingSnapshot !== undefined) facts = { ...facts, pendingSnapshot };
  if (rare?.fork === undefined) {
    const firstPosition = rare?.copy?.firstPosition;
    return firstPosition === undefined ? facts : { ...facts, firstPosition };
  }
  const { source: { key }, anchor } = rare.fork;
  return { ...facts, origin: { key, anchor } };
}

/** Content type of streams that were created without one. */
export const DEFAULT_CONTENT_TYPE = "application/octet-stream";

const JSON_TYPE = "application/json";

/** Maximum number of interned content types. Any further type is stored once per stream. */
const INTERNED_MAX = 256;
/** Longer content types aren't interned, because interned types are never freed. */
const INTERNED_LENGTH_MAX = 128;

/** A parsed content type. */
export interface ContentType {
  /** As written by the client. */
  readonly text: string;
  /** `type/subtype` in lower case, without parameters. */
  readonly media: string;
  readonly json: boolean;
  /** Whether other streams use the same object. Not replicated. */
  readonly isShared: boolean;
}

/** Returns `type/subtype` in lower case, without parameters. */
export function mediaType(text: string): string {
  const semicolon = text.indexOf(";");
  return (semicolon < 0 ? text : text.slice(0, semicolon)).trim().toLowerCase();
}

/**
 * Whether this is `application/json`. Types with `+json` are handled as bytes, because protocol
 * §9.1 only mentions this one.
 */
export function isJson(text: string): boolean {
  return text === JSON_TYPE || mediaType(text) === JSON_TYPE;
}

/** Whether `text` has the same media type as `type`. */
export function sameMediaType(type: ContentType, text: string): boolean {
  return type.text === text || type.media === mediaType(text);
}

/** Content types that the streams of a group share. */
export class ContentTypes {
  readonly #bySpelling = new Map<string, ContentType>();

  get(text: string): ContentType {
    const known = this.#bySpelling.get(text);
    if (known !== undefined) return known;
    const own = copyText(text);
    const media = mediaType(own);
    const isShared = this.#bySpelling.size < INTERNED_MAX && own.length <= INTERNED_LENGTH_MAX;
    const type: ContentType = { text: own, media, json: media === JSON_TYPE, isShared };
    if (isShared) this.#bySpelling.set(own, type);
    return type;
  }
}

/** Returns an error with the facts of the stream. */
export function refuse(refused: Refusal, stream: Stream): Extract<Outcome, { refused: unknown }> {
  return { refused, facts: factsOf(stream) };
}

/** Records the time of a write. Don't call this for the delivery of a scheduled message. */
export function markWritten(stream: Stream, nowMs: number): void {
  stream.lastWriteAtMs = nowMs;
  if (stream.rare !== undefined) stream.rare.beforeDeliveries = undefined;
}
