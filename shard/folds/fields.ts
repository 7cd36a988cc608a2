/**
 * What shards and nodes tell each other about folds.
 *
 * @module
 */

import {
  byteString,
  flag,
  type ObjectOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import {
  foldedTo,
  foldSettings,
  type FoldTable,
  type GroupState,
  hasOwnFold,
  isDraft,
  matchingStreams,
  offsetAt,
} from "../../stream/mod.ts";
import { streamFacts } from "../streams/fields.ts";

/** Asks for the state of a stream. */
export type FoldQuestion = ObjectOf<typeof foldQuestion>;
export const foldQuestion = {
  key: text,
  incarnation: optional(text),
  /** Whether the request extends the stream's TTL. */
  touch: flag,
  /** Whether to return the state. If false, only the fold's progress is returned. */
  wantsState: flag,
  /**
   * Only for a compacted stream: whether to return the state as the compacting fold keeps it, which
   * is as change messages, instead of converting it to rows.
   */
  wantsChanges: optional(flag),
};

const failure = record({ position: uint, reason: text, detail: text });

/** The state of a stream, or why there is none. */
export type FoldedState = ObjectOf<typeof foldedState>;
export const foldedState = {
  refused: optional(text),
  /** The stream's facts; undefined if it doesn't exist. */
  facts: optional(streamFacts),
  folded: optional(record({
    settings: record(foldSettings),
    /** Changes when the stream gets a different fold. */
    version: uint,
    /**
     * The number of the StreamSnapshot that the fold started from; 0 if it started without one.
     * See `originOf()` in `stream/folds/folds.ts`.
     */
    origin: uint,
    /** Whether the stream uses its bucket's fold. */
    isBucket: flag,
    /** The state contains all messages before this position. */
    position: uint,
    /** Whether the state includes all messages of the stream. If not, ask again. */
    isWhole: flag,
    failure: optional(failure),
    state: optional(byteString),
  })),
};

/** The fold of a bucket. */
export const foldedBucket = record({ bucket: text, settings: record(foldSettings) });

/** The fold of a stream. */
export const foldedStream = record({
  key: text,
  settings: record(foldSettings),
  /** Whether the stream uses its bucket's fold. */
  isBucket: flag,
  /** Bytes of messages that the stored state doesn't contain. */
  lag: uint,
  /** Whether the lag is large enough that a new state should be stored. */
  isDue: flag,
  /** Whether the fold doesn't trim the stream, because it has used none of its messages. */
  isUnused: optional(flag),
  /** Where and why the fold has failed. */
  failure: optional(record({ offset: uint, reason: text, detail: text })),
});

/** Lists the folds of the buckets for which `isHome` is true. */
export function foldedBuckets({ buckets }: FoldTable, isHome: (bucket: string) => boolean) {
  return Array.from(buckets).flatMap(([bucket, { settings }]) =>
    settings !== undefined && isHome(bucket) ? [{ bucket, settings }] : []
  );
}

/**
 * Lists the streams that have their own fold, and those that are failed, due or unused under their
 * bucket's fold. Failed streams come first, then those whose state should be stored.
 */
export function foldedStreams({ folds, streams }: GroupState, limit: number) {
  const listed = [...new Set([...folds.failed, ...folds.due, ...folds.unused, ...folds.own])]
    .filter(({ key }) => !isDraft(key)).slice(0, limit);
  const count = Math.min(limit, listed.length + folds.parkedOwn);
  for (const stream of matchingStreams(streams, hasOwnFold)) {
    if (listed.length >= count) break;
    if (stream?.isParked && stream.rare?.fold) listed.push(stream);
  }
  return listed.flatMap((stream) => {
    const settings = folds.of(stream)?.settings;
    if (settings === undefined) return [];
    const { key, tail, rare, gaps } = stream;
    const failure = rare?.folded?.failure;
    return [{
      key,
      settings,
      isBucket: rare?.fold === undefined,
      lag: tail - foldedTo(stream),
      isDue: folds.due.has(stream),
      isUnused: settings.trims && folds.unused.has(stream),
      failure: failure && {
        offset: offsetAt(gaps, failure.position),
        reason: failure.reason,
        detail: failure.detail,
      },
    }];
  });
}
