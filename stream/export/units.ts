/**
 * Divides an export into units, so that some streams can be imported without the others.
 *
 * A _unit_ is a record with the items that belong to it, such as a stream with its data. A unit is
 * looked up by its _labels_, and _needs_ the units with certain other labels. Records that no
 * stream needs, such as leases, have no label. Backups store hashes of the labels
 * (`storage/backups/state_index.ts`), so changing labels needs a new {@linkcode LABELS_VERSION}.
 *
 * @module
 */

import { decodeCbor } from "../codec/cbor.ts";
import { bucketOf } from "../write/buckets.ts";
import { encodeItem } from "./export.ts";
import { ITEM_BYTES_MAX, ITEM_HEADER_BYTES, readItems, readUint32, TAG_RECORD } from "./framing.ts";
import { damaged } from "./layout.ts";
import { fieldsOf, nameOf, type RecordName, type RecordOf, recordOf } from "./records.ts";
import { keyOf, referencesOf } from "./stream_fields.ts";

/** Version of the labeling scheme. Increase it whenever the labels of units change. */
export const LABELS_VERSION = 1;

/** Maximum size of the lookup index that a backup stores in the last record of an export. */
export const INDEX_BYTES_MAX: number = ITEM_BYTES_MAX - 64;

/** Objects with neighboring numbers share a label, because they are mostly in the same record. */
const OBJECTS_PER_LABEL = 64;

/** All kinds of labels. */
export const LABELS = {
  head: "head",
  /**
   * Subscriptions with their cursors and open dead letters. The head has this label, too, so a
   * reader can detect an older index that lacks it.
   */
  subscriptions: "subscriptions",
  /** Returns the label for a stream's key, or for a key prefix that ends with a slash. */
  streams: (name: string): string => `/${name}`,
  bucket: (id: string): string => `bucket ${id}`,
  module: (digest: string): string => `module ${digest}`,
  object: (number: number): string => `object ${Math.floor(number / OBJECTS_PER_LABEL)}`,
  /** Label of the ranges of an object that are still kept in memory, or of a hot small one. */
  pinnedObject: (number: number): string => `pinned ${number}`,
  pinnedRange: (number: number, at: number): string => `pinned ${number} ${at}`,
  /**
   * Label of a stream's scheduled messages.
   *
   * @param stream the log index at which the stream was created
   */
  waiting: (stream: number): string => `waiting ${stream}`,
};

interface Role<R> {
  /**
   * Returns the labels of the unit that this record begins. Absent if records of this kind belong
   * to the preceding unit.
   */
  readonly labels?: (fields: R) => readonly string[];
  readonly needs?: (fields: R) => readonly string[];
}

const FOLLOWS: Role<unknown> = {};
const UNNEEDED: Role<unknown> = { labels: () => [] };
const SUBSCRIPTIONS: Role<unknown> = { labels: () => [LABELS.subscriptions] };
const RANGES: Role<RecordOf<"cold">> = {
  needs: ({ rows }) =>
    rows.flatMap(({ number, at }) => [LABELS.object(number), LABELS.pinnedRange(number, at)]),
};

const ROLES: { readonly [N in RecordName]: Role<RecordOf<N>> } = {
  head: { labels: () => [LABELS.head, LABELS.subscriptions] },
  bucket: { labels: ({ id }) => [LABELS.bucket(id)] },
  bucketFold: {
    labels: ({ bucket }) => [LABELS.bucket(bucket)],
    needs: ({ settings }) => settings ? [LABELS.module(settings.fold)] : [],
  },
  module: { labels: ({ digest }) => [LABELS.module(digest)] },
  objects: { labels: ({ rows }) => rows.map(({ number }) => LABELS.object(number)) },
  pinned: {
    labels: ({ number, at }) => [LABELS.pinnedObject(number), LABELS.pinnedRange(number, at)],
  },
  smallObjects: {
    labels: ({ rows }) => rows.map(({ number }) => LABELS.object(number)),
    needs: ({ rows }) =>
      rows.flatMap(({ within, at }) => [LABELS.object(within), LABELS.pinnedRange(within, at)]),
  },
  hotObject: { labels: ({ number }) => [LABELS.pinnedObject(number)] },
  path: { labels: ({ key }) => [LABELS.streams(key)] },
  waiting: { labels: ({ rows }) => rows.map(({ stream }) => LABELS.waiting(stream)) },
  stream: { labels: labelsOfStream, needs: needsOfStream },

  cold: RANGES,
  timedCold: RANGES,
  producers: FOLLOWS,
  inputs: FOLLOWS,
  quotas: FOLLOWS,
  chunks: FOLLOWS,
  timedChunks: FOLLOWS,
  batch: FOLLOWS,

  end: UNNEEDED,
  tombstone: UNNEEDED,
  errand: UNNEEDED,
  condemned: UNNEEDED,
  staged: UNNEEDED,
  placement: UNNEEDED,
  intendedSize: UNNEEDED,
  termStarts: UNNEEDED,
  keys: UNNEEDED,
  subscription: SUBSCRIPTIONS,
  subscriptionLinks: SUBSCRIPTIONS,
  leases: UNNEEDED,
  cursorSet: SUBSCRIPTIONS,
  cursorSetLinks: SUBSCRIPTIONS,
  cursors: SUBSCRIPTIONS,
  closedCursorSet: UNNEEDED,
  retries: UNNEEDED,
  troubles: UNNEEDED,
  deletedEvents: UNNEEDED,
  failedEvents: UNNEEDED,
  turns: UNNEEDED,
  decisions: UNNEEDED,
  openLetters: SUBSCRIPTIONS,
  adoptedLetters: SUBSCRIPTIONS,
  discardedLetters: UNNEEDED,
  risks: UNNEEDED,
  groupLosses: UNNEEDED,
  holds: SUBSCRIPTIONS,
  cutStreams: UNNEEDED,
  retryFailures: UNNEEDED,
  transfer: UNNEEDED,
  tables: { labels: () => [LABELS.head] },
  deletedStreams: { labels: () => [LABELS.head] },
  totals: UNNEEDED,
  objectTotals: UNNEEDED,
  bucketTotals: UNNEEDED,
  moduleTotals: UNNEEDED,
  ownModuleTotals: UNNEEDED,
};

