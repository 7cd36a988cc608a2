/**
 * Prints what an idle cluster of 100 nodes with 1,024 groups sends, and how long it takes until the
 * groups of a lost node have all their replicas again:
 * `deno run -A tests/sim/large_cluster.ts [--nodes 100] [--groups 1024]`.
 *
 * Each node is one of the server's shards, with the groups that the placement table gives it. Time,
 * network and disks are simulated. Groups have no data, so copying them takes no time.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { splitBatch } from "../../group/mod.ts";
import { type PlacementTable, planned, withNode } from "../../node/placement/table.ts";
import { FRAME_HEADER_BYTES } from "../../peer/frames.ts";
import { PEER_PROTOCOL_VERSION, type PeerInfo } from "../../peer/mod.ts";
import { type OpenShard, openShard, PEER_KINDS, type Peers } from "../../shard/mod.ts";
import { groupOfTransfer } from "../../shard/replication/raft_snapshot_transfer.ts";
import { newFormationId } from "../../storage/formation_id.ts";
import { memberOf } from "../../storage/member.ts";
import { COMMAND_VERSION, COMMAND_VERSION_MIN } from "../../stream/mod.ts";
import { joined } from "../fixtures/bytes.ts";
import { setupOf } from "../fixtures/shard.ts";
import { SimClock } from "./clock.ts";
import { SimDisk } from "./disk.ts";
import { SimRandom } from "./random.ts";

const REPLICAS = 3;
const ZONES = 3;
const STORE = "a";
const WAY_MS = 1;
/** As often as the server's driver does it. */
const MOVE_MS = 1_000;
/** Leaders have settled by then. */
const SETTLE_MS = 20_000;
const IDLE_MS = 5_000;
const HEAL_MS_MAX = 300_000;

class LargeCluster {
  readonly clock = new SimClock();
  readonly #random = new SimRandom(1);
  readonly #shards = new Map<number, OpenShard>();
  readonly #formationId: string = newFormationId(this.#random, COMMAND_VERSION);
  readonly #groupCount: number;
  table: PlacementTable;
  messages = 0;
  bytes = 0;

  constructor(nodeCount: number, groupCount: number) {
    this.#groupCount = groupCount;
    const nodes = Array.from({ length: nodeCount }, (_, at) => {
      const address = { host: `node${at + 1}`, port: 1, url: "", zone: `${at % ZONES}` };
      return { id: at + 1, store: STORE, ...address, role: "full", state: "active" } as const;
    });
    const groups = Array.from({ length: groupCount }, () => []);
    this.table = planned({ replicas: REPLICAS, replaceAfterMs: 0, nodes, groups });
  }

  /** Starts all nodes, with their groups in `table`, and empty replicas of those in `next`. */
  async start(next: PlacementTable): Promise<void> {
    for (const { id } of this.table.nodes) {
      const only = new Map<number, readonly string[]>();
      this.table.groups.forEach((voters, group) => {
        if (voters.includes(id)) only.set(group, voters.map(memberAt));
        else if (next.groups[group]?.includes(id)) only.set(group, []);
      });
      this.#shards.set(id, await this.clock.until(this.#open(id, only)));
    }
  }

  /** Lets time pass while leaders move their groups to where the table says. */
  async run(forMs: number): Promise<void> {
    for (let ms = 0; ms < forMs; ms += MOVE_MS) {
      for (const { shard } of this.#shards.values()) {
        for (const id of shard.groups) {
          const group = shard.group(id);
          const voters = this.table.groups[id]?.map(memberAt) ?? [];
          if (!group.leads) continue;
          shard.balancer?.moveTowards(group, { voters, leader: voters[0] }, shard.nowMs);
        }
      }
      await this.clock.run(MOVE_MS);
    }
  }

  lose(id: number): void {
    this.#shards.get(id)?.abandon();
    this.#shards.delete(id);
  }

  /** Groups that have a leader and all their replicas, on nodes that run. */
  get whole(): number {
    let count = 0;
    for (const { shard } of this.#shards.values()) {
      for (const id of shard.groups) {
        const group = shard.group(id);
        const { membership: { voters, outgoing }, others } = group.status();
        const isWhole = voters.length === REPLICAS && outgoing.length === 0 &&
          others.every(({ silentMs }) => silentMs < MOVE_MS);
        if (group.leads && group.ready && isWhole) count++;
      }
    }
    return count;
  }

