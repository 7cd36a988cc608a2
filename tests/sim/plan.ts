import type { ColdTiming } from "../../shard/mod.ts";
import type { BucketNoise } from "./cold_store.ts";
import type { SimRandom } from "./random.ts";

/** Faults of a node. */
export type Fault =
  | "kill"
  | "power_cut"
  | "stop"
  | "sync_fails"
  | "write_fails"
  | "file_fails"
  | "disk_full"
  | "disk_low"
  | "wall_jumps"
  | "rot";

/** Faults of a cluster: of its nodes, or of the connections between them. */
export type ClusterFault =
  | Exclude<Fault, "rot">
  /** The data directory is deleted. */
  | "wipe"
  /** The machine is paused for a while, but time continues. */
  | "pause"
  /** One connection is blocked in both directions, or in one. */
  | "cut"
  | "cut_one_way"
  /** One node is isolated from all others. */
  | "isolate"
  /** The nodes are split into two parts. */
  | "split"
  /** Connections break and are opened again. */
  | "flap"
  /** The connections of one node are slow. */
  | "slow"
  /** Syncs are slow, on one node or on all. */
  | "disk_slow"
  /** A leader transfers its leadership. */
  | "transfer"
  /** A voter becomes a learner for a while. */
  | "demote"
  /** Every group moves to other nodes. Only if nodes don't have all groups. */
  | "move"
  /** All nodes at once. */
  | "kill_all"
  | "power_cut_all";

/** Faults of the cold tier. */
export type ColdFault =
  /** The shared store doesn't respond to any node, or only not to one. */
  | "cold_down"
  | "cold_cut"
  /** Requests to the store fail, before or after they take effect. */
  | "cold_flaky"
  /** Requests are slow. */
  | "cold_slow"
  | "cold_full"
  /** A bit changes in a node's own copy of an object. */
  | "cold_rot";

/** The cold tier of a run. */
export interface ColdPlan {
  /** One store for all nodes, or one for each node. */
  readonly kind: "shared" | "own";
  /** See the setup of a shard. */
  readonly flushIntervalMs: number;
  readonly flushMinHotBytes: number;
  readonly flushMaxBytes: number;
  readonly flushesMax: number;
  readonly hotBytesPerGroupMax: number;
  readonly keepsMs: number;
  readonly cacheBytesMax: number;
  readonly timing: ColdTiming;
  /** Maximum time for a request to a shared store without problems. */
  readonly latencyMsMax: number;
  readonly faults: readonly ColdFault[];
  /** Whether the run waits at the end until all unused objects are deleted. */
  readonly sweepsOut: boolean;
}

/** Additional settings for a cluster. */
export interface ClusterPlan {
  /** Whether nodes only use memory. */
  readonly memory: boolean;
  /** Replicas of each group. Default: one on each node. */
  readonly replicas?: number;
  /** Whether a table says which nodes have the groups, as on real nodes with `--replicas`. */
  readonly placed?: { readonly zones: number; readonly replaceAfterMs: number };
  readonly readLease: boolean;
  /** Maximum time for a message without problems. */
  readonly latencyMsMax: number;
  /**
   * How many entries a group keeps in memory. Followers that need older ones get them from a
   * journal, or get a RaftSnapshot.
   */
  readonly retainedBytesMax: number;
  /** Maximum error of a wall clock without problems. */
  readonly skewMsMax: number;
  readonly faults: readonly ClusterFault[];
}

/** The plan of one run, created from its seed. */
export interface Plan {
  readonly nodes: number;
  readonly groups: number;
  readonly journals: number;
  readonly fsync: boolean;
  readonly segmentBytes: number;
  readonly snapshotLogBytesMin: number;
  /** Whether each start of a node has its own policy for parking streams. */
  readonly variesParking?: boolean;
  /** With small chunks, a RaftSnapshot takes some time, and several followers may need one. */
  readonly snapshotPieceBytes: number;
  /** Bodies are below, at and far above these limits. */
  readonly largeBodyBytes?: number;
  readonly messageBytesMax?: number;
  /** Maximum number of bytes of streams in a node's memory. By default there is no limit. */
  readonly hotBytesMax?: number;
  readonly diskLatencyMsMax: number;
  readonly clients: number;
  /** Clients that have their own stream and publish its snapshots. */
  readonly publishers: number;
  /** Names of rows of `FEATURES`. */
  readonly features?: readonly string[];
  readonly buckets: readonly string[];
  /** Number of streams per client, and of shared ones. */
  readonly ownStreams: number;
  readonly sharedStreams: number;
  /** Maximum pause of a client between two requests. */
  readonly thinkMsMax: number;
  readonly bodyBytesMax: number;
  /** For a single node. */
  readonly faults: readonly Fault[];
  /** Undefined for a single node. */
  readonly cluster: ClusterPlan | undefined;
  /** Undefined if all data stays in memory. */
  readonly cold: ColdPlan | undefined;
  /** How often a shared store throttles or is slow, apart from its faults. By default, never. */
  readonly storeNoise?: BucketNoise;
  /** Timeout of clients, or undefined if they wait forever. */
  readonly patienceMs: number | undefined;
}

