/**
 * Accounts for every field of the replicated objects other than streams. A field either has the same
 * name in the record of its object (`records.ts`), or a row here. Otherwise it doesn't compile.
 * `round_trip_test.ts` checks that an import restores all that aren't `notReplicated`, and also covers
 * private fields, which types can't list.
 *
 * @module
 */

import type { Objects, ObjectView } from "../cold/objects.ts";
import type { ColdRange } from "../cold/ranges.ts";
import type { SmallObject, SmallObjects } from "../cold/small_objects.ts";
import type { ColdState } from "../cold/state.ts";
import type { BucketFold, FoldTable, Module } from "../folds/folds.ts";
import type { TermStart } from "../copies/term_starts.ts";
import type { GroupData } from "../group_data.ts";
import type { GroupSize } from "../group_size.ts";
import type { WaitingMessage } from "../later/message.ts";
import type { WaitingTable } from "../later/table.ts";
import type { SubscriptionSettings } from "../outcomes.ts";
import type { StreamMap } from "../parking/stream_map.ts";
import type { Placement } from "../placement.ts";
import type { FoldProgress } from "../stream.ts";
import type { Backfill, Cursor, CursorSet, Hold, Risk } from "../subscriptions/cursor_set.ts";
import type { CursorTable } from "../subscriptions/cursor_table.ts";
import type { Letters, OpenLetter, RetryFailure } from "../subscriptions/letters.ts";
import type { FailureState, Queue, Retry } from "../subscriptions/queue.ts";
import type { Lease, Subscription, SubscriptionTable } from "../subscriptions/subscriptions.ts";
import type { Bucket, BucketIntent, BucketTable, Tombstone } from "../write/buckets.ts";
import type { PathEntry, Paths, PendingUnlink } from "../write/paths.ts";
import type { Producers, ProducerState } from "../write/producers.ts";
import { derived, type FieldOf, inRecords, notReplicated, type Unstored } from "./description.ts";
import type { RecordOf, RowOf } from "./records.ts";
import type { Recoveries, Recovery } from "./recoveries.ts";

/**
 * Makes the compiler demand an explanation for each field of the in-memory type `Live` that is
 * missing from its stored form `Stored`.
 */
type Rest<Live, Stored = unknown> = Record<Exclude<FieldOf<Live>, keyof Stored>, Unstored>;

type PartOfCursorSet<K extends "queue" | "past"> = NonNullable<RecordOf<"cursorSet">[K]>;

const COUNTED = derived("counted while the streams are read");
const GETTER = derived("a getter");
const INDEX = derived("an index of the objects that were read");

/**
 * For each class or interface: the fields that an export doesn't store under their own name, and
 * what happens to them instead.
 */
