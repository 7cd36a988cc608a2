/**
 * Runs several servers that form a cluster: as processes on the loopback interface, or within
 * `simulate()` on simulated machines.
 *
 * ```ts
 * await using cluster = await Cluster.start({ nodes: 3 });
 * await cluster.node(1).kill();
 * await cluster.node(1).start();
 * ```
 *
 * @module
 */

import { ClusterNode } from "./cluster_node.ts";
import { type Hosts, simulation } from "./hosts.ts";
import { type Link, textOf, type Wire } from "./link.ts";
import { LocalHosts } from "./local_hosts.ts";

/** Options of {@linkcode Cluster.start}. */
export interface ClusterOptions {
  /** Number of nodes. A single node isn't a cluster and has no connections to others. @default 3 */
  readonly nodes?: number;
  /**
   * Number of additional nodes. The others don't know them, and they aren't started before
   * {@linkcode Cluster.invite}. @default 0
   */
  readonly spares?: number;
  /** Number of shards of all nodes, or of each. A simulated node always has one. @default 1 */
  readonly cores?: number | readonly number[];
  /** Number of Raft groups. @default the server's own default */
  readonly groups?: number;
  /** Whether to store nothing on disk. @default false */
  readonly memory?: boolean;
  /** Whether the test disturbs the network, which needs a {@linkcode Link} between processes. */
  readonly links?: boolean;
  /** Additional flags for every node. */
  readonly args?: readonly string[];
  /** Environment variables of every node. */
  readonly env?: Readonly<Record<string, string>>;
}

const READY_MS_MAX = 120_000;
/** How many of the last lines of a log to show. */
const LOG_LINES_MAX = 60;

/** A cluster for a test. */
export class Cluster implements AsyncDisposable {
  /** All nodes, starting with id 1. */
  readonly nodes: readonly ClusterNode[];
  readonly #hosts: Hosts;
  readonly #options: ClusterOptions;
  /** Number of nodes that the others know. */
  #known: number;

  private constructor(options: ClusterOptions) {
    const { nodes: known = 3, spares = 0, memory = false, links = false, env = {} } = options;
    const needs = { count: known + spares, memory, links };
    this.#hosts = simulation.hosts?.(needs) ?? new LocalHosts(needs);
    this.#options = options;
    this.#known = known;
    this.nodes = this.#hosts.all.map((host, at) => {
      const args = this.#argsOf(at + 1, at < known ? known : needs.count);
      return new ClusterNode(at + 1, host, args, env);
    });
  }

  /** Starts all nodes and waits until they are ready. */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await Cluster.prepare(options);
    try {
      await cluster.startAll();
    } catch (error) {
      console.log(await cluster.logs());
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** Prepares all nodes without starting them. */
  static prepare(options: ClusterOptions = {}): Promise<Cluster> {
    return Promise.resolve(new Cluster(options));
  }

  node(id: number): ClusterNode {
    const node = this.nodes[id - 1];
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  /** Nodes that are running and not paused. */
  get running(): ClusterNode[] {
    return this.nodes.filter(({ state }) => state === "up");
  }

  /**
   * Starts all nodes that are down, and waits until all are ready. Until the test's next fault, a
   * process that stalls then remains the leader of its groups.
   */
  async startAll(): Promise<void> {
    for (const node of this.nodes.slice(0, this.#known)) {
      if (node.state === "down") await node.launch();
    }
    await this.ready();
    const isWhole = this.running.length >= this.#known;
    if (isWhole && this.#hosts instanceof LocalHosts) this.#hosts.tolerateStalls();
  }

  /** Adds the additional nodes to the configuration of all nodes, for their next start. */
  invite(): void {
    this.#known = this.nodes.length;
    for (const node of this.nodes) node.args = this.#argsOf(node.id, this.#known);
  }

  /** Resolves when all running nodes are ready. */
  async ready(timeoutMs = READY_MS_MAX): Promise<void> {
    await Promise.all(this.running.map((node) => node.ready(timeoutMs)));
  }

  /** Returns the proxy for connections that `from` opens to `to`. */
  link(from: number, to: number): Link {
    if (this.#hosts instanceof LocalHosts) return this.#hosts.link(from, to);
    throw new Error("a simulated cluster has no proxies");
  }

  /** What the nodes send and get, one for each node and direction. Needs `links`. */
  get wires(): readonly Wire[] {
    return this.#hosts.wires;
  }

  /** Delays all data between two nodes. */
  delay(a: number, b: number, ms: number): void {
    this.#hosts.delay(a, b, ms);
  }

  /** Limits what each node can send to the others, and get from them. */
  limit(bytesPerSecond: number): void {
    for (const wire of this.wires) wire.bytesPerSecond = bytesPerSecond;
  }

  /** Blocks all data between two nodes. With `oneWay`, data from `b` still reaches `a`. */
  cut(a: number, b: number, { oneWay = false } = {}): void {
    this.#hosts.cut(a, b, oneWay);
  }

  /** Blocks all data between a node and all others. */
  isolate(id: number): void {
    for (const other of this.nodes) if (other.id !== id) this.cut(id, other.id);
  }

  /** Unblocks all connections. */
  heal(): void {
    this.#hosts.heal();
  }

  /** Throws an error if a node has exited by itself. */
  assertAlive(): void {
    for (const node of this.nodes) {
      if (node.state !== "down" && !node.alive) throw new Error(`node ${node.id} ended by itself`);
    }
  }

  /** Returns the last lines of each node's log. */
  async logs(): Promise<string> {
    const parts = await Promise.all(this.nodes.map(async (node) => {
      const lines = (await node.log()).trimEnd().split("\n");
      const shown = lines.slice(-LOG_LINES_MAX).map((line) => `  ${line}`);
      return `node ${node.id} (${node.state}${node.alive ? "" : ", does not run"})\n${
        shown.join("\n")
      }\n`;
    }));
    return parts.join("");
  }

  /** Kills all running nodes and deletes all data. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    await this.#hosts[Symbol.asyncDispose]();
  }

  /** Returns the flags of a node that knows this number of nodes. */
  #argsOf(id: number, known: number): string[] {
    const { all } = this.#hosts;
    const { cores = 1, groups, args = [] } = this.#options;
    const peers = all.slice(0, known).flatMap(({ address }, at) => [
      "--raft-peer",
      `${at + 1}=http://${textOf(address)},cluster=${textOf(this.#hosts.route(id, at + 1))}`,
    ]);
    const own = ["--cluster-listen", textOf(this.#hosts.route(id, id)), "--raft-node-id", `${id}`];
    return [
      ...(all.length === 1 ? [] : [...own, ...peers, "--raft-init-membership"]),
      ...["--core-count", String(typeof cores === "number" ? cores : cores[id - 1])],
      ...(groups === undefined ? [] : ["--raft-group-count", String(groups)]),
      ...args,
    ];
  }
}