const FAULTS: readonly Fault[] = [
  "kill",
  "kill",
  "power_cut",
  "power_cut",
  "power_cut",
  "stop",
  "sync_fails",
  "write_fails",
  "file_fails",
  "disk_full",
  "disk_low",
  "wall_jumps",
  "wall_jumps",
  "rot",
];
/**
 * Without a power or disk failure. These lose data that was never synced, which is correct with
 * `--fsync never`.
 */
const FAULTS_UNSYNCED: readonly Fault[] = ["kill", "stop", "wall_jumps"];
const BUCKETS = ["alpha", "beta", "gamma"];
/** Possible numbers of nodes. Repeated ones are more likely. */
const NODE_COUNTS: readonly number[] = [1, 1, 1, 1, 3, 3, 3, 3, 5];

const CLUSTER_FAULTS: readonly ClusterFault[] = [
  ...FAULTS.filter((fault) => fault !== "rot"),
  "kill",
  "wipe",
  "pause",
  "pause",
  "cut",
  "cut",
  "cut_one_way",
  "cut_one_way",
  "isolate",
  "isolate",
  "split",
  "split",
  "flap",
  "slow",
  "disk_slow",
  "disk_slow",
  "transfer",
  "transfer",
  "demote",
  "demote",
  "kill_all",
  "power_cut_all",
];
/**
 * Faults for clusters that don't sync. Power failures aren't among them, because all nodes could
 * lose the same data.
 */
const CLUSTER_FAULTS_UNSYNCED = CLUSTER_FAULTS.filter((fault) =>
  ![
    "power_cut",
    "power_cut_all",
    "sync_fails",
    "write_fails",
    "file_fails",
    "disk_full",
    "disk_low",
  ]
    .includes(fault)
);
/** Faults for clusters in memory mode. Only one node at a time may be without its data. */
const CLUSTER_FAULTS_MEMORY = CLUSTER_FAULTS_UNSYNCED.filter((fault) =>
  fault !== "kill_all" && fault !== "wipe" && fault !== "demote"
);

/** Possible cold tiers. Repeated ones are more likely. */
const COLD_KINDS: readonly (ColdPlan["kind"] | undefined)[] = [undefined, "shared", "own", "own"];
const SHARED_FAULTS: readonly ColdFault[] = [
  "cold_down",
  "cold_cut",
  "cold_flaky",
  "cold_flaky",
  "cold_slow",
  "cold_full",
];
const OWN_FAULTS: readonly ColdFault[] = ["cold_rot"];

/** A plan without its cold tier. */
type HotPlan = Omit<Plan, "cold" | "publishers">;

/**
 * Creates a random plan.
 *
 * @param nodes number of nodes, random by default
 */
export function drawPlan(random: SimRandom, nodes?: number): Plan {
  const count = nodes ?? oneOf(random, NODE_COUNTS);
  const plan = count === 1 ? drawLone(random) : drawCluster(random, count);
  return { ...plan, cold: drawCold(random, plan), publishers: random.below(3) };
}

function drawLone(random: SimRandom): HotPlan {
  const fsync = !random.chance(0.1);
  const among = fsync ? FAULTS : FAULTS_UNSYNCED;
  const faults = 1 + random.below(6);
  const groups = 2 + random.below(7);
  return {
    nodes: 1,
    groups,
    journals: 1 + random.below(2),
    fsync,
    ...drawStorage(random),
    clients: 2 + random.below(4),
    ...drawWork(random),
    thinkMsMax: oneOf(random, [5, 20, 60]),
    faults: Array.from({ length: faults }, () => oneOf(random, among)),
    cluster: undefined,
    patienceMs: undefined,
  };
}

function drawCluster(random: SimRandom, nodes: number): HotPlan {
  const memory = random.chance(0.15);
  const fsync = !memory && !random.chance(0.1);
  const among = memory ? CLUSTER_FAULTS_MEMORY : fsync ? CLUSTER_FAULTS : CLUSTER_FAULTS_UNSYNCED;
  const faults = 3 + random.below(6);
  return {
    nodes,
    groups: 1 + random.below(4),
    journals: 1 + random.below(2),
    fsync,
    ...drawStorage(random),
    clients: 3 + random.below(3),
    ...drawWork(random),
    thinkMsMax: oneOf(random, [20, 40, 80]),
    faults: [],
    cluster: {
      memory,
      readLease: !random.chance(0.3),
      latencyMsMax: oneOf(random, [0.5, 3, 15, 80]),
      retainedBytesMax: oneOf(random, [0, 1_000, 1 << 26]),
      skewMsMax: oneOf(random, [0, 50, 400]),
      faults: Array.from({ length: faults }, () => oneOf(random, among)),
    },
    patienceMs: oneOf(random, [1_000, 7_000, 7_000]),
  };
}