export const TABLE_FIELDS: Readonly<Record<string, Readonly<Record<string, Unstored>>>> = {
  GroupData: {
    streams: inRecords("stream"),
    buckets: inRecords("bucket", "tombstone"),
    paths: inRecords("path", "errand"),
    subscriptions: inRecords("subscription", "keys"),
    cursorSets: inRecords("cursorSet", "closedCursorSet"),
    folds: inRecords("module", "bucketFold"),
    waiting: inRecords("waiting"),
    placement: inRecords("placement"),
    intendedSize: inRecords("intendedSize"),
    termStarts: inRecords("termStarts"),
    cold: inRecords("objects", "condemned"),
    recoveries: inRecords("head"),
    transfers: inRecords("transfer"),
    transferLength: COUNTED,
    changes: notReplicated("an import begins without any, so copies look at all streams"),
    deadlines: INDEX,
    withPending: INDEX,
    retention: notReplicated("tells the leader which streams to check; filled from their limits"),
    hotBytes: COUNTED,
    hotFootprint: COUNTED,
    producerBytes: COUNTED,
    streamBytes: notReplicated("an estimate, which each replica makes for itself"),
    contentTypes: notReplicated("only saves memory"),
    mayHaveQuotas: notReplicated("stays set after the last quota is removed"),
    exports: notReplicated("each replica counts its own exports"),
    exportHook: notReplicated("belongs to an export of this replica"),
    onReset: notReplicated("belongs to this replica"),
    changed: notReplicated("for the readers of this replica"),
  } satisfies Rest<GroupData, RecordOf<"head">>,
  StreamMap: {
    resident: inRecords("stream"),
    tables: inRecords("tables"),
    tombstones: inRecords("deletedStreams"),
    parked: inRecords("totals"),
    parkedReferences: inRecords("objectTotals"),
    size: GETTER,
    parkedBytes: GETTER,
    isChanging: notReplicated("only set while an entry is applied"),
    writing: notReplicated("belongs to a table that this replica is writing"),
    settingsChanges: notReplicated("tells this replica to look for due streams again"),
  } satisfies Rest<StreamMap>,
  Recoveries: {
    all: inRecords("head"),
    gaps: derived("from the last recovery"),
    number: GETTER,
  } satisfies Rest<Recoveries>,
  Recovery: {} satisfies Rest<Recovery, RowOf<"head">>,
  Placement: {} satisfies Rest<Placement, RecordOf<"placement">>,
  GroupSize: {} satisfies Rest<GroupSize, RecordOf<"intendedSize">>,
  TermStart: {} satisfies Rest<TermStart, RowOf<"termStarts">>,

  BucketTable: {} satisfies Rest<BucketTable>,
  Bucket: {
    intent: inRecords("bucket"),
    streams: COUNTED,
    softDeleted: COUNTED,
    drafts: COUNTED,
    quotas: inRecords("quotas"),
    bytes: COUNTED,
    inputBytes: COUNTED,
    overhead: COUNTED,
  } satisfies Rest<Bucket, RecordOf<"bucket">>,
  BucketIntent: {} satisfies Rest<BucketIntent, RecordOf<"bucket">>,
  Tombstone: {} satisfies Rest<Tombstone, RecordOf<"tombstone">>,
  Paths: {} satisfies Rest<Paths>,
  PathEntry: {} satisfies Rest<PathEntry, RecordOf<"path">>,
  PendingUnlink: {} satisfies Rest<PendingUnlink, RecordOf<"errand">>,
  Producers: { bytes: COUNTED, size: GETTER } satisfies Rest<Producers>,
  ProducerState: {} satisfies Rest<ProducerState, RowOf<"producers">>,

  ColdState: {
    objects: inRecords("objects"),
    pinnedBytes: derived("counted while the pinned ranges are read"),
    nextNumber: GETTER,
    pinsFlushed: notReplicated("an option of the node"),
    hot: notReplicated("when this replica should flush"),
    fragmented: notReplicated("which streams this replica should repack as a leader"),
    oldestHotMs: notReplicated("when this replica should flush"),
    watermark: GETTER,
  } satisfies Rest<ColdState>,
  Objects: {
    condemned: inRecords("condemned"),
    small: inRecords("smallObjects", "hotObject"),
    liveBytes: COUNTED,
    references: COUNTED,
    count: GETTER,
    nextNumber: GETTER,
    added: notReplicated("shows this replica whether there are new objects"),
  } satisfies Rest<Objects, RecordOf<"condemned">>,
  SmallObjects: {
    count: GETTER,
    queue: notReplicated("when this replica should flush"),
  } satisfies Rest<SmallObjects>,
  SmallObject: {
    references: COUNTED,
    hot: inRecords("hotObject"),
  } satisfies Rest<SmallObject, RowOf<"smallObjects">>,
  ObjectRecord: {
    liveBytes: COUNTED,
    references: COUNTED,
    isSnapshot: derived("from what refers to it"),
  } satisfies Rest<ObjectView, RowOf<"objects"> & RecordOf<"staged">>,
  ColdRange: {} satisfies Rest<ColdRange, RowOf<"timedCold">>,

  FoldTable: {
    modules: inRecords("module"),
    buckets: inRecords("bucketFold"),
    own: INDEX,
    parkedOwn: inRecords("totals"),
    ownCount: GETTER,
    due: INDEX,
    failed: INDEX,
    unused: INDEX,
    blockingRetention: notReplicated("the leader finds these streams when it checks their limits"),
    any: GETTER,
  } satisfies Rest<FoldTable>,
  Module: { bytes: inRecords("module"), uses: COUNTED } satisfies Rest<Module>,
  BucketFold: {} satisfies Rest<BucketFold, RecordOf<"bucketFold">>,
  FoldProgress: { stored: inRecords("stream"), failure: inRecords("stream") } satisfies Rest<
    FoldProgress
  >,

  WaitingTable: {
    scheduled: inRecords("waiting"),
    held: inRecords("waiting"),
    byPath: INDEX,
    byStream: INDEX,
    byKey: INDEX,
    bytes: derived("counted while the messages are read"),
    delivered: notReplicated("only for this replica's metrics"),
  } satisfies Rest<WaitingTable>,
  WaitingMessage: {} satisfies Rest<WaitingMessage, RowOf<"waiting">>,

  SubscriptionTable: {
    keysVersion: inRecords("keys"),
    size: GETTER,
    news: notReplicated("what this replica still has to check as a leader"),
  } satisfies Rest<SubscriptionTable, RecordOf<"keys">>,
  Subscription: {
    settings: inRecords("subscription"),
    links: inRecords("subscriptionLinks"),
    leases: inRecords("leases"),
    lostByGroup: inRecords("groupLosses"),
    change: notReplicated("without it, groups get the whole list of streams"),
  } satisfies Rest<Subscription, RecordOf<"subscription">>,
  SubscriptionSettings: {} satisfies Rest<SubscriptionSettings, RecordOf<"subscription">>,
  Lease: {} satisfies Rest<Lease, RowOf<"leases">>,

  CursorTable: {
    unreported: INDEX,
    backfilling: INDEX,
    size: GETTER,
    savepoints: notReplicated("belong to the backups of this replica"),
  } satisfies Rest<CursorTable>,
  CursorSet: {
    links: inRecords("cursorSetLinks"),
    cursors: inRecords("cursors"),
    deleted: inRecords("deletedEvents"),
    cut: inRecords("cutStreams"),
    held: inRecords("holds"),
    atRisk: inRecords("risks"),
    open: derived("the cursors before the tail of their stream"),
    bucket: GETTER,
    waitsSinceMs: GETTER,
    deadLetters: GETTER,
  } satisfies Rest<CursorSet, RecordOf<"cursorSet">>,
  Cursor: {} satisfies Rest<Cursor, RowOf<"cursors">>,
  Hold: {} satisfies Rest<Hold, RowOf<"holds">>,
  Backfill: {} satisfies Rest<Backfill, PartOfCursorSet<"past">>,
  Queue: {
    settings: inRecords("cursorSet"),
    turns: inRecords("turns"),
    troubles: inRecords("troubles"),
    reporters: notReplicated("tells a leader that a recent webhook hasn't stalled"),
    retries: inRecords("retries"),
    failed: inRecords("failedEvents"),
    failedCount: GETTER,
    letters: inRecords("openLetters", "adoptedLetters", "discardedLetters", "retryFailures"),
    free: derived("from the cursors, in their order"),
    claims: derived("from the cursors"),
    lost: derived("from the cursors and troubles"),
    givenUp: GETTER,
  } satisfies Rest<Queue, PartOfCursorSet<"queue">>,
  FailureState: { decision: inRecords("decisions") } satisfies Rest<
    FailureState,
    RowOf<"troubles">
  >,
  Retry: {} satisfies Rest<Retry, RowOf<"retries">>,
  Letters: {
    open: inRecords("openLetters"),
    adopted: inRecords("adoptedLetters"),
    discarded: inRecords("discardedLetters"),
    failures: inRecords("retryFailures"),
    openCount: COUNTED,
    retriedCount: COUNTED,
    adoptedCount: COUNTED,
  } satisfies Rest<Letters>,
  OpenLetter: { place: inRecords("openLetters") } satisfies Rest<OpenLetter, RowOf<"openLetters">>,
  RetryFailure: {} satisfies Rest<RetryFailure, RowOf<"retryFailures">>,
  Risk: {} satisfies Rest<Risk, RowOf<"risks">>,
};
