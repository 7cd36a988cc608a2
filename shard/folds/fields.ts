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
  /** Whether it extends a TTL. */
  touch: flag,
  /** Otherwise, only asks how far the fold is. */
  wantsState: flag,
  /** Asks for the state of a compacted stream as changes, as the fold has it. */
  wantsChanges: optional(flag),
};

const failure = record({ position: uint, reason: text, detail: text });

/** The state of a stream, or why there is none. */
export type FoldedState = ObjectOf<typeof foldedState>;
export const foldedState = {
  refused: optional(text),
  /** Of the stream, if there is one. */
  facts: optional(streamFacts),
  folded: optional(record({
    settings: record(foldSettings),
    /** Another fold of the same stream has another version. */
    version: uint,
    /** Differs if the fold began with another StreamSnapshot. */
    origin: uint,
    /** Whether it is the fold of the bucket. */
    isBucket: flag,
    /** The state contains all messages before this position. */
    position: uint,
    /** False if there are later messages, and the question should be repeated. */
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
  /** Whether it is the fold of the bucket. */
  isBucket: flag,
  /** Bytes of messages that the stored state doesn't contain. */
  lag: uint,
  /** Whether there are so many that a new state should be stored. */
  isDue: flag,
  /** Where and why the fold can't go on. */
  failure: optional(record({ offset: uint, reason: text, detail: text })),
});

/** Folds of buckets. */
export function foldedBuckets({ buckets }: FoldTable, isHome: (bucket: string) => boolean) {
  return Array.from(buckets).flatMap(([bucket, { settings }]) =>
    settings !== undefined && isHome(bucket) ? [{ bucket, settings }] : []
  );
}

/**
 * Streams with a fold of their own, and those of folded buckets that need attention. Failed ones come
 * first, then those whose state should be stored.
 */
export function foldedStreams({ folds, streams }: GroupState, limit: number) {
  const listed = [...new Set([...folds.failed, ...folds.due, ...folds.own])].filter(({ key }) =>
    !isDraft(key)
  ).slice(0, limit);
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
      failure: failure && {
        offset: offsetAt(gaps, failure.position),
        reason: failure.reason,
        detail: failure.detail,
      },
    }];
  });
}