function drawCold(
  random: SimRandom,
  { cluster, fsync, bodyBytesMax }: HotPlan,
): ColdPlan | undefined {
  const kind = oneOf(random, COLD_KINDS);
  // Only damage a copy if another node has one too.
  const among = kind === "shared"
    ? SHARED_FAULTS
    : cluster === undefined || cluster.memory || !fsync || cluster.faults.includes("wipe")
    ? []
    : OWN_FAULTS;
  const faults = among.length === 0 ? 0 : random.below(4);
  const plan = {
    flushIntervalMs: oneOf(random, [20, 50, 200]),
    flushMinHotBytes: oneOf(random, [1, 1, 100, 400, 2_000]),
    // Single messages can be longer. If most of them were, a run would take half a minute.
    flushMaxBytes: Math.max(oneOf(random, [256, 1_000, 4_000, 16_000]), bodyBytesMax / 3),
    flushesMax: 1 + random.below(4),
    hotBytesPerGroupMax: oneOf(random, [16 * 1024, 1 << 26, 1 << 26]),
    keepsMs: oneOf(random, [500, 2_000, 5_000]),
    cacheBytesMax: oneOf(random, [0, 128 * 1024, 1 << 26]),
    timing: {
      sweepMs: oneOf(random, [200, 1_000]),
      listMs: oneOf(random, [500, 2_000]),
      mergeMs: oneOf(random, [200, 1_000]),
      mergePauseMs: 20,
      underWayMs: oneOf(random, [1_000, 5_000]),
    },
    latencyMsMax: oneOf(random, [1, 20, 100]),
    faults: Array.from({ length: faults }, () => oneOf(random, among)),
    sweepsOut: random.chance(0.2),
  };
  return kind === undefined ? undefined : { kind, ...plan };
}

type StorageSetting =
  | "variesParking"
  | "segmentBytes"
  | "snapshotLogBytesMin"
  | "snapshotPieceBytes"
  | "largeBodyBytes"
  | "messageBytesMax"
  | "diskLatencyMsMax";

function drawStorage(
  random: SimRandom,
): Pick<Plan, StorageSetting> {
  return {
    variesParking: true,
    segmentBytes: oneOf(random, [16, 24, 32, 64]) * 1024,
    snapshotLogBytesMin: oneOf(random, [1, 4, 16, 64]) * 1024,
    snapshotPieceBytes: oneOf(random, [256, 1024, 256 * 1024]),
    largeBodyBytes: oneOf(random, [30, 300, 256 * 1024]),
    messageBytesMax: oneOf(random, [60, 600, 512 * 1024]),
    diskLatencyMsMax: oneOf(random, [0.2, 1, 5]),
  };
}

function drawWork(
  random: SimRandom,
): Pick<Plan, "buckets" | "ownStreams" | "sharedStreams" | "bodyBytesMax"> {
  return {
    buckets: BUCKETS.slice(0, 1 + random.below(BUCKETS.length)),
    ownStreams: 1 + random.below(3),
    sharedStreams: 1 + random.below(4),
    bodyBytesMax: oneOf(random, [40, 300, 3000]),
  };
}

/** Returns the same plan with this number of replicas of each group, which move from time to time. */
export function withReplicas(replicas: number): (plan: Plan) => Plan {
  return (plan) => {
    const { cluster } = plan;
    // In memory mode, the product replaces nodes by itself, and expects all of them in each group.
    if (cluster === undefined || cluster.memory) return plan;
    const faults = cluster.faults.flatMap((fault) =>
      fault === "demote" || fault === "transfer" ? ["move", fault] as const : [fault]
    );
    return { ...plan, cluster: { ...cluster, replicas, faults: ["move", ...faults] } };
  };
}

/** Returns a random item. All have the same probability. */
export function oneOf<T>(random: SimRandom, among: readonly T[]): T {
  return among[random.below(among.length)] as T; // below the length
}

/**
 * Returns how many journals a machine wants in its nth life. With an odd number of groups, it begins
 * with one and gets the others at its first restart, whatever fault has caused that.
 */
export function journalsIn(life: number, { journals, groups }: Plan): number {
  return life === 1 && groups % 2 === 1 ? 1 : journals;
}