/** A decoded record, with its position in a part of an export. */
export interface PlacedRecord {
  /** Byte position of the record's item header. */
  readonly at: number;
  readonly name: RecordName;
  readonly record: unknown[];
}

/** Decodes the records in a sequence of complete items. @throws Error if they are damaged */
export function recordsIn(items: Uint8Array): PlacedRecord[] {
  const records: PlacedRecord[] = [];
  const length = readItems(items, {
    raw() {},
    record(content) {
      const record = decodeCbor(content);
      if (!Array.isArray(record)) throw damaged("a record is no list");
      const at = content.byteOffset - items.byteOffset - ITEM_HEADER_BYTES;
      records.push({ at, name: nameOf(record), record });
    },
  });
  if (length < items.length) throw damaged("ends within an item");
  return records;
}

/** Returns the labels of the unit that this record begins; undefined if it begins no unit. */
export function labelsOf({ name, record }: PlacedRecord): readonly string[] | undefined {
  return (ROLES[name] as Role<unknown>).labels?.(fieldsOf(name, record));
}

/**
 * Returns the labels of the units that a record depends on. The export may not contain them all.
 */
export function needsOf({ name, record }: PlacedRecord): readonly string[] {
  return (ROLES[name] as Role<unknown>).needs?.(fieldsOf(name, record)) ?? [];
}

/** The units that begin in one part of an export. */
export interface FoundUnits {
  readonly units: readonly { readonly at: number; readonly labels: readonly string[] }[];
  /** Position of the export's `end` record, if this part contains it. */
  readonly endAt: number | undefined;
}

/** Finds the units that begin in `piece`, which must be one part from `GroupState.export`. */
export function unitsIn(piece: Uint8Array): FoundUnits {
  const records = recordsIn(piece);
  const end = records.at(-1)?.name === "end" ? records.pop() : undefined;
  const units = [];
  for (const record of records) {
    const labels = labelsOf(record);
    if (labels !== undefined) units.push({ at: record.at, labels });
  }
  return { units, endAt: end?.at };
}

/** Returns a copy of `end`, the encoded last record of an export, with a lookup index added. */
export function endWith(end: Uint8Array, index: Uint8Array): Uint8Array {
  return encodeItem(
    recordOf("end", { ...fieldsOf("end", recordsIn(end)[0]?.record ?? []), index }),
  );
}

/**
 * Returns the lookup index in an export's last record. Returns undefined unless `bytes` is exactly
 * that record and contains an index.
 */
export function indexIn(bytes: Uint8Array): Uint8Array | undefined {
  const isOneItem = bytes[0] === TAG_RECORD &&
    readUint32(bytes, 1) === bytes.length - ITEM_HEADER_BYTES;
  const [only] = isOneItem ? recordsIn(bytes) : [];
  return only?.name === "end" ? fieldsOf("end", only.record).index : undefined;
}

/** Returns labels for a stream's key, and for each prefix of it that ends with a slash. */
function labelsOfStream(record: unknown[]): string[] {
  const key = keyOf(record), labels = [LABELS.streams(key)];
  for (let end = key.indexOf("/") + 1; end > 0; end = key.indexOf("/", end) + 1) {
    labels.push(LABELS.streams(key.slice(0, end)));
  }
  return labels;
}

function needsOfStream(record: unknown[]): string[] {
  const { index, source, fold, objects } = referencesOf(record);
  return [
    LABELS.bucket(bucketOf(keyOf(record))),
    LABELS.waiting(index),
    ...source === undefined ? [] : [LABELS.streams(source)],
    ...fold === undefined ? [] : [LABELS.module(fold)],
    ...objects.flatMap((number) => [LABELS.object(number), LABELS.pinnedObject(number)]),
  ];
}
