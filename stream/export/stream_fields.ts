/**
 * What a RaftSnapshot does with each field of a stream. Writing, copying and reading a stream all
 * follow from the two tables here.
 *
 * Stored rows are in the order of their record, so a new one goes after the last, as
 * `stored(since(VERSION, optional(TYPE)))` with the command version that introduces it. Call
 * `exportHook.preserve()` before a command changes the field, and let a step in
 * `testing/feature_steps_test.ts` set it. If it refers to another record, add it to `referencesOf()`.
 *
 * @module
 */

import type { ObjectName } from "../commands.ts";
import type { CopyMetadata, LineageSegment } from "../copies/lineage.ts";
import { type Gaps, gapsAfter } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import type { StreamSnapshot } from "../outcomes.ts";
import {
  type FoldFailure,
  type ForkOrigin,
  type HomeLink,
  rareOf,
  RareParts,
  type SpareState,
  type StoredState,
  type Stream,
  type StreamFold,
} from "../stream.ts";
import {
  converted,
  derived,
  Described,
  type Description,
  following,
  forConstructor,
  notReplicated,
  several,
  stored,
} from "./description.ts";
import {
  array,
  damaged,
  flag,
  group,
  list,
  number,
  optional,
  since,
  text,
  type Type,
  type TypesOf,
  type ValuesOf,
} from "./layout.ts";
import { logItems } from "./log_items.ts";
import { foldSettings, type Item, producer, RECORDS, recordsOf, retention } from "./records.ts";

/** A stream while it is imported. */
export interface ImportedStream {
  readonly state: GroupData;
  readonly stream: Stream;
  /** Numbers of the recoveries that happened after the stream's record was written. */
  readonly recoveries: readonly number[];
  /** The stream's end position according to its record. The imported data must end exactly here. */
  tail: number;
}

/**
 * An object reference without its `term`, which isn't stored. An import gets `term` from the
 * group's table of objects.
 */
type WithoutTerm<T> = Omit<T, "term">;

const link = { home: number, token: number } satisfies TypesOf<HomeLink>;
const fork = {
  source: text,
  anchor: number,
  anchorAsked: flag,
  subOffset: number,
  lifetimeInherited: flag,
  inheritedBytes: number,
} satisfies TypesOf<Omit<ForkOrigin, "source"> & { source: string }>;
const unnamedSnapshot = {
  offset: number,
  contentType: text,
  number,
  length: number,
  digest: text,
} satisfies TypesOf<Omit<WithoutTerm<StreamSnapshot>, "fold">>;
const snapshot = {
  ...unnamedSnapshot,
  fold: since(23, optional(text)),
} satisfies TypesOf<WithoutTerm<StreamSnapshot>>;
type FlatFold = Omit<StreamFold, "settings"> & StreamFold["settings"];
const fold = { version: number, ...foldSettings } satisfies TypesOf<FlatFold>;
const stateObject = { number, length: number, position: number, digest: text };
const isUnused = since(23, optional(flag));
const storedState = { ...stateObject, isUnused } satisfies TypesOf<WithoutTerm<StoredState>>;
const spareState = { ...stateObject, fold: text, isUnused } satisfies TypesOf<
  WithoutTerm<SpareState>
>;
const segment: Type<LineageSegment> = group({
  incarnation: text,
  shift: number,
  to: number,
  recovery: since(22, optional(text)),
});
const copyMark = {
  revision: number,
  writtenMs: number,
  note: text,
  lineage: list(segment),
  firstPosition: since(24, optional(number)),
} satisfies TypesOf<CopyMetadata>;
const failure = {
  position: number,
  reason: text,
  detail: text,
  memoryMib: since(19, optional(number)),
} satisfies TypesOf<FoldFailure>;

/** The fields of a stream. */
export const STREAM_FIELDS: Description<Stream, ImportedStream> = {
  key: forConstructor(text, (stream) => stream.key),
  index: forConstructor(number, (stream) => stream.index),
  type: forConstructor(text, (stream) => stream.type.text),
  closed: stored(flag),
  softDeleted: stored(flag),
  tail: converted(number, (stream) => stream.tail, (_, tail, imported) => imported.tail = tail),
  createdAtMs: forConstructor(number, (stream) => stream.createdAtMs),
  lastWriteAtMs: stored(number),
  rare: {
    ...converted(optional(array), writeRare, readRare),
    items: ({ rare }, commandVersion) => rare && RARE.itemsAfter(rare, commandVersion),
  },
  gaps: converted(since(2, optional(list(number))), (stream) => stream.gaps, readGaps),

  log: following(({ log }) => log && logItems(log)),
  bucket: derived("the key begins with its id"),
  incarnation: derived("from the index and the recoveries"),
  ended: derived("an export only has streams that exist"),
  bytes: derived("from the tail, the earliest position, StreamSnapshots and `waitingBytes`"),
  waitingBytes: derived("counted while the scheduled messages are read"),
  overhead: derived("from its other fields"),
  isParked: notReplicated("each replica parks streams by itself"),
  footprint: notReplicated("an estimate, which each replica makes for itself"),
  cachedCursorSets: notReplicated("a cache, filled by the next lookup"),
  exportSeen: notReplicated("each replica counts its own exports"),
};

