/**
 * The configuration of a simulated node.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { type Config, configFromInput, type ConfigInput } from "../../node/mod.ts";
import type { ShardSetup } from "../../shard/mod.ts";
import { ALWAYS, NEVER } from "../fixtures/parking.ts";
import { coldPlace, coldSizes } from "./cold_setup.ts";
import { ADMIN_PORT, CLIENT_PORT } from "./host.ts";
import { SimNetwork } from "./network.ts";
import type { Plan } from "./plan.ts";
import { SimRandom } from "./random.ts";

/** The cluster secret of all nodes, until an operator changes it. */
export const SECRET = "the secret of all simulated nodes";
/** The data directory of a node. */
export const DATA_DIRECTORY = "/data";
/** The port for other nodes, which `--join` names. */
export const PEER_PORT = 14437;

const HOT_BYTES_MAX = 64 * 1024 * 1024;
/** Time between backups. It is short because a run only takes a minute. */
const BACKUP_MS = 2_000;

/** Returns the value of `--raft-peer` for machines whose node ids are their own ids. */
export function peerList(machines: readonly number[]): string[] {
  return machines.map((id) => `${id}=http://${SimNetwork.hostname(id)}:${CLIENT_PORT}`);
}

/**
 * Returns the configuration of a machine: that of the plan, with `options` laid over it. An option
 * that is set to undefined has the product's default.
 *
 * @throws ConfigError if the options are wrong
 */
export function configOf(machine: number, plan: Plan, options: ConfigInput): Config {
  const hostname = SimNetwork.hostname(machine);
  const { cluster } = plan;
  const { placed, replicas } = cluster ?? {};
  const all = Array.from({ length: plan.nodes }, (_, at) => at + 1);
  const isListed = cluster !== undefined && options.join === undefined && !("raftPeers" in options);
  const raftPeers = options.raftPeers ?? (isListed ? peerList(all) : []);
  const config = configFromInput(
    {
      listen: { hostname, port: CLIENT_PORT },
      adminListen: { hostname: "127.0.0.1", port: ADMIN_PORT },
      adminHosts: [hostname],
      dataDir: DATA_DIRECTORY,
      clusterId: "simulated",
      clusterSecret: SECRET,
      raftGroupCount: plan.groups,
      raftMemory: cluster?.memory ?? false,
      fsync: plan.fsync ? "always" : "never",
      readLease: cluster?.readLease ?? true,
      backupIntervalMs: BACKUP_MS,
      // Unless groups are placed, the simulation moves them itself, and a table would move them back.
      ...placed && { replicas, zone: `zone-${machine % placed.zones}` },
      ...raftPeers.length > 0 && { raftPeers, nodeId: machine, raftInitMembership: true },
      ...!("coldBackend" in options) && coldPlace(plan),
      ...options,
      cores: 1,
    },
    { cores: 1 },
  );
  const small = { ...coldSizes(plan), ...placed && { replaceAfterMs: placed.replaceAfterMs } };
  const unset = Object.entries(small).filter(([key]) => !(key in options));
  return { ...config, ...Object.fromEntries(unset) };
}

/** Each process has one of these limits for its replay, from nothing to most of its journal. */
const REPLAY_BYTES = [0, 500, 5_000, 1 << 20];
/** And one of these numbers of entries at which it takes RaftSnapshots to shorten its replay. */
const REPLAY_ENTRIES = [undefined, undefined, 200];

/** Adds the sizes of the plan that aren't options. */
export function withSizes(setup: ShardSetup, plan: Plan): ShardSetup {
  const { segmentBytes, snapshotLogBytesMin, snapshotPieceBytes, cluster } = plan;
  return {
    ...setup,
    hotBytesMax: plan.hotBytesMax ?? HOT_BYTES_MAX,
    segmentBytes,
    snapshotLogBytesMin,
    snapshotPieceBytes,
    replayBytesMax: REPLAY_BYTES[crc32(setup.cluster.processId) % REPLAY_BYTES.length],
    replayEntriesMax: REPLAY_ENTRIES[crc32(setup.cluster.processId) % REPLAY_ENTRIES.length],
    largeBodyBytes: plan.largeBodyBytes,
    messageBytesMax: plan.messageBytesMax,
    ...cluster && { retainedBytesMax: cluster.retainedBytesMax },
    decodeOwn: true,
  };
}

/** Has a node park streams never, always or now and then. The id of its process is random. */
export function withParking(setup: ShardSetup, { variesParking }: Plan): ShardSetup {
  if (!variesParking) return setup;
  const random = new SimRandom(crc32(setup.cluster.processId));
  const sometimes = { ...ALWAYS, idleMs: random.below(500), rowsMin: 1 + random.below(3) };
  return { ...setup, parking: [NEVER, ALWAYS, ALWAYS, sometimes][random.below(4)] };
}
