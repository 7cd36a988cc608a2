/**
 * The records of a stored state. Writing and reading them follows from {@linkcode RECORDS}.
 *
 * A record is a CBOR array: the number of its kind, its fields in order, and perhaps any number of
 * rows. Fields without a value are `null`.
 *
 * To store something new, add a field to the end of its record: `since(VERSION, optional(TYPE))`,
 * with the command version that introduces it. It's left out as long as no field of this version has
 * a value, so older releases can still read the record, and old records are read without it. The
 * type checker then finds where to write and to read it, except for the functions that copy the fields
 * of frequent rows. `stream/stored_state_test.ts` shows that all older layouts stay as they are; add a
 * command to its history.
 *
 * @module
 */

import type {
  BucketPolicy,
  FoldSettings,
  Loss,
  ParallelSettings,
  ProducerStamp,
  Retention,
} from "../commands.ts";
import { DELIVERY_KINDS } from "../subscriptions/deliveries.ts";
import {
  bytes,
  damaged,
  flag,
  group,
  Layout,
  list,
  number,
  oneOf,
  optional,
  or,
  type Rows,
  rows,
  since,
  text,
  type Type,
  type Types,
  type TypesOf,
  type Values,
  values,
  type ValuesOf,
} from "./layout.ts";

/** The fields that identify a request of an idempotent producer. */
export const producer = { id: text, epoch: number, seq: number } satisfies TypesOf<ProducerStamp>;

/** How a stream is folded. */
export const foldSettings = {
  fold: text,
  contentType: text,
  takes: oneOf("json", "bytes", "all"),
  storeEvery: number,
  trims: flag,
  numericKeys: since(23, optional(flag)),
  decimalStrings: since(24, optional(flag)),
} satisfies TypesOf<FoldSettings>;

/** Settings of a subscription with `concurrency`, which lets several workers run at once. */
const parallel = {
  concurrency: number,
  maxAttempts: optional(number),
  deadLetters: optional(text),
} satisfies TypesOf<ParallelSettings>;

const loss = { messages: number, atMs: number, key: text } satisfies TypesOf<Loss>;

/** The retention limits of a stream or bucket. */
export const retention: Type<Retention> = group(
  {
    maxAgeSeconds: optional(number),
    maxBytes: optional(number),
  } satisfies TypesOf<Retention>,
);

/** A range of a stream in an object. */
const coldRange = { from: number, to: number, number, at: number, rowBytes: number };

/** Maximum number of appends whose lengths one record lists. */
export const CHUNKS_PER_RECORD = 512;

/** Maximum size of a part of raw data. */
export const RAW_BYTES_MAX = 64 * 1024;

