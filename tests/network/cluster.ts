/**
 * A cluster of three processes on the network of a test.
 *
 * ```ts
 * networkTest(import.meta, "a node that is cut off isn't ready", async (network) => {
 *   const cluster = await NetworkCluster.prepare(network);
 *   await cluster.run(async () => {
 *     await cluster.isolate(cluster.node(1));
 *     // …
 *   });
 * });
 * ```
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { SMALL } from "../server.ts";
import type { Drop, Machine } from "./machine.ts";
import type { Network } from "./network.ts";
import { NetworkNode, PORTS } from "./node.ts";

/** Options of {@linkcode NetworkCluster.prepare}. */
export interface NetworkClusterOptions {
  /** Additional flags for every node. */
  readonly args?: readonly string[];
  /** Number of shards of each node. @default 1 */
  readonly cores?: number;
  /** Additional environment variables of every node. */
  readonly env?: Readonly<Record<string, string>>;
  /** Returns the host name by which peers connect to a node. Default: its address. */
  readonly peerName?: (id: number) => string;
}

/** Number of Raft groups: one for each node to lead. */
export const GROUP_COUNT = 3;
/** Far more than an election takes, because the machine may be busy. */
export const ELECTION_MS_MAX = 60_000;

const NODE_COUNT = 3;
/** How many of the last lines of a log to show. */
const LOG_LINES_MAX = 60;

/** The nodes of a test. They end with it. */
export class NetworkCluster {
  readonly network: Network;
  /** All nodes, starting with id 1. */
  readonly nodes: readonly NetworkNode[];

  private constructor(network: Network, nodes: readonly NetworkNode[]) {
    this.network = network;
    this.nodes = nodes;
  }

  /** Adds a machine for each node, without starting the nodes. */
  static async prepare(
    network: Network,
    { args = [], cores = 1, env, peerName }: NetworkClusterOptions = {},
  ): Promise<NetworkCluster> {
    const machines: Machine[] = [];
    while (machines.length < NODE_COUNT) machines.push(await network.add());
    const peers = machines.flatMap(({ address }, at) => {
      const peer = `${peerName?.(at + 1) ?? address}:${PORTS.peer}`;
      return ["--raft-peer", `${at + 1}=http://${address}:${PORTS.client},cluster=${peer}`];
    });
    const flags = [
      ...[...peers, "--raft-init-membership"],
      ...["--core-count", `${cores}`, "--raft-group-count", `${GROUP_COUNT}`, ...args],
    ];
    const variables = { ...SMALL, URSULA_CLUSTER_SECRET: crypto.randomUUID(), ...env };
    const nodes = machines.map((machine, at) =>
      new NetworkNode(at + 1, machine, ["--raft-node-id", `${at + 1}`, ...flags], variables)
    );
    return new NetworkCluster(network, nodes);
  }

  /**
   * Starts the nodes, and runs `body` once they are ready. Fails if a node exits by itself. Shows
   * their logs after an error.
   */
  async run(body: () => Promise<void>): Promise<void> {
    try {
      await Promise.all(this.nodes.map((node) => node.start()));
      await body();
      for (const { id, state, alive } of this.nodes) {
        assert.ok(alive || state === "down", `node ${id} ended by itself`);
      }
    } catch (error) {
      for (const node of this.nodes) {
        const lines = (await node.log()).trimEnd().split("\n").slice(-LOG_LINES_MAX);
        console.log([`node ${node.id}${node.alive ? "" : " (ended)"}`, ...lines].join("\n  "));
      }
      throw error;
    }
  }

  node(id: number): NetworkNode {
    return this.nodes[id - 1] ?? assert.fail(`there is no node ${id}`);
  }

  /** Returns all other nodes. */
  peersOf(node: NetworkNode): NetworkNode[] {
    return this.nodes.filter((other) => other !== node);
  }

  /** Waits until all nodes name the same leader of a group, and returns it. */
  async leaderOf(group: number): Promise<NetworkNode> {
    let leader = 0;
    await eventually(
      async () => {
        const reports = await Promise.all(this.nodes.map((node) => node.groups()));
        const named = reports.map((groups) => groups.find(({ id }) => id === group)?.leader);
        leader = named[0] ?? 0;
        return named.every((id) => id === leader);
      },
      `the nodes agree on the leader of group ${group}`,
      ELECTION_MS_MAX,
    );
    return this.node(leader);
  }

  /**
   * Drops packets between a node and its peers, but not its clients.
   *
   * @param match an nftables match for the packets. Default: all.
   */
  isolate(node: NetworkNode, match?: string): Promise<Drop> {
    return this.network.cut(node.machine, this.peersOf(node).map(({ machine }) => machine), match);
  }
}
