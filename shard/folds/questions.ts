import type { Unavailable } from "../../group/mod.ts";
import {
  bucket,
  byteString,
  flag,
  list,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { findOnlyCopy, foldSettings } from "../../stream/mod.ts";
import { groupOf } from "../assignment.ts";
import { scanning, toLeader } from "../rpc/question.ts";
import type { RunningShard } from "../running_shard.ts";
import {
  foldedBucket,
  foldedBuckets,
  type FoldedState,
  foldedState,
  foldedStream,
  foldedStreams,
  type FoldQuestion,
  foldQuestion,
} from "./fields.ts";

/** Questions to a group's leader about folds and their states. */
export const FOLD_QUESTIONS = {
  /** Returns the progress and the state of a stream's fold. */
  state: {
    sent: { fields: record(foldQuestion), result: record(foldedState) },
    async handle(
      running: Pick<RunningShard, "shard" | "stateOf">,
      id: number,
      question: FoldQuestion,
    ): Promise<FoldedState | Unavailable> {
      const group = running.shard.group(id);
      return await group.lead() ?? await running.stateOf(group, question);
    },
  },
  /**
   * Asks a bucket's home group for the bucket's fold. The result includes the fold's version and
   * module only if `whole` is set.
   */
  bucket_fold: toLeader(
    { bucket, whole: optional(flag) },
    record({
      settings: optional(record(foldSettings)),
      version: optional(uint),
      module: optional(byteString),
      discardedIn: optional(uint),
    }),
    ({ state: { folds } }, { bucket, whole = false }) => {
      const { settings, version, discardedIn } = folds.buckets.get(bucket) ?? {};
      if (settings === undefined || !whole) return { settings };
      return { settings, version, discardedIn, module: folds.modules.get(settings.fold)?.bytes };
    },
  ),
  /** Searches some of a bucket's streams for a state that its next fold would lose. */
  only_copy: scanning(toLeader(
    { bucket, next: optional(record(foldSettings)), after: optional(text) },
    record({ key: optional(text), last: optional(text) }),
    ({ state }, { bucket, next, after }) => findOnlyCopy(state, bucket, next, after),
  )),
  /**
   * Lists this group's folds: those of the buckets whose home group it is, those of its streams,
   * and those that have failed.
   */
  folds: scanning(toLeader(
    { limit: uint },
    record({ buckets: list(foldedBucket), streams: list(foldedStream) }),
    ({ id, state }, { limit }, { groupCount }) => ({
      buckets: foldedBuckets(state.folds, (bucket) => groupOf(bucket, groupCount) === id),
      streams: foldedStreams(state, limit),
    }),
  )),
} as const;
