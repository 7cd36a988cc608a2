/**
 * One run of the simulation. The seed determines its plan. The server runs on simulated machines,
 * with clients, faults, and the checkers.
 *
 * Faults happen first. Then the server has to work again without faults, complete all interrupted
 * operations, and still have all data that it has acknowledged.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import { DiskError } from "../../io/mod.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import { groupOf } from "../../shard/mod.ts";
import type { ColdStore } from "../../storage/cold/mod.ts";
import { audit, readAll, readRotten } from "./audit.ts";
import { TimeChecker } from "./check/bounds.ts";
import { Ledger } from "./check/ledger.ts";
import { Namespace } from "./check/namespace.ts";
import { ReplicaChecker } from "./check/replicas.ts";
import { Writes } from "./check/writes.ts";
import { proveProgress, SimClient } from "./client.ts";
import { SimClock } from "./clock.ts";
import { type ClusterWorld, trouble } from "./cluster_faults.ts";
import { ClusterWatch } from "./cluster_watch.ts";
import type { SimDisk } from "./disk.ts";
import { auditBackups, auditObjects, auditOrphans } from "./cold_audit.ts";
import { troubleCold } from "./cold_faults.ts";
import { sharedBucket, SimBuckets } from "./cold_store.ts";
import { ColdWatch } from "./cold_watch.ts";
import { strike } from "./faults.ts";
import { FeatureRun } from "./features/run.ts";
import type { LiveReader } from "./live_reader.ts";
import { establish } from "./membership_faults.ts";
import { SimNetwork } from "./network.ts";
import { drawPlan, type Plan } from "./plan.ts";
import { Publisher } from "./publisher.ts";
import { SimRandom } from "./random.ts";
import { SimNode, WALL_OFFSET_MS } from "./sim_node.ts";
import { Trace } from "./trace.ts";
import { Violation } from "./violation.ts";
import { type BookEntry, pause } from "./world.ts";

/** Recovery after a crash takes at most this time: 10 s for a reservation, and several sweeps. */
const SETTLE_MS = 15_000;
/** After this time every group has a leader, even with several elections. */
const ELECTED_MS = 5_000;
/** Everything in a run is faster. After this time, something hangs. */
const STUCK_MS = 60_000;
/** Much less than the possible error of group time. */
const BLOCK_MS_MAX = 100;
/** After this time, all faults of a cluster have ended. */
const TROUBLE_MS_MAX = 180_000;
/** After the last fault, a replica without a leader tells its live readers within this time. */
const DEAF_MS = 3_000;
/** Expired streams are deleted within this time: a tick and a commit. */
const EXPIRING_MS = 1_000;
/** Maximum number of events without time passing. More mean an endless loop. */
const EVENTS_AT_ONCE_MAX = 20_000;

/** Changes for a run. */
export interface SimulationOptions {
  /** Number of nodes. By default, it depends on the seed. */
  readonly nodes?: number;
  /** Receives every line of the trace immediately. */
  readonly print?: (line: string) => void;
  /** Replaces the plan of the seed. Its random numbers change nothing else in the run. */
  readonly plan?: (drawn: Plan, random: SimRandom) => Plan;
  /** Called for each new group, before the checkers use it. Tests add bugs here. */
  readonly onGroup?: (group: Group) => void;
  /** Returns the cold store that a node uses. Tests add bugs here. */
  readonly onStore?: (node: SimNode, store: ColdStore) => ColdStore;
  /** Called for each running process, before clients use it. Tests add bugs here. */
  readonly onUp?: (runtime: ShardRuntime) => void;
}

/** The result of a run. */
export interface Outcome {
  readonly seed: number;
  readonly plan: Plan;
  /** Hash of everything that has happened, and of all data on the disks. */
  readonly digest: string;
  /** Undefined if there was no problem. */
  readonly failure: Error | undefined;
  /** The last lines of the trace. */
  readonly tail: readonly string[];
}

