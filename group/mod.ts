/**
 * One replica of a Raft group: its Raft core, its streams, and the requests that wait for them.
 *
 * A group doesn't decide when things happen, and knows no files. Its shard calls
 * {@linkcode Group.absorb} and {@linkcode Group.complete} before and after each durable write, and
 * {@linkcode Group.tick} regularly. A group never forwards requests: if it doesn't lead, it says
 * so, and `node/` decides what to do.
 *
 * Begin with `propose()` and `read()` in `group.ts`. The other files are its parts:
 *
 * | file | contains |
 * | --- | --- |
 * | `options.ts`, `results.ts` | what a group is given, and what commands and reads return |
 * | `log_entries.ts`, `log_replay.ts` | commands as log entries, and applying them at the start |
 * | `read_index.ts` | the proof that a read is current |
 * | `read_room.ts` | which reads return their plan without their bytes |
 * | `watch.ts`, `range_reads.ts` | live readers, and long reads in stretches |
 * | `group_time.ts` | the group's clock, and the deadlines of streams |
 * | `command_versions.ts` | which command versions the log may use |
 * | `snapshot_source.ts` | exports of the state for RaftSnapshots |
 * | `wire.ts` | the encoding of Raft messages between nodes |
 *
 * @module
 */

export { Group } from "./group.ts";
export {
  type CommandResult,
  cutSlices,
  headOf,
  isLeaderless,
  isSuperseded,
  isUnavailable,
  isUnknown,
  joinSlices,
  type MaybePromise,
  NO_LEADER,
  onlyWatches,
  type ReadRequest,
  type ReadResult,
  SUPERSEDED,
  type Unavailable,
  UNKNOWN,
  unknownAsNoLeader,
  watchedFrom,
  type WatchRequest,
  watchRequest,
} from "./results.ts";
export {
  COLD_READ_BYTES_MAX,
  COLD_READ_TIMEOUT_MS,
  fitsRoom,
  READ_SOURCE,
  type ReadRoom,
  SMALL_READ_BYTES,
  sourceOfNode,
} from "./read_room.ts";
export type { Completion } from "./completion.ts";
export type { VersionOf, VersionUse } from "./command_versions.ts";
export {
  KEPT_BYTES_MAX,
  KeptBytes,
  RANGE_READ_AGE_MS_MAX,
  rangeReadError,
  STRETCH_BYTES,
} from "./range_reads.ts";
export type {
  PublishedSnapshot,
  RangeReadBounds,
  RangeReadBroken,
  RangeReadRequest,
  RangeReadResult,
  RangeReadStart,
  Stretch,
  StretchPlan,
} from "./range_reads.ts";
export { type CommandPayload, type EarlyBody, joinBody, type SharedBody } from "./log_entries.ts";
export {
  FOLLOWING_BYTES_MAX,
  type GroupOptions,
  type HasObjects,
  LEARNER_LAG_ENTRIES_MAX,
  MEMORY_CATCH_UP_BYTES_MAX,
  RAFT_TIMING,
  retainedBytesMax,
  SILENT_MS_MAX,
} from "./options.ts";
export { isSameSize } from "./member_guard.ts";
export { LogReplay } from "./log_replay.ts";
export type { SnapshotSource } from "./snapshot_source.ts";
export {
  type RaftMessage,
  readMessage,
  splitBatch,
  wholeItem,
  type WireItem,
  WireWriter,
} from "./wire.ts";
export {
  bucketWatch,
  EVENT_BYTES_MAX,
  isBucketWatch,
  type LiveEvent,
  NEW_BYTES_MAX,
  type Watcher,
} from "./watch.ts";
export { type CompactedFacts, compactedFacts } from "./results.ts";
export { refuseIfUnreadable } from "./results.ts";
