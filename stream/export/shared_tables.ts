/**
 * What a group knows about things that involve other groups, too. `reconcile.ts` compares it.
 *
 * @module
 */

import type { BucketPhase } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { StreamKey } from "../types.ts";
import type { PathEntry } from "../write/paths.ts";

/** A fork that is stored with its source, although its path hashes to another group (`home`). */
export interface LinkedFork {
  readonly key: StreamKey;
  readonly home: number;
  readonly token: number;
}

/** The parts of a group's state that must be consistent with other groups. */
export interface SharedTables {
  readonly group: number;
  readonly index: number;
  readonly buckets: readonly {
    readonly id: string;
    readonly phase: BucketPhase;
    readonly version: number;
    readonly streams: number;
    /** Whether a change to the bucket has yet to reach all groups. */
    readonly isChanging: boolean;
    /**
     * The other groups that may have a record of the bucket, or undefined if all may. Only set in
     * the bucket's home group.
     */
    readonly groups: readonly number[] | undefined;
  }[];
  readonly paths: readonly PathEntry[];
  readonly forks: readonly LinkedFork[];
  /** Forks that were removed, but whose links in their home groups may still exist. */
  readonly ended: readonly LinkedFork[];
  /** The subscriptions whose home group is this group. */
  readonly subscriptions: readonly string[];
  /** Subscriptions that this group knows, with their home group and revision. */
  readonly cursorSets: readonly {
    readonly id: string;
    readonly home: number;
    readonly revision: number;
  }[];
  /** The buckets whose fold was set or removed, each with the version of its last change. */
  readonly folds: readonly { readonly bucket: string; readonly version: number }[];
}

/** Extracts the {@linkcode SharedTables} from a group's state. */
export function sharedTables(state: GroupData): SharedTables {
  const { group, index, buckets, paths, streams, subscriptions, cursorSets, folds } = state;
  const forks: LinkedFork[] = [];
  for (const { key, rare } of streams.resident.values()) {
    if (rare?.link !== undefined) forks.push({ key, ...rare.link });
  }
  const records = Array.from(buckets.records(), ({ id, phase, version, streams, ...bucket }) => ({
    id,
    phase,
    version: Math.max(version, bucket.intent?.version ?? 0),
    streams,
    isChanging: bucket.intent !== undefined,
    groups: bucket.groups,
  }));
  const gone = Array.from(buckets.tombstones(), ([id, { version }]) => ({
    id,
    phase: "closed" as const,
    version,
    streams: 0,
    isChanging: false,
    groups: undefined,
  }));
  return {
    group,
    index,
    buckets: [...records, ...gone],
    paths: [...paths.entries()],
    forks,
    ended: paths.pendingUnlinks(),
    subscriptions: Array.from(subscriptions.all(), ({ id }) => id),
    cursorSets: Array.from(cursorSets.all(), ({ id, home, revision }) => ({ id, home, revision })),
    folds: Array.from(folds.buckets, ([bucket, { version }]) => ({ bucket, version })),
  };
}