/** Runs the simulation for a seed. */
export async function simulate(seed: number, options: SimulationOptions = {}): Promise<Outcome> {
  const run = new Simulation(seed, options);
  let failure: Error | undefined;
  try {
    await run.run();
  } catch (error) {
    failure = error instanceof Error ? error : new Error(String(error));
    run.trace.line(`failed: ${failure.message}`);
  }
  run.end();
  const tail = run.trace.tail();
  return { seed, plan: run.plan, digest: run.trace.digest(), failure, tail };
}

class Simulation implements ClusterWorld {
  readonly plan: Plan;
  readonly clock = new SimClock();
  readonly network: SimNetwork;
  readonly trace: Trace;
  readonly writes = new Writes();
  readonly ledger = new Ledger(this.writes);
  readonly namespace: Namespace;
  readonly nodes: SimNode[];
  /** Buckets besides that of the plan. */
  readonly buckets: SimBuckets;
  readonly book = new Map<string, BookEntry>();
  readonly readers = new Set<LiveReader>();
  draining = false;
  readonly #random: SimRandom;
  readonly #replicas: ReplicaChecker;
  /** For a single node. */
  readonly #time = new TimeChecker();
  /** For a cluster, undefined for a single node. */
  readonly #watch: ClusterWatch | undefined;
  readonly #options: SimulationOptions;
  /** Undefined if all data stays in memory. */
  readonly #cold: ColdWatch | undefined;
  /** Undefined if the plan has none. */
  readonly #features: FeatureRun | undefined;
  #clients: Promise<void>[] = [];
  #failure: Error | undefined;
  readonly #waiting = new Set<{ left: number; over: () => boolean; resolve: () => void }>();
  /** The last group time, used while no node runs. */
  #times = { min: 0, max: 0 };
  /** Number of current faults, and when the last one has ended. */
  #troubles = 0;
  #troubledMs = -Infinity;