  #open(id: number, only: ReadonlyMap<number, readonly string[]>): Promise<OpenShard> {
    const { clock } = this;
    const random = this.#random.fork();
    const member = memberAt(id);
    const address = { hostname: `node${id}`, port: 1 };
    const self = {
      nodeId: id,
      storeId: STORE,
      formationId: this.#formationId,
      clusterId: "large",
      groupCount: this.#groupCount,
      commandVersions: { min: COMMAND_VERSION_MIN, max: COMMAND_VERSION },
      coldStore: "",
    };
    const cluster = {
      self,
      peers: this.table.nodes.map(({ id, host, port }) => ({ nodeId: id, hostname: host, port })),
      listen: address,
      shared: false,
      secret: undefined,
      processId: `${id}`,
      formationReport: new Uint8Array(0),
      readLease: true,
    };
    const setup = setupOf({ member, groupCount: this.#groupCount, voters: [], only, cluster });
    const onFatal = (reason: Error) => {
      throw reason;
    };
    const io = { clock, random, disk: new SimDisk({ random }) };
    return openShard(setup, io, { onFatal, log: () => {} }, this.#peersOf(id));
  }

  #peersOf(from: number): Peers {
    const info = (nodeId: number): PeerInfo | undefined =>
      this.#shards.has(nodeId) ? infoOf(nodeId, [...this.#shards.keys()]) : undefined;
    return {
      peer: info,
      commandVersions: () => ({ min: COMMAND_VERSION, max: COMMAND_VERSION }),
      send: (to, _priority, kind, parts) => {
        const bytes = joined(parts);
        this.messages++;
        this.bytes += bytes.length + FRAME_HEADER_BYTES;
        this.clock.setTimer(WAY_MS, () => {
          const shard = this.#shards.get(to)?.shard;
          if (shard === undefined || !this.#shards.has(from)) return;
          if (kind !== PEER_KINDS.RAFT) return shard.receiveHeartbeats(kind, memberAt(from), bytes);
          for (const item of splitBatch(bytes)) shard.step(item, memberAt(from));
        });
        return true;
      },
      call: async (to, kind, parts) => {
        const bytes = joined(parts);
        await new Promise<void>((resolve) => this.clock.setTimer(2 * WAY_MS, resolve));
        const shard = this.#shards.get(to)?.shard;
        if (shard === undefined || kind !== PEER_KINDS.SNAPSHOT) return { failed: "not_sent" };
        return await shard.install(shard.group(groupOfTransfer(bytes)), memberAt(from), bytes);
      },
    };
  }
}

function memberAt(nodeId: number): string {
  return memberOf({ nodeId, storeId: STORE });
}

function infoOf(nodeId: number, reaches: readonly number[]): PeerInfo {
  return {
    nodeId,
    storeId: STORE,
    formationId: "",
    commandVersions: { min: COMMAND_VERSION_MIN, max: COMMAND_VERSION },
    wallOffsetMs: 0,
    draining: false,
    fitness: 0,
    protocol: PEER_PROTOCOL_VERSION,
    remote: "",
    reaches,
  };
}

const { values } = parseArgs({
  options: {
    nodes: { type: "string", default: "100" },
    groups: { type: "string", default: "1024" },
  },
});
const [nodeCount, groupCount] = [Number(values.nodes), Number(values.groups)];
const cluster = new LargeCluster(nodeCount, groupCount);
const [lost] = cluster.table.nodes;
if (lost === undefined) throw new Error("--nodes takes a number");
const after = planned(withNode(cluster.table, { ...lost, state: "lost" }));
await cluster.start(after);
await cluster.run(SETTLE_MS);
if (cluster.whole !== groupCount) throw new Error(`only ${cluster.whole} groups have settled`);

[cluster.messages, cluster.bytes] = [0, 0];
await cluster.run(IDLE_MS);
const perSecond = (count: number) => Math.round(count / nodeCount / (IDLE_MS / 1_000));
console.log(
  `idle: each of ${nodeCount} nodes sends ${perSecond(cluster.messages)} messages and ` +
    `${perSecond(cluster.bytes)} bytes per second for ${groupCount} groups`,
);

cluster.lose(lost.id);
await cluster.run(SETTLE_MS);
const missing = groupCount - cluster.whole;
cluster.table = after;
const begunMs = cluster.clock.monotonicMs();
while (cluster.whole < groupCount && cluster.clock.monotonicMs() - begunMs < HEAL_MS_MAX) {
  await cluster.run(MOVE_MS);
}
const healedMs = cluster.clock.monotonicMs() - begunMs;
console.log(
  `healing: ${missing} groups of a lost node have ${REPLICAS} replicas again ` +
    `${healedMs / 1_000} s after others were chosen; ${groupCount - cluster.whole} have not`,
);
Deno.exit(0);