/** All kinds of records. Their numbers are part of stored data, so never reuse one. */
export const RECORDS = {
  /** The first record. */
  head: record(0, {
    magic: text,
    /** Version of the export. */
    version: number,
    group: number,
    formation: text,
    index: number,
    stampMs: number,
    commandVersion: since(2, or(number, 1)),
    /** One row for each time that the cluster was recovered from a backup. */
    rows: rows(Infinity, { formation: text, index: number, number }),
  }),
  bucket: record(1, {
    id: text,
    phase: oneOf("open", "closed"),
    version: number,
    action: optional(oneOf("create", "delete", "end", "retain")),
    intentVersion: number,
    groups: since(6, optional(list(number))),
    retention: since(6, optional(retention)),
    policy: since(
      16,
      optional(
        group(
          {
            ttlSeconds: optional(number),
            folderBytes: optional(number),
            hasQuotas: flag,
          } satisfies TypesOf<BucketPolicy>,
        ) as Type<BucketPolicy>,
      ),
    ),
  }),
  /** A deleted bucket. */
  tombstone: record(2, { id: text, version: number, stampMs: number }),
  /** A path that is reserved for a fork in another group, or linked to it. */
  path: record(3, { key: text, target: number, token: number, deadlineMs: number, linked: flag }),
  /** A reminder to remove another group's link to a fork, because the fork no longer exists. */
  errand: record(4, { key: text, home: number, token: number }),
  /** A stream. `STREAM_FIELDS` in `stream_fields.ts` lists the fields of this record. */
  stream: described(5),
  /**
   * The producers of the stream whose record precedes this one. The `chunks` and `batch` records
   * below also belong to the preceding stream.
   */
  producers: record(6, {
    rows: rows(64, { ...producer, usedMs: number }, (to, from) => {
      to.id = from.id;
      to.epoch = from.epoch;
      to.seq = from.seq;
      to.usedMs = from.usedMs;
    }),
  }),
  /** Lengths of appends with one message each. Their bytes follow. */
  chunks: record(7, { rows: values(CHUNKS_PER_RECORD, number) }),
  /** An append of several messages. The messages' end positions and data follow this record. */
  batch: record(8, { length: number, count: number, timeMs: since(6, or(number, 0)) }),
  /** The last record, with the number of items before it. */
  end: record(9, {
    items: number,
    /**
     * An index for finding single streams in the export. Only backups have it, whatever their
     * command version. See `storage/backups/state_index.ts`.
     */
    index: since(1, optional(bytes)),
  }),
  /** Object numbers that no new object may use: those below `watermark`, and those in `rows`. */
  condemned: record(10, { watermark: number, rows: values(4096, number) }),
  objects: record(11, {
    rows: rows(512, { number, term: number, length: number, unreferencedMs: optional(number) }),
  }),
  /** Cold ranges of the preceding stream, and the position where its hot data starts. */
  cold: record(12, {
    start: number,
    rows: rows(
      512,
      coldRange,
      (to, from) => {
        to.from = from.from;
        to.to = from.to;
        to.number = from.number;
        to.at = from.at;
        to.rowBytes = from.rowBytes;
      },
    ),
  }),
  /** A range that was flushed to an object but is still kept in memory. Its data follows. */
  pinned: record(13, { number, at: number, start: number }),
  /** Small objects that are flushed. Since command version 24. */
  smallObjects: record(57, {
    rows: rows(64, { number, length: number, within: number, at: number }),
  }),
  /** A small object that is hot. Its bytes follow. Since command version 24. */
  hotObject: record(58, { number, length: number }),
  /** An object that is uploaded in parts, and is still incomplete or not yet published. */
  staged: record(14, { number, staged: number, unreferencedMs: optional(number) }),

  // Since command version 3.
  subscription: record(15, {
    id: text,
    version: number,
    createdAtMs: number,
    digest: text,
    delivery: oneOf(...DELIVERY_KINDS),
    pattern: optional(text),
    url: optional(text),
    wakeStream: optional(text),
    leaseMs: number,
    description: optional(text),
    origin: text,
    revision: number,
    isSettled: flag,
    isDeleted: flag,
    generation: number,
    wakeId: text,
    finishedId: text,
    phase: oneOf("idle", "waking", "held"),
    worker: text,
    untilMs: number,
    failures: number,
    retryMs: number,
    problem: text,
    /**
     * A flat list of pairs: a group with new events, and the number that identifies its backlog.
     */
    work: list(number),
    over: list(number),
    creator: since(5, optional(text)),
    groups: since(6, optional(list(number))),
    parallel: since(6, optional(group(parallel))),
    past: since(6, optional(number)),
    failingMs: since(8, optional(number)),
    loss: since(14, optional(group(loss))),
    copyOf: since(16, optional(text)),
  }),
  /** Keys of the streams that the preceding subscription links explicitly. */
  subscriptionLinks: record(16, { rows: values(1500, text) }),
  cursorSet: record(17, {
    id: text,
    version: number,
    home: number,
    revision: number,
    pattern: optional(text),
    wakeStream: optional(text),
    since: number,
    offeredMs: number,
    isOver: flag,
    isReported: flag,
    generation: number,
    queue: since(
      6,
      optional(group({ ...parallel, givenUpElse: number, failingMs: since(8, optional(number)) })),
    ),
    past: since(
      6,
      optional(
        group({
          mark: number,
          end: number,
          sinceMs: number,
          after: since(17, optional(text)),
          hasSnapshots: since(24, optional(flag)),
          marksCuts: since(25, optional(flag)),
        }),
      ),
    ),
    begun: since(7, optional(list(number))),
    loss: since(14, optional(group(loss))),
  }),
  /** Keys of the streams that the preceding cursor set links explicitly. */
  cursorSetLinks: record(18, { rows: values(1500, text) }),
  cursors: record(19, {
    rows: rows(300, {
      key: text,
      position: number,
      claimedBy: number,
      offered: number,
      sinceMs: number,
    }),
  }),
  /** A cursor set that was removed. */
  closedCursorSet: record(20, { id: text, revision: number, stampMs: number }),
  /** The cluster's signing keys, and whether webhooks are allowed after a recovery. */
  keys: record(21, { version: number, keys: text, resumedAt: number, resumedBeside: text }),

  // Since command version 4.
  /** A part of a module. */
  module: record(22, { digest: text, part: bytes }),
  bucketFold: record(23, {
    bucket: text,
    version: number,
    isSettled: flag,
    settings: optional<FoldSettings>(group(foldSettings)),
    discardedIn: since(23, optional(number)),
    discardedBelow: since(23, optional(group({ json: number, bytes: number }))),
    stateName: since(23, optional(text)),
    discardedBefore: since(24, optional(group({ json: number, bytes: number }))),
  }),

  // Since command version 6.
  placement: record(24, { version: number, table: text }),
  /** How far the preceding stream has processed each of its input streams (`write/inputs.ts`). */
  inputs: record(25, { rows: rows(64, { input: text, position: text }) }),
  /** Leases of the preceding subscription. */
  leases: record(26, {
    rows: rows(300, {
      generation: number,
      wakeId: text,
      worker: text,
      group: number,
      after: number,
      untilMs: number,
      isOver: flag,
    }),
  }),
  /** Events that the preceding cursor set is retrying. */
  retries: record(31, {
    rows: rows(300, {
      key: text,
      from: number,
      to: number,
      claimedBy: number,
      expiries: number,
    }),
  }),
  /** Streams of the preceding cursor set whose next event has failed. */
  troubles: record(27, {
    rows: rows(300, {
      key: text,
      position: number,
      failures: number,
      expiries: number,
      error: text,
      end: optional(number),
      untilMs: number,
    }),
  }),
  /**
   * Cold ranges of the preceding stream, each with the append times of its first and last message.
   * `start` is the position where the stream's hot data starts.
   */
  timedCold: record(28, {
    start: number,
    rows: rows(512, { ...coldRange, firstMs: number, lastMs: number }, (to, from) => {
      to.from = from.from;
      to.to = from.to;
      to.number = from.number;
      to.at = from.at;
      to.rowBytes = from.rowBytes;
      to.firstMs = from.firstMs;
      to.lastMs = from.lastMs;
    }),
  }),
  /**
   * Lengths and times of appends with one message each. Their bytes follow. Each time is in ms
   * since the previous row, or since 1970 in the first row.
   */
  timedChunks: record(29, {
    rows: rows(CHUNKS_PER_RECORD, { length: number, afterMs: number }, (to, from) => {
      to.length = from.length;
      to.afterMs = from.afterMs;
    }),
  }),
  /** For each stream of the preceding cursor set, the bytes of events that were deleted. */
  deletedEvents: record(30, { rows: rows(300, { key: text, bytes: number }) }),

  // Since command version 8.
  /** End positions of the events that the preceding cursor set has given up. */
  failedEvents: record(32, { rows: rows(1000, { key: text, to: number }) }),
  /**
   * For each lease of the preceding cursor set that is no longer on its first stream: how many
   * streams it has had before.
   */
  turns: record(33, { rows: rows(1000, { generation: number, turn: number }) }),

  // Since command version 11.
  intendedSize: record(34, { voters: number, copies: number }),

  // Since command version 12.
  /**
   * For failed events of the preceding cursor set: whether to retry after a custom pause or to give
   * up, instead of using the standard backoff.
   */
  decisions: record(40, {
    rows: rows(300, { key: text, decision: oneOf("pause", "give_up", "block") }),
  }),
  /**
   * Scheduled messages. These records come after all streams. `stream` is the log index at which
   * the message's stream was created.
   */
  waiting: record(35, {
    isHeld: flag,
    rows: rows(32, {
      stream: number,
      atMs: number,
      index: number,
      key: optional(text),
      sender: optional(text),
      data: bytes,
      lengthsBytes: number,
    }),
  }),

  // Since command version 14.
  /** Unresolved dead letters of the preceding cursor set. */
  openLetters: record(41, {
    rows: rows(300, {
      key: text,
      from: number,
      to: number,
      sinceMs: number,
      isRetried: flag,
      /** `incarnation` and `offset` say where the dead letter is in its dead-letter stream. */
      incarnation: text,
      offset: number,
      isReplay: flag,
    }),
  }),
  /**
   * End positions of events whose dead letters predate command version 14, and which the preceding
   * cursor set has since begun to track. See `subscriptions/letters.ts`.
   */
  adoptedLetters: record(42, { rows: rows(300, { key: text, to: number }) }),
  /** The last discarded letters of the preceding cursor set. Since command version 23. */
  discardedLetters: record(56, { rows: values(300, text) }),
  /**
   * Events that were deleted while a worker of the preceding cursor set may have been processing
   * them. They only count as lost if that worker doesn't acknowledge them.
   */
  risks: record(43, {
    rows: rows(300, { generation: number, key: text, from: number, to: number, messages: number }),
  }),
  /**
   * For each group: how many events of the preceding subscription were deleted before a worker had
   * processed them.
   */
  groupLosses: record(44, { rows: rows(1000, { group: number, messages: number }) }),

  // Since command version 16.
  /**
   * Copied streams whose events the preceding cursor set withholds from workers until they are
   * released.
   */
  holds: record(45, { rows: rows(300, { key: text, position: number, endsAtAppend: flag }) }),
  /** Folders of the preceding bucket that have their own quota. */
  quotas: record(47, { rows: rows(300, { folder: text, bytes: number }) }),
  transfer: record(46, { id: text, json: text }),

  // Since command version 17, see `parking/items.ts`.
  /** Ids of the tables with parked streams, the newest first. */
  tables: record(48, { rows: values(1000, text) }),
  /** Tombstones: keys whose rows in the tables of parked streams are obsolete. */
  deletedStreams: record(49, { rows: values(1000, text) }),
  totals: record(50, { streams: number, ownFolds: number }),
  objectTotals: record(51, {
    rows: rows(512, { number, references: number, liveBytes: number, isSnapshot: flag }),
  }),
  bucketTotals: record(52, {
    rows: rows(512, {
      id: text,
      streams: number,
      bytes: number,
      inputBytes: number,
      overhead: number,
    }),
  }),
  moduleTotals: record(53, { rows: rows(512, { digest: text, uses: number }) }),
  ownModuleTotals: record(54, { rows: rows(512, { bucket: text, digest: text, uses: number }) }),

  // Since command version 20.
  termStarts: record(55, {
    rows: rows(256, { term: number, index: number, stampMs: number, previousMs: number }),
  }),

  // Since command version 25.
  /** Keys of the streams in which the preceding cursor set lacks the beginning. */
  cutStreams: record(59, { rows: values(300, text) }),
  /** The last failed retries of the preceding cursor set's open dead letters, oldest first. */
  retryFailures: record(60, {
    rows: rows(100, { key: text, to: number, error: text, atMs: number }),
  }),
};