  constructor(seed: number, options: SimulationOptions) {
    this.#random = new SimRandom(seed);
    const planning = this.#random.fork();
    const drawn = drawPlan(planning, options.nodes);
    this.plan = options.plan?.(drawn, planning.fork()) ?? drawn;
    const { nodes, cluster } = this.plan;
    this.trace = new Trace(this.clock, options.print);
    this.trace.line(JSON.stringify(this.plan));
    this.#options = options;
    this.network = new SimNetwork({
      clock: this.clock,
      random: cluster === undefined ? new SimRandom(0) : this.#random.fork(),
      latencyMsMax: cluster?.latencyMsMax,
    });
    this.#cold = this.plan.cold && new ColdWatch({
      plan: this.plan,
      clock: this.clock,
      random: this.#random.fork(),
      trace: this.trace,
      nodes: () => this.nodes,
      replicas: () => this.#replicas,
    });
    this.#replicas = new ReplicaChecker(this.#cold);
    const watch = cluster && new ClusterWatch(this.#replicas, () => this.#rightMs());
    this.#watch = watch;
    this.namespace = new Namespace({
      times: (key) => this.#timesOf(key),
      undecided: watch && ((over, decided) => {
        watch.undecided.add(over, () => this.clock.monotonicMs(), decided);
      }),
    });
    const { features } = this.plan;
    this.#features = features && new FeatureRun(this, planning.fork(), features);
    const latencyMsMax = this.plan.cold?.latencyMsMax ?? 1;
    this.buckets = new SimBuckets({ clock: this.clock, random: new SimRandom(seed), latencyMsMax });
    this.nodes = Array.from({ length: nodes }, (_, at) => this.#makeNode(at + 1));
  }

  async run(): Promise<void> {
    await this.#all(this.nodes, (node) => this.bringUp(node));
    if (this.plan.cluster?.replicas !== undefined) await this.#drive(establish(this));
    const random = this.#random.fork();
    this.#clients = Array.from({ length: this.plan.clients }, (_, at) => {
      const client = new SimClient(this, at + 1, this.#random.fork()).run();
      client.catch((error) => this.fail(error));
      return client;
    });
    const publishers = this.#publish();
    const features = this.#features;
    if (features !== undefined) {
      const users = features.run();
      users.catch((error) => this.fail(error));
      this.#clients.push(users);
      await this.#drive(features.warm());
    }
    const cold = troubleCold(this, this.#cold?.bucket, this.#random.fork());
    cold.catch((error) => this.fail(error));
    await this.#strike(random);
    await this.#drive(cold);
    await this.#drive(this.events(random.below(500)));
    if (features !== undefined) await this.#drive(features.used());
    this.draining = true;
    await this.#drive(Promise.all(this.#clients));
    for (const node of this.serving) await this.#drive(proveProgress(this, node, `n${node.id}`));
    await this.#auditFeatures();
    await this.#drive(pause(this, SETTLE_MS));
    this.#checkDecided();
    this.namespace.settle();
    for (const node of this.serving) await this.#drive(audit(this, node, this.#replicas));
    await this.#auditPublished(publishers);
    await this.#drive(auditObjects(this), TROUBLE_MS_MAX);
    // The audits need whole listings. And the time limits of backups are scaled down, so one slow
    // request would keep old objects alive.
    if (this.#cold?.bucket) this.#cold.bucket.noise = undefined;
    await this.#drive(auditBackups(this), TROUBLE_MS_MAX);
    if (this.plan.cold?.sweepsOut) await this.#drive(auditOrphans(this));
    if (features !== undefined) await this.#drive(features.endCalm());
    await this.#turnOver(publishers);
  }

  end(): void {
    this.#features?.end();
    for (const node of this.nodes) {
      if (node.running) node.kill();
      this.trace.disk(node.disk);
    }
  }

  get serving(): readonly SimNode[] {
    return this.nodes.filter((node) => !node.isWiped);
  }

  events(count: number, over: () => boolean = () => false): Promise<void> {
    if (count <= 0 || over()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.add({ left: count, over, resolve }));
  }

  async bringUp(node: SimNode): Promise<void> {
    const isLone = this.#watch === undefined;
    if (isLone) this.namespace.restarting();
    await node.start();
    if (!node.running) throw new Violation("progress", `node ${node.id} ends: ${node.fatal}`);
    if (isLone) this.#replicas.recovered(node.groups);
  }

  /** Adds a machine with an empty disk. Set its options, and start it. */
  addMachine(): SimNode {
    const node = this.#makeNode(this.nodes.length + 1);
    this.nodes.push(node);
    return node;
  }

  mayJump(node: SimNode): boolean {
    return this.nodes.length === 1 || node.id <= (this.nodes.length - 1) >> 1;
  }

  troubled(): () => void {
    this.#troubles++;
    return () => {
      this.#troubles--;
      this.#troubledMs = this.clock.monotonicMs();
      this.#watch?.undecided.delayed(this.#troubledMs);
    };
  }

  mayBeDeaf(): boolean {
    return this.#troubles > 0 || this.clock.monotonicMs() < this.#troubledMs + DEAF_MS;
  }

  isVoter(node: SimNode): boolean {
    const groups = new Set<number>();
    for (const group of this.nodes.flatMap((other) => other.groups)) {
      if (!group.ready || !group.leads) continue;
      const { voters, outgoing } = group.status().membership;
      if (voters.includes(node.member) && outgoing.length === 0) groups.add(group.id);
    }
    return groups.size === this.plan.groups;
  }

  groupNowMs(): number {
    const [node] = this.nodes;
    if (this.#watch === undefined) return node?.running ? node.groupTimes().max : 0;
    return this.#timesOf(undefined).max;
  }

  expiredMs(node: SimNode): number {
    if (this.#watch !== undefined) return this.groupNowMs() - EXPIRING_MS;
    // It isn't known which time of a single node's clock was right. The earliest one expires no
    // stream too early.
    return Math.min(node.groupTimes().min, node.machine.leastWallMs);
  }

  async tryStart(disk: SimDisk): Promise<Error | undefined> {
    const { clock, network, trace } = this;
    const random = this.#random.fork();
    // This copy must not change data in the shared store.
    const bucket = sharedBucket(this.plan.cold, { clock, random });
    if (bucket !== undefined) bucket.faults.isDown = true;
    const world = { clock, network, trace, bucket, random };
    // The copy may go on, with entries that the node has stored and not applied, or with its own.
    const hashes = new Map<number, string>();
    const onGroup = (_: SimNode, { id, state }: Group) => {
      const apply = state.apply.bind(state), last = this.#replicas.latest(id)?.index;
      state.apply = (command, index, stampMs) => {
        if (state.index === last) hashes.set(id, state.stateHash());
        return apply(command, index, stampMs);
      };
    };
    const hooks = { onGroup, onUp: () => {} };
    const copy = new SimNode(99, this.plan, world, hooks, disk);
    try {
      await copy.start();
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error));
    }
    try {
      for (const { id, state } of copy.groups) {
        const hash = hashes.get(id) ?? state.stateHash();
        if (hash === (this.#replicas.hashOf(id) ?? hash)) continue;
        throw new Violation("faults", `a node on a rotten disk has another group ${id}`);
      }
      return await readRotten(this, copy);
    } finally {
      copy.kill();
    }
  }

  #makeNode(id: number): SimNode {
    const { clock, network, trace, buckets } = this;
    const cold = this.#cold, features = this.#features;
    const bucket = cold?.bucket;
    const random = this.#random.fork();
    const world = { clock, network, trace, bucket, buckets, random, blockMsMax: BLOCK_MS_MAX };
    const node = new SimNode(id, this.plan, world, {
      onGroup: (node, group) => {
        this.#options.onGroup?.(group);
        this.#replicas.attach(group, node.formation);
      },
      onState: (node, state) => {
        this.#replicas.replaying(state, node.formation);
        cold?.replaying(state);
      },
      onLog: (node, log, stored) => this.#watch?.onLog(node, log, stored),
      onStart: (node) => this.#watch?.starting(node),
      onFatal: (node, reason) => {
        // Only disk errors may end a node.
        if (reason instanceof DiskError) return;
        this.fail(new Violation("life", `node ${node.id} ends: ${reason.message}`));
      },
      onLine: (node, level, line) => this.#features?.onLine(node, level, line),
      webhooks: features && ((clock) => features.receiver.webhooks(clock)),
      foldExecutor: (clock) => features?.foldExecutor(clock),
      onUp: (runtime) => this.#options.onUp?.(runtime),
      coldLook: cold && ((node) => cold.look(node.id)),
      onStore: this.#options.onStore,
    });
    this.#features?.equip(node);
    const { skewMsMax = 0 } = this.plan.cluster ?? {};
    if (skewMsMax > 0) {
      node.machine.wallOffsetMs += Math.round((2 * world.random.next() - 1) * skewMsMax);
    }
    return node;
  }

  #publish(): readonly Publisher[] {
    const random = this.#random.fork();
    return Array.from({ length: this.plan.publishers }, (_, at) => {
      const publisher = new Publisher(this, at + 1, random.fork());
      const running = publisher.run();
      running.catch((error) => this.fail(error));
      this.#clients.push(running);
      return publisher;
    });
  }

  async #auditPublished(publishers: readonly Publisher[]): Promise<void> {
    for (const node of this.serving) {
      for (const publisher of publishers) await this.#drive(publisher.audit(node));
    }
  }

  async #auditFeatures(): Promise<void> {
    if (this.#features !== undefined) await this.#drive(this.#features.audit(), TROUBLE_MS_MAX);
  }

  async #strike(random: SimRandom): Promise<void> {
    if (this.plan.cluster !== undefined) {
      return await this.#drive(trouble(this, random), TROUBLE_MS_MAX);
    }
    for (const fault of this.plan.faults) {
      const [node] = this.nodes;
      if (node !== undefined) await this.#drive(strike(this, node, fault, random));
    }
  }

  /** Runs a function for several nodes at the same time. */
  async #all(nodes: readonly SimNode[], work: (node: SimNode) => Promise<void>): Promise<void> {
    await this.#drive(Promise.all(nodes.map(work)));
  }

  /** Runs events until `work` has completed. Nothing else advances the clock. */
  async #drive(work: Promise<unknown>, stuckMs = STUCK_MS): Promise<void> {
    let over = false;
    const end = () => {
      over = true;
    };
    work.then(end, end);
    const untilMs = this.clock.monotonicMs() + stuckMs;
    let [nowMs, events] = [0, 0];
    await this.clock.run(0);
    while (!over) {
      if (!await this.clock.step()) await this.clock.run(1);
      if (this.clock.monotonicMs() !== nowMs) [nowMs, events] = [this.clock.monotonicMs(), 0];
      if (++events > EVENTS_AT_ONCE_MAX) {
        throw new Violation("progress", `${events} events without time going by`);
      }
      this.#check();
      for (const waiter of this.#waiting) {
        if (--waiter.left > 0 && !waiter.over()) continue;
        this.#waiting.delete(waiter);
        waiter.resolve();
        // Let the waiting function continue before the next event.
        await this.clock.run(0);
      }
      if (this.clock.monotonicMs() > untilMs) {
        throw new Violation("progress", `nothing came of it in ${stuckMs} ms`);
      }
    }
    await work;
    this.#check();
  }

  /** Restarts all nodes, and checks that they still have all data. */
  async #turnOver(publishers: readonly Publisher[]): Promise<void> {
    const nodes = this.serving;
    // If all of them stop at once, their data is lost.
    if (this.plan.cluster?.memory === true) return;
    await this.#all(this.nodes, (node) => node.stop());
    await this.#all(this.nodes, (node) => this.bringUp(node));
    // An election takes some time, and a reader may have a shorter timeout.
    if (this.#watch !== undefined) await this.#drive(pause(this, ELECTED_MS));
    for (const node of nodes) await this.#drive(readAll(this, node));
    await this.#auditPublished(publishers);
    await this.#auditFeatures();
    await this.#all(this.nodes, (node) => node.stop());
  }

  /** Checks that the result of every request is known by now. */
  #checkDecided(): void {
    const left = this.#watch?.undecided.size ?? 0;
    if (left > 0) throw new Violation("progress", `nobody knows what became of ${left} requests`);
  }

  #timesOf(key: string | undefined): { min: number; max: number } {
    const watch = this.#watch;
    if (watch === undefined) return this.#groupTimes();
    const { groups } = this.plan;
    const all = Array.from({ length: groups }, (_, group) => group);
    // A new leader may answer the first requests before its time was checked.
    const latest = (group: number) =>
      Math.max(watch.time.latest(group), this.#replicas.applied(group).stampMs);
    const max = Math.max(...all.map(latest));
    // A fork is in the group of its source.
    const isAnywhere = key === undefined || this.namespace.path(key).wasForkPath;
    const among = isAnywhere ? all : [groupOf(key, groups)];
    return { min: Math.min(...among.map((group) => this.#replicas.applied(group).stampMs)), max };
  }

  #groupTimes(): { min: number; max: number } {
    const running = this.nodes.filter((node) => node.groups.length > 0);
    if (running.length > 0) {
      const times = running.map((node) => node.groupTimes());
      this.#times = {
        min: Math.min(...times.map(({ min }) => min)),
        max: Math.max(...times.map(({ max }) => max)),
      };
    }
    return this.#times;
  }

  /** The approximate time of most wall clocks. */
  #rightMs(): number {
    return WALL_OFFSET_MS + this.clock.monotonicMs();
  }

  #check(): void {
    const nowMs = this.clock.monotonicMs();
    if (this.#watch === undefined) {
      for (const { groups, machine } of this.nodes) {
        this.#time.check(groups, nowMs, nowMs + machine.wallOffsetMs);
      }
    } else {
      this.#watch.look(this.nodes, nowMs, this.#troubles > 0);
    }
    this.#features?.check();
    const failure = this.#replicas.failure ?? this.#cold?.objects.failure ?? this.#failure;
    if (failure !== undefined) throw failure;
  }

  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
  }
}