/** The fields that most streams don't need. They are one item in the record of their stream. */
export const RARE_FIELDS: Description<RareParts, ImportedStream> = {
  ttlSeconds: stored(optional(number)),
  expiresAtMs: stored(optional(number)),
  touchedMs: stored(number),
  lastStreamSeq: stored(optional(text)),
  earliest: stored(number),
  closedBy: stored(optional(group(producer))),
  link: stored(optional(group(link))),
  fork: converted(
    optional(group(fork)),
    ({ fork }) => fork && { ...fork, source: fork.source.key },
    readFork,
  ),
  snapshot: converted(
    since<WithoutTerm<StreamSnapshot> | undefined>(1, optional(group(snapshot))),
    (rare) => rare.snapshot,
    readSnapshot,
  ),
  fold: converted(
    since<FlatFold | undefined>(4, optional(group(fold))),
    ({ fold }) => fold && { version: fold.version, ...fold.settings },
    readFold,
  ),
  folded: several(
    converted(
      since<WithoutTerm<StoredState> | undefined>(4, optional(group(storedState))),
      (rare) => rare.folded?.stored,
      readState,
    ),
    converted(
      since<FoldFailure | undefined>(4, optional(group(failure))),
      (rare) => rare.folded?.failure,
      readFailure,
    ),
  ),
  retention: stored(since(6, optional(retention))),
  spare: converted(
    since<WithoutTerm<SpareState> | undefined>(10, optional(group(spareState))),
    (rare) => rare.spare,
    (rare, spare, { state }) => rare.spare = spare && withTerm(state, spare),
  ),

  copy: stored(since(16, optional(group(copyMark)))),
  hasDefaultTtl: stored(since(16, optional(flag))),
  beforeDeliveries: stored(since(16, optional(group({ ms: number, tail: number })))),
  pending: converted(
    since(23, optional(list(group(unnamedSnapshot)))),
    (rare) => rare.pending,
    (rare, pending, { state }) => rare.pending = pending?.map((one) => withTerm(state, one)),
  ),
  replacedBy: stored(since(24, optional(group(producer)))),
  checkpoint: converted(
    since<WithoutTerm<StreamSnapshot> | undefined>(24, optional(group(unnamedSnapshot))),
    (rare) => rare.checkpoint,
    (rare, checkpoint, { state }) => rare.checkpoint = checkpoint && withTerm(state, checkpoint),
  ),
  producers: following(({ producers }, commandVersion) =>
    producers && recordsOf("producers", {}, producers.inOrder(commandVersion))
  ),
  inputs: following(({ inputs }) =>
    inputs &&
    recordsOf("inputs", {}, Array.from(inputs, ([input, position]) => ({ input, position })))
  ),
  inputBytes: derived("counted while the inputs are read"),
  forks: derived("each fork counts itself at its source"),
  queuedMs: notReplicated("the deadline queue catches up with touches when a leader asks it"),
};

const STREAM = new Described(STREAM_FIELDS);
const RARE = new Described(RARE_FIELDS);

/** A stream's state as captured for an export. Later changes to the stream don't affect it. */
export interface FrozenStream {
  readonly record: Item;
  /** The items that follow the record. Can only be iterated once. */
  readonly items: Iterable<Item> | undefined;
}

/** Captures a stream's current state for an export. Message data is shared, not copied. */
export function freeze(stream: Stream, commandVersion: number): FrozenStream {
  return {
    record: STREAM.write(stream, [RECORDS.stream.number]),
    items: STREAM.itemsAfter(stream, commandVersion),
  };
}

/**
 * Creates a stream from its export record, without its messages.
 *
 * @throws Error if the record is damaged
 */
export function readStream(
  state: GroupData,
  record: unknown[],
  recoveries: readonly number[],
): ImportedStream {
  const key = keyOf(record);
  const bucket = state.buckets.of(key);
  if (bucket === undefined) throw damaged("a stream out of place");
  const stream = state.newStream(
    key,
    bucket,
    number.read(STREAM.item(record, 1, "index")),
    text.read(STREAM.item(record, 1, "type")),
    number.read(STREAM.item(record, 1, "createdAtMs")),
  );
  const imported = { state, stream, recoveries, tail: 0 };
  STREAM.read(record, 1, stream, imported);
  return imported;
}

/** Returns the key in the record of a stream. */
export function keyOf(record: unknown[]): string {
  return text.read(STREAM.item(record, 1, "key"));
}