type Records = typeof RECORDS;

/** The name of a kind of record. */
export type RecordName = keyof Records;

/** The fields of a record. */
export type RecordOf<N extends RecordName> = Records[N] extends RecordKind<infer T> ? T : never;

/** The fields of each row of a record. */
export type RowOf<N extends RecordName> = RecordOf<N> extends
  { readonly rows: readonly (infer T)[] } ? T
  : never;

/** For each kind of record, a function that handles its fields during an import. */
export type RecordReaders = { readonly [N in RecordName]: (fields: RecordOf<N>) => void };

/** A record or raw data. Raw data is only valid until the next call of `apply`. */
export type Item = readonly unknown[] | Uint8Array;

/** A kind of record. */
interface RecordKind<T> {
  readonly number: number;
  /** Undefined if the fields are defined by a `Description` instead, see `description.ts`. */
  readonly layout: Layout | undefined;
  readonly rows: Rows<unknown> | undefined;
  /** Only for the type checker. */
  readonly fields?: T;
}

function record<F extends Readonly<Record<string, Type<unknown> | Rows<unknown>>>>(
  number: number,
  { rows, ...fields }: F,
): RecordKind<ValuesOf<F>> {
  const layout = new Layout(fields as Types);
  return { number, layout, rows: rows as Rows<unknown> | undefined };
}

