/**
 * Decides which streams must stay resident. Loading a parked stream creates a new object, so
 * nothing may still refer to the old object. Also, a command that iterates over the resident
 * streams must not miss a stream that it would change.
 *
 * A new table doesn't compile until a list below says what it means for parking. Types can't list
 * private fields, so the row of their owner in `GROUP_PARTS` must account for those.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import { isDraft } from "../copies/drafts.ts";
import type { FieldOf } from "../export/description.ts";
import { hasMissedDiscarding, lastingStateOf } from "../folds/spare_states.ts";
import type { GroupData } from "../group_data.ts";
import type { Stream } from "../stream.ts";
import { awaitsBackfill, type CursorSet } from "../subscriptions/cursor_set.ts";

/**
 * A stream with more cold ranges, producers and inputs than this, in total, isn't parked, because
 * each read of a parked stream decodes all of them.
 */
const PARTS_MAX = 1_024;

/** A map or set with streams as keys. */
type StreamTable = ReadonlyMap<Stream, unknown> | ReadonlySet<Stream>;

/** The paths, such as `queue.retries`, of the public maps and sets in `T` with streams as keys. */
type TablesIn<T, Depth extends unknown[] = []> = Depth["length"] extends 3 ? never : {
  [K in FieldOf<T> & string]: NonNullable<T[K]> extends StreamTable ? K
    : NonNullable<T[K]> extends object ? `${K}.${TablesIn<NonNullable<T[K]>, [...Depth, K]>}`
    : never;
}[FieldOf<T> & string];

/**
 * The rule for one map or set of streams: either a function that returns it, if its streams must
 * stay in memory, or a text that explains why they needn't.
 */
type Rule<T> = ((owner: T) => StreamTable | undefined) | string;

type Rules<T> = Record<TablesIn<T>, Rule<T>>;

/** The fields of `T` that are objects, and so could refer to a stream. */
type PartsOf<T> = { [K in FieldOf<T>]: NonNullable<T[K]> extends object ? K : never }[FieldOf<T>];

const NO_STREAMS = "refers to no stream objects";
const UNREGISTERED = "`GroupData.unregister()` removes a stream that is parked";

/**
 * Explains for each field of `GroupData` why it never refers to a parked stream. This only exists
 * so that the compiler demands an explanation for each new field.
 */
export const GROUP_PARTS: Record<PartsOf<GroupData>, string> = {
  streams: "parks the streams",
  buckets: "tolerates former streams among a bucket's members",
  cursorSets: "see `CURSOR_SET_RULES`; `canPark()` also checks backfills and savepoints",
  folds: "see `GROUP_RULES`",
  waiting: "`canPark()` checks `waitingBytes`",
  withPending: "see `GROUP_RULES`",
  cold: "`canPark()` checks for hot data and forks",
  exportHook: "exports the old object, which no longer changes",
  deadlines: UNREGISTERED,
  retention: UNREGISTERED,
  paths: NO_STREAMS,
  contentTypes: NO_STREAMS,
  subscriptions: NO_STREAMS,
  placement: NO_STREAMS,
  intendedSize: NO_STREAMS,
  transfers: NO_STREAMS,
  changes: NO_STREAMS,
  termStarts: NO_STREAMS,
  recoveries: NO_STREAMS,
  changed: NO_STREAMS,
  onReset: NO_STREAMS,
};

const GROUP_RULES: Rules<GroupData> = {
  withPending: ({ withPending }) => withPending,
  "folds.due": ({ folds }) => folds.due,
  "folds.failed": ({ folds }) => folds.failed,
  "folds.unused": ({ folds }) => folds.unused,
  "folds.own": UNREGISTERED,
  "folds.blockingRetention": UNREGISTERED,
};

const HAS_CURSOR = "its streams are also in `cursors`";

const CURSOR_SET_RULES: Rules<CursorSet> = {
  cursors: ({ cursors }) => cursors,
  held: ({ held }) => held,
  deleted: ({ deleted }) => deleted,
  "queue.troubles": ({ queue }) => queue?.troubles,
  "queue.retries": ({ queue }) => queue?.retries,
  "queue.failed": ({ queue }) => queue?.failed,
  "queue.letters.open": ({ queue }) => queue?.letters.open,
  "queue.letters.adopted": ({ queue }) => queue?.letters.adopted,
  "queue.free": HAS_CURSOR,
  "queue.lost": HAS_CURSOR,
};

const isInGroupTable = checkOf(GROUP_RULES);
const isInCursorSet = checkOf(CURSOR_SET_RULES);

/** Whether a resident stream can be parked. */
export function canPark(state: GroupData, stream: Stream): boolean {
  const version = state.commandVersion;
  if (version < SINCE.parking) return false;
  const { streams, cursorSets } = state;
  const { key, log, rare, waitingBytes, ended, softDeleted } = stream;
  if (log?.chunks || waitingBytes > 0 || ended || softDeleted || isDraft(key)) return false;
  if (rare?.fork || rare?.forks || rare?.link || streams.tombstones.has(key)) return false;
  if (rare?.fold === undefined && (rare?.folded || rare?.spare)) {
    // Only park the stream if its fold state survives any change of the bucket's fold. Otherwise,
    // such a change would have to drop the state and update its object's reference count.
    if (version < SINCE.parkingFoldStates || !lastingStateOf(state, stream)) return false;
  }
  if (isInGroupTable(state, stream) || hasMissedDiscarding(state, stream)) return false;
  const parts = (log?.cold?.count ?? 0) + (rare?.producers?.size ?? 0) + (rare?.inputs?.size ?? 0);
  if (parts > PARTS_MAX) return false;
  for (const cursorSet of cursorSets.backfilling) {
    // Before command version 17, a backfill only visits streams in memory. So a stream that it
    // hasn't reached yet can't be parked.
    if (cursorSet.past?.after === undefined && awaitsBackfill(cursorSet, stream)) return false;
  }
  for (const savepoint of cursorSets.savepoints) if (savepoint.refersTo(stream)) return false;
  return cursorSets.size === 0 || !cursorSets.of(stream).some((one) => isInCursorSet(one, stream));
}

/** Returns a function that checks whether a stream is in any table that prevents parking. */
function checkOf<T>(rules: Record<string, Rule<T>>): (owner: T, stream: Stream) => boolean {
  const getters = Object.values(rules).filter((rule) => typeof rule !== "string");
  return (owner, stream) => getters.some((tableOf) => tableOf(owner)?.has(stream));
}