/** The dependencies of a stream's record, which must be imported with it. */
export interface StreamReferences {
  /**
   * The log index at which the stream was created. The records of scheduled messages use it to
   * refer to the stream.
   */
  readonly index: number;
  /** Key of the source, if the stream is a fork. */
  readonly source: string | undefined;
  /** Name of the stream's own fold, which can be the digest of a module. */
  readonly fold: string | undefined;
  /** Numbers of the objects that contain the stream's snapshots, checkpoint and fold states. */
  readonly objects: readonly number[];
}

const REFERRING = {
  fork: optional(group(fork)),
  fold: optional(group(fold)),
  snapshot: optional(group(snapshot)),
  folded: optional(group(storedState)),
  spare: optional(group(spareState)),
  pending: optional(list(group(unnamedSnapshot))),
  checkpoint: optional(group(unnamedSnapshot)),
};

/** Returns what the record of a stream refers to. @throws Error if it is damaged */
export function referencesOf(record: unknown[]): StreamReferences {
  const rare = optional(array).read(STREAM.item(record, 1, "rare")) ?? [];
  return {
    index: number.read(STREAM.item(record, 1, "index")),
    source: REFERRING.fork.read(RARE.item(rare, 0, "fork"))?.source,
    fold: REFERRING.fold.read(RARE.item(rare, 0, "fold"))?.fold,
    objects: (["snapshot", "folded", "spare", "pending", "checkpoint"] as const)
      .flatMap<{ number: number }>((name) => REFERRING[name].read(RARE.item(rare, 0, name)) ?? [])
      .map(({ number }) => number),
  };
}

const DEFAULTS = new RareParts();

/**
 * `rare` is only stored if one of these fields is set. `touchedMs` alone doesn't count, because it
 * is meaningless without a TTL.
 */
const WORTH_STORING = RARE.storedFields.filter((name) => name !== "touchedMs");

/** Encodes a stream's rarely used fields. Returns undefined if they all have their defaults. */
function writeRare({ rare }: Stream): unknown[] | undefined {
  if (rare === undefined) return undefined;
  return WORTH_STORING.some((name) => rare[name] !== DEFAULTS[name])
    ? RARE.write(rare, [])
    : undefined;
}

function readRare(stream: Stream, items: unknown[] | undefined, imported: ImportedStream): void {
  if (items !== undefined) RARE.read(items, 0, rareOf(stream), imported);
}

/**
 * Restores the gaps that recoveries have left in a stream's offsets (see `gaps.ts`). All streams
 * that were empty at the last recovery have the same gaps, so they share one array.
 */
function readGaps(stream: Stream, before: Gaps, { state, recoveries, tail }: ImportedStream): void {
  const usual = state.recoveries.gaps;
  const gaps = stream.closed
    ? before
    : recoveries.reduce((gaps, number) => gapsAfter(gaps, tail, number), before);
  stream.gaps = gaps?.length === 2 && gaps[0] === 0 && gaps[1] === usual?.[1] ? usual : gaps;
}

function readFork(
  rare: RareParts,
  origin: ValuesOf<typeof fork> | undefined,
  { state, stream }: ImportedStream,
): void {
  if (origin === undefined) return;
  const { inheritedBytes } = origin;
  const source = state.streams.get(origin.source);
  if (source === undefined || source === stream) throw damaged("a fork without its source");
  if (inheritedBytes > source.tail) throw damaged("a fork longer than its source");
  rareOf(source).forks++;
  rare.fork = { ...origin, source };
  if (inheritedBytes === 0 || source.log === undefined) return;
  state.cold.inherit(stream, source.log, inheritedBytes);
}

function readSnapshot(
  rare: RareParts,
  published: WithoutTerm<StreamSnapshot> | undefined,
  { state }: ImportedStream,
): void {
  if (published === undefined) return;
  const { fold, ...unnamed } = published;
  rare.snapshot = withTerm(state, fold === undefined ? unnamed : published);
}

function readFold(rare: RareParts, own: FlatFold | undefined): void {
  if (own === undefined) return;
  const { version, ...settings } = own;
  rare.fold = { version, settings };
}

function readState(
  rare: RareParts,
  last: WithoutTerm<StoredState> | undefined,
  { state }: ImportedStream,
): void {
  if (last !== undefined) rare.folded = { stored: withTerm(state, last), failure: undefined };
}

function readFailure(rare: RareParts, failure: FoldFailure | undefined): void {
  if (failure !== undefined) rare.folded = { stored: rare.folded?.stored, failure };
}

function withTerm<T extends WithoutTerm<ObjectName>>(
  { cold }: GroupData,
  object: T,
): T & ObjectName {
  return { ...object, term: cold.objects.get(object.number)?.term ?? 0 };
}
