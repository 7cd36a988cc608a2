/**
 * Facts of a node for tests.
 *
 * @module
 */

import type { NodeFacts } from "../../http/context.ts";
import { Traffic } from "../../http/exchange.ts";
import {
  type ColdFacts,
  Durations,
  type FoldFacts,
  type GroupFacts,
  type ShardFacts,
  type SubscriptionFacts,
} from "../../shard/mod.ts";

/** Returns the facts of a group on node 1 of three with the leader 2, except for `more`. */
export function groupFacts(more: Partial<GroupFacts> = {}): GroupFacts {
  return {
    id: 0,
    shard: 0,
    member: "1.a",
    followers: [],
    leader: "2.b",
    leads: false,
    voters: ["1.a", "2.b", "3.c"],
    learners: [],
    term: 1,
    lastIndex: 1,
    commitIndex: 1,
    appliedIndex: 1,
    newestMs: 0,
    ready: true,
    caughtUp: true,
    halted: undefined,
    coldLacking: 0,
    votes: true,
    coldFull: false,
    hasRoom: true,
    proposals: 0,
    proposalBytes: 0,
    overloads: 0,
    hotBytes: 0,
    coldBytes: 0,
    streams: 0,
    awaitsUpgrade: false,
    ...more,
  };
}

/** Returns the facts of an unused shard without a disk, clients or cold tier. */
export function shardFacts(more: Partial<ShardFacts> = {}): ShardFacts {
  return {
    id: 0,
    terms: 0,
    appends: 0,
    appendBytes: 0,
    reads: 0,
    loopDelay: new Durations().cells,
    writeGapMs: 0,
    diskSlow: false,
    waitsFor: [],
    groupsElsewhere: undefined,
    hotBytes: { now: 0, max: 0, refused: 0 },
    writes: { now: 0, max: 0, refused: 0 },
    kept: { now: 0, max: 0, refused: 0 },
    disk: { freeBytes: undefined, freeBytesMin: 0, low: false, full: false, refused: 0 },
    journal: undefined,
    plane: undefined,
    subscriptions: undefined,
    cold: undefined,
    backups: undefined,
    peers: [],
    strangerProblem: undefined,
    refusedLately: [],
    coldTrouble: { uploads: undefined, reads: undefined },
    groups: [],
    ...more,
  };
}

/** Returns the facts of node 1, which has contact with nodes 2 and 3. */
export function nodeFacts(
  shards: readonly ShardFacts[],
  more: Partial<NodeFacts> = {},
): NodeFacts {
  return {
    nodeId: 1,
    clusterId: "c",
    version: "0",
    uptimeMs: 0,
    wallMs: 0,
    certificates: [],
    process: undefined,
    stopping: false,
    draining: false,
    groups: shards.flatMap(({ groups }) => groups),
    shards,
    isConnected: (member) => ["2.b", "3.c"].includes(member),
    ...more,
  };
}

/** Each value is different. */
export const SUBSCRIPTION_FACTS: SubscriptionFacts = {
  webhooks: { total: 8, failing: 2 },
  pullWakes: { total: 7, failing: 1 },
  paused: 3,
  streamsPending: 4,
  streamsFailing: 6,
  oldestMs: 5_000,
  givenUp: 9,
  wakes: 60,
  delivered: 40,
  failed: 20,
};

/** Each value is different. */
export const FOLD_FACTS: FoldFacts = {
  streams: 31,
  buckets: 32,
  failed: 2,
  due: 33,
  lagBytes: 34,
  dueMs: 35_000,
  stateBytes: 36,
  messages: 37,
  skipped: 38,
  stored: 39,
};

/** Each value is different. */
export const COLD_FACTS: ColdFacts = {
  objects: 1,
  bytes: 2,
  hotBytes: 3,
  pinnedBytes: 4,
  flushes: 5,
  flushedBytes: 6,
  uploadFailures: 7,
  readFailures: 8,
  refusals: 9,
  deletedObjects: 10,
  merges: 15,
  mergedBytes: 16,
  cacheBytes: 11,
  fetches: 12,
  blocksFound: 13,
  blocksMissed: 14,
};

/** Returns the facts of a shard in use. All values are set. */
export function busyShard(id: number, groups: readonly GroupFacts[]): ShardFacts {
  const [loopDelay, syncs, traffic] = [new Durations(), new Durations(), new Traffic()];
  for (const ms of [0.3, 1.5, 700]) loopDelay.record(ms + id);
  for (const ms of [0.05, 0.7, 40_000]) syncs.record(ms);
  for (let operation = 0; operation < 4; operation++) {
    traffic.record(operation, 204, 0.2);
    traffic.record(operation, 503, 12 + id);
  }
  return shardFacts({
    id,
    terms: groups.reduce((sum, { term }) => sum + term, 0),
    appends: 100 + id,
    appendBytes: 25_600 + id,
    reads: 200 + id,
    loopDelay: loopDelay.cells,
    writeGapMs: 3 + id,
    diskSlow: id === 1,
    waitsFor: [5 + id, 7 + id],
    hotBytes: { now: 11, max: 12, refused: 13 },
    kept: { now: 14, max: 15, refused: 16 },
    disk: { freeBytes: 1e12, freeBytesMin: 512 * 1024 ** 2, low: false, full: false, refused: 3 },
    journal: {
      diskBytes: 1 << 20,
      segments: 2,
      writtenBytes: 1 << 30,
      copiedBytes: 77,
      batches: 500,
      fsyncs: 501,
      syncDurations: syncs.cells,
    },
    plane: {
      liveReaders: { now: 17, max: 18, refused: 19 },
      bodies: { now: 20, max: 21, refused: 22 },
      traffic: { responses: traffic.responses, durations: traffic.durations },
    },
    subscriptions: SUBSCRIPTION_FACTS,
    folds: FOLD_FACTS,
    cold: COLD_FACTS,
    backups: {
      storedBytes: 600 + id,
      rounds: id === 0
        ? {
          intervalMs: 300_000,
          lastMs: 1_700_000_000_000,
          dueMs: 1_700_000_300_000,
          completed: 23,
          failed: 24,
        }
        : undefined,
    },
    groups,
  });
}