/**
 * Defines a record whose fields are listed elsewhere, in a `Description`. On import, its handler
 * gets the undecoded array.
 */
function described(number: number): RecordKind<unknown[]> {
  return { number, layout: undefined, rows: undefined };
}

const NAMES: readonly (RecordName | undefined)[] = Object.entries(RECORDS).reduce(
  (names: RecordName[], [name, { number }]) => {
    names[number] = name as RecordName;
    return names;
  },
  [],
);

/** Returns a record as an array. */
export function recordOf<N extends RecordName>(name: N, fields: RecordOf<N>): unknown[] {
  const { number, layout, rows }: RecordKind<unknown> = RECORDS[name];
  if (layout === undefined) return fields as unknown[];
  if (rows === undefined) return layout.write(fields as Values, [number]);
  const last = (fields as { readonly rows: readonly unknown[] }).rows;
  const record = layout.write(fields as Values, [number], last.length > 0);
  for (const row of last) {
    if (rows.layout === undefined) record.push(row);
    else rows.layout.write(row as Values, record, true);
  }
  return record;
}

/** Splits the rows into as many records as needed. Yields no record if there are no rows. */
export function* recordsOf<N extends RecordName>(
  name: N,
  fields: Omit<RecordOf<N>, "rows">,
  rows: Iterable<RowOf<N>>,
): Generator<unknown[], void, void> {
  const max = RECORDS[name].rows?.max ?? 0;
  let part: RowOf<N>[] = [];
  for (const row of rows) {
    part.push(row);
    if (part.length < max) continue;
    yield recordOf(name, { ...fields, rows: part } as unknown as RecordOf<N>);
    part = [];
  }
  if (part.length > 0) yield recordOf(name, { ...fields, rows: part } as unknown as RecordOf<N>);
}

/** Passes the fields of a record to the reader of its kind. @throws Error if it is damaged */
export function readRecord(record: unknown[], readers: RecordReaders): void {
  const name = nameOf(record);
  (readers[name] as (fields: unknown) => void)(fieldsOf(name, record));
}

/** Returns the kind of a record. @throws Error if it is unknown */
export function nameOf(record: unknown[]): RecordName {
  const name = NAMES[record[0] as number];
  if (name === undefined) throw damaged(`a record of kind ${record[0]}`);
  return name;
}

/** Returns the fields of a record of this kind. @throws Error if it is damaged */
export function fieldsOf<N extends RecordName>(name: N, record: unknown[]): RecordOf<N> {
  const { layout, rows }: RecordKind<unknown> = RECORDS[name];
  if (layout === undefined) return record as RecordOf<N>;
  const fields = layout.read(record, 1) as Record<string, unknown>;
  if (rows !== undefined) fields.rows = rows.read(record, 1 + layout.names.length);
  return fields as RecordOf<N>;
}
