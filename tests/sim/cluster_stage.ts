/**
 * A cluster for tests that run one step after the other.
 *
 * @module
 */

import type { Group, ReadResult } from "../../group/mod.ts";
import type { ConfigInput, ShardRuntime } from "../../node/mod.ts";
import { SimClock } from "./clock.ts";
import { sharedBucket, type SimBucket, SimBuckets } from "./cold_store.ts";
import { SimNetwork } from "./network.ts";
import { type ClusterPlan, drawPlan, type Plan } from "./plan.ts";
import { SimRandom } from "./random.ts";
import { type Lost, SimNode, type SimNodeHooks } from "./sim_node.ts";
import { appendOf, createOf } from "./stage.ts";
import { Trace } from "./trace.ts";

/** Longer than a test ever has to wait. */
const PATIENT_MS = 60_000;
const LOOK_MS = 5;

/** A simulated cluster, with short methods for requests. */
export class ClusterStage {
  readonly clock = new SimClock();
  readonly network: SimNetwork;
  readonly nodes: SimNode[] = [];
  /** The shared object store, if there is one. */
  readonly bucket: SimBucket | undefined;
  /** Those that options name. */
  readonly buckets: SimBuckets;
  /** Gets each line that a node logs. */
  onLine: ((line: string) => void) | undefined;
  readonly #makeNode: (id: number) => SimNode;

  /**
   * @param seed of all random durations
   * @param plan, cluster settings that differ from the defaults
   */
  constructor(seed = 1, plan: Partial<Plan> = {}, cluster: Partial<ClusterPlan> = {}) {
    const random = new SimRandom(seed);
    const drawn = drawPlan(new SimRandom(1), 3);
    const whole: Plan = {
      ...drawn,
      variesParking: false,
      groups: 1,
      journals: 1,
      fsync: true,
      segmentBytes: 32 * 1024,
      snapshotLogBytesMin: 64 * 1024,
      snapshotPieceBytes: 256 * 1024,
      diskLatencyMsMax: 1,
      cold: undefined,
      ...plan,
      cluster: {
        memory: false,
        readLease: true,
        latencyMsMax: 1,
        retainedBytesMax: 1 << 26,
        skewMsMax: 0,
        faults: [],
        ...cluster,
      },
    };
    this.network = new SimNetwork({ clock: this.clock, random: random.fork(), latencyMsMax: 1 });
    const trace = new Trace(this.clock);
    const hooks: SimNodeHooks = {
      onGroup: () => {},
      onUp: () => {},
      onLine: (_node, _level, line) => this.onLine?.(line),
    };
    const { clock, network } = this;
    const bucket = this.bucket = sharedBucket(whole.cold, { clock, random: new SimRandom(seed) });
    const buckets = this.buckets = new SimBuckets({
      clock,
      random: new SimRandom(seed),
      latencyMsMax: 1,
    });
    this.#makeNode = (id) => {
      const world = { clock, network, random: random.fork(), trace, bucket, buckets };
      return new SimNode(id, whole, world, hooks);
    };
    while (this.nodes.length < whole.nodes) this.addMachine();
  }

  /** Adds a machine with an empty disk, without starting it. */
  addMachine(options: ConfigInput = {}): SimNode {
    const node = this.#makeNode(this.nodes.length + 1);
    node.options = options;
    this.nodes.push(node);
    return node;
  }

  /** Starts all nodes, and waits until every group has a leader. */
  async start(): Promise<void> {
    await this.clock.until(Promise.all(this.nodes.map((node) => node.start())));
    await this.until(() => this.leader(0) !== undefined);
  }

  node(id: number): SimNode {
    const node = this.nodes[id - 1];
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  /** Returns a node's replica of a group. */
  group(node: SimNode, group = 0): Group {
    const found = node.groups.find(({ id }) => id === group);
    if (found === undefined) throw new Error(`node ${node.id} has no group ${group}`);
    return found;
  }

  /** Returns the node that leads a group and has caught up. */
  leader(group = 0): SimNode | undefined {
    return this.nodes.find(({ groups }) =>
      groups.some((replica) => replica.id === group && replica.leads && replica.ready)
    );
  }

  /** Returns the nodes that don't lead a group. */
  followers(group = 0): [SimNode, SimNode] {
    const leader = this.leader(group);
    return this.nodes.filter((node) => node !== leader) as [SimNode, SimNode]; // of three
  }

  /** Advances the time until `holds` returns true. */
  async until(holds: () => boolean, limitMs = PATIENT_MS): Promise<void> {
    const endMs = this.clock.monotonicMs() + limitMs;
    while (!holds()) {
      if (this.clock.monotonicMs() >= endMs) throw new Error(`it never held: ${holds}`);
      await this.clock.run(LOOK_MS);
    }
  }

  /** Calls a function on a node, and waits for its result. */
  async do<T>(node: SimNode, work: (runtime: ShardRuntime) => T | Promise<T>): Promise<T | Lost> {
    return await this.clock.until(node.call(work));
  }

  /** Creates a stream, and its bucket if necessary. */
  create(node: SimNode, key: string, more: Parameters<typeof createOf>[1] = {}) {
    return this.do(node, ({ streams }) => streams.create(createOf(key, more), "make"));
  }

  append(node: SimNode, key: string, text: string) {
    return this.do(node, ({ streams }) => streams.append(appendOf(key, text)));
  }

  /** Returns all data of a stream as text, or an error code. */
  async text(node: SimNode, key: string): Promise<string> {
    const request = { key, from: "start", maxBytes: 1 << 20, touch: false } as const;
    const answer: ReadResult | Lost = await this.do(node, ({ streams }) => streams.read(request));
    if ("refused" in answer) return answer.refused;
    if (!("plan" in answer)) return JSON.stringify(answer);
    const decoder = new TextDecoder();
    return answer.plan.slices.map(({ slab, start, end }) =>
      decoder.decode(slab.bytes.subarray(start, end))
    ).join("");
  }
}
