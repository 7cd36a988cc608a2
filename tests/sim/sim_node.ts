import type { Group } from "../../group/mod.ts";
import type { Clock, DiskLock } from "../../io/mod.ts";
import { ClusterMember } from "../../node/formation/cluster_member.ts";
import type { ClusterConfig } from "../../node/config/mod.ts";
import { coldSetupOf, prepareCold } from "../../node/cold/cold.ts";
import { nodeTaskHandlerOf, shardSetup } from "../../node/node.ts";
import { Presence } from "../../node/cold/presence.ts";
import { type Io, ShardRuntime } from "../../node/runtime.ts";
import { openStore, type Store } from "../../node/formation/store.ts";
import type { Webhooks } from "../../node/subscriptions/delivery.ts";
import type { ColdSetup, NodeTask, PlacementSetup, ShardIo, ShardSetup } from "../../shard/mod.ts";
import { type ColdBackend, type ColdStore, openColdStore } from "../../storage/cold/mod.ts";
import type { GroupState } from "../../stream/mod.ts";
import type { RecordLog, StoredGroup } from "../../storage/types.ts";
import type { SimClock } from "./clock.ts";
import { COLD_ROOT, coldConfig, withTiming } from "./cold_setup.ts";
import type { ColdLook, SimBucket } from "./cold_store.ts";
import { SimDisk } from "./disk.ts";
import { MachineClock } from "./machine_clock.ts";
import { SimNetwork } from "./network.ts";
import type { Plan } from "./plan.ts";
import { ProcessClock } from "./process_clock.ts";
import type { SimRandom } from "./random.ts";
import type { Trace } from "./trace.ts";
import { WatchedStore } from "./watched_store.ts";

/** The data directory of a node. */
export const DATA_DIRECTORY = "/data";

/** The result of a call if its process died before the response. */
export interface Lost {
  readonly lost: true;
  /** Resolves when no process works on it any more. */
  readonly over: Promise<unknown>;
}

const NEVER_BEGUN: Lost = { lost: true, over: Promise.resolve() };
const IMPATIENT = Symbol("the caller waits no longer");
const DIED = Symbol("the process has died");
/** How long a replica can hear from no leader. */
const SILENT_MS_MAX = 1_000;
const PEER_PORT = 14437;
const HOT_BYTES_MAX = 64 * 1024 * 1024;
/** Time between backups. It is short because a run only takes a minute. */
const BACKUP_MS = 2_000;

/** Callbacks of a {@linkcode SimNode}. */
export interface SimNodeHooks {
  /** A group is open. It has loaded its state, but not applied all of its log yet. */
  readonly onGroup: (node: SimNode, group: Group) => void;
  /** The state of a group is loaded, and its journal is read next. */
  readonly onState?: (node: SimNode, state: GroupState) => void;
  /** A process starts. */
  readonly onStart?: (node: SimNode) => void;
  /** The process can't continue. */
  readonly onFatal?: (node: SimNode, reason: Error) => void;
  /** The log of some groups is open. */
  readonly onLog?: (
    node: SimNode,
    log: RecordLog,
    stored: ReadonlyMap<number, StoredGroup> | undefined,
  ) => void;
  /** Returns callbacks for changes of the node's own objects. */
  readonly coldLook?: (node: SimNode) => ColdLook;
  /** Returns the cold store that the server uses, usually a wrapper around the given one. */
  readonly onStore?: (node: SimNode, store: ColdStore) => ColdStore;
  /** Returns the receiver of a process's webhooks. */
  readonly webhooks?: (clock: Clock) => Webhooks;
  /** Returns what folds streams in a process. */
  readonly foldExecutor?: (clock: Clock) => Io["foldExecutor"];
  /** The server is running, but has no requests yet. */
  readonly onUp: (runtime: ShardRuntime) => void;
}

/** Everything that ends together with a process. */
interface Process {
  readonly clock: ProcessClock;
  readonly died: Promise<typeof DIED>;
  readonly groups: Group[];
  readonly die: () => void;
  store: Store | undefined;
  coldLock: DiskLock | undefined;
  /** The cold store without wrappers. */
  cold: ColdStore | undefined;
  cluster: ClusterMember | undefined;
  presence: Presence | undefined;
  runtime: ShardRuntime | undefined;
  fatal: Error | undefined;
  ending: boolean;
}

/** What a node shares with the others. */
export interface SimNodeWorld {
  readonly clock: SimClock;
  readonly random: SimRandom;
  readonly trace: Trace;
  readonly network: SimNetwork;
  /** The shared object store, or undefined if there is none. */
  readonly bucket?: SimBucket | undefined;
  /** Maximum time by which a blocked node is ahead of others. Nodes compare their clocks. */
  readonly blockMsMax?: number;
}

/** Difference between the wall clocks and the time of the run, without problems. */
export const WALL_OFFSET_MS: number = Date.UTC(2026, 0, 1);

/** A machine with a disk. The server runs on it as one process after the other. */
export class SimNode {
  readonly id: number;
  disk: SimDisk;
  readonly machine: MachineClock;
  /** Formation of the data directory, or empty before it is opened. */
  formation = "";
  /** The complete id, which is the prefix of object keys. */
  formationId = "";
  /** Node and store as the id of a member. It is empty before the store is opened. */
  member = "";
  /** Number of processes that were started. */
  lives = 0;
  /** Whether the node has lost its data and wasn't replaced yet. */
  isWiped = false;
  /** Whether bits of its data have changed. */
  isRotten = false;
  /** The latest command version that the node reports. By default, that of the current code. */
  commandVersion: number | undefined;
  /** Why the last process couldn't continue. A start clears it. */
  fatal: Error | undefined;
  readonly #plan: Plan;
  readonly #clock: SimClock;
  readonly #network: SimNetwork;
  readonly #random: SimRandom;
  readonly #trace: Trace;
  readonly #hooks: SimNodeHooks;
  readonly #bucket: SimBucket | undefined;
  #process: Process | undefined;
  #wake: (() => void)[] = [];
  #resumed: (() => void)[] = [];

  constructor(
    id: number,
    plan: Plan,
    world: SimNodeWorld,
    hooks: SimNodeHooks,
    disk?: SimDisk,
  ) {
    this.id = id;
    this.#plan = plan;
    this.machine = new MachineClock(world.clock, WALL_OFFSET_MS);
    this.#clock = world.clock;
    this.#network = world.network;
    this.#random = world.random;
    this.#trace = world.trace;
    this.#hooks = hooks;
    this.#bucket = world.bucket;
    this.disk = disk ?? new SimDisk({
      random: world.random.fork(),
      clock: this.machine,
      block: (ms) => this.machine.block(Math.min(ms, world.blockMsMax ?? Infinity)),
      latencyMsMax: plan.diskLatencyMsMax,
    });
  }

  /** The groups of the process, after they are open. */
  get groups(): readonly Group[] {
    return this.#process?.groups ?? [];
  }

  /** The groups that have a leader here. The others may have moved to other nodes. */
  get members(): readonly Group[] {
    const nowMs = this.#process?.clock.monotonicMs() ?? 0;
    return this.groups.filter(({ leads, core }) => leads || core.silentMs(nowMs) <= SILENT_MS_MAX);
  }

  /** The server, if it is running and accepts requests. */
  get runtime(): ShardRuntime | undefined {
    return this.#process?.runtime;
  }

  /** Whether a process exists. It may still be starting. */
  get running(): boolean {
    return this.#process !== undefined;
  }

  /** Whether the process is stopping, so that all live reads end. */
  get ending(): boolean {
    return this.#process === undefined || this.#process.ending;
  }

  get cold(): ColdStore | undefined {
    return this.#process?.cold;
  }

  /** Where groups should be; undefined if all nodes have all of them. */
  get #placement(): PlacementSetup | undefined {
    const { replicas, placed } = this.#plan.cluster ?? {};
    if (placed === undefined) return undefined;
    const nodes = Array.from({ length: this.#plan.nodes }, (_, at) => {
      const hostname = SimNetwork.hostname(at + 1);
      return { nodeId: at + 1, hostname, port: PEER_PORT, url: `http://${hostname}:4437` };
    });
    const { zones, replaceAfterMs } = placed;
    const zone = `zone-${this.id % zones}`;
    return { nodes, zone, role: "full", replicas, replaceAfterMs, settings: {} };
  }

  /** Whether the node has its own copy of an object, which survives the process. */
  keeps(key: string): boolean {
    const { cold } = this;
    if (this.#plan.cluster?.memory !== true) return this.disk.isDurable(`${COLD_ROOT}/${key}`);
    return cold instanceof WatchedStore && cold.keeps(key);
  }

  /** Returns the earliest and latest group time of all groups, in ms. */
  groupTimes(): { min: number; max: number } {
    let [min, max] = [Infinity, -Infinity];
    for (const { nowMs } of this.groups) {
      min = Math.min(min, nowMs);
      max = Math.max(max, nowMs);
    }
    return { min, max };
  }

  /**
   * Starts a process.
   *
   * @throws the server's error if it can't start. The process has ended then.
   */
  async start(): Promise<void> {
    this.lives++;
    this.fatal = undefined;
    const process = this.#process = newProcess(
      new ProcessClock(this.machine),
    );
    this.#trace.line(`node ${this.id} starts, life ${this.lives}`);
    this.#hooks.onStart?.(this);
    const started = await Promise.race([
      this.#boot(process).catch((reason) => ({ reason })),
      process.died,
    ]);
    if (started === DIED) return;
    if (started !== undefined) {
      const { reason } = started;
      this.#trace.line(`node ${this.id} does not start: ${describe(reason)}`);
      process.cluster?.close();
      process.coldLock?.release();
      process.store?.release();
      this.#network.kill(this.id);
      this.#end(process);
      throw reason;
    }
    this.#trace.line(`node ${this.id} is up`);
    const waiting = this.#wake;
    this.#wake = [];
    for (const wake of waiting) wake();
  }

  /** Resolves when the server is running. */
  async up(): Promise<void> {
    while (this.runtime === undefined) {
      await new Promise<void>((resolve) => this.#wake.push(resolve));
    }
  }

  /**
   * Calls the server.
   *
   * @param patienceMs timeout of the caller. By default there is none.
   * @returns {@linkcode Lost} if the process dies first, or after the timeout
   */
  async call<T>(
    work: (runtime: ShardRuntime) => T | Promise<T>,
    patienceMs?: number,
  ): Promise<T | Lost> {
    const process = this.#process;
    if (process?.runtime === undefined) return NEVER_BEGUN;
    const { runtime, died } = process;
    if (!this.machine.paused && patienceMs === undefined) {
      const answer = await Promise.race([work(runtime), died]);
      return answer === DIED ? { lost: true, over: died } : answer;
    }
    const answering = this.#awake(process).then(() => work(runtime));
    const over = Promise.race([answering, died]);
    const answer = await Promise.race([over, this.#impatience(patienceMs ?? Infinity)]);
    return answer === DIED || answer === IMPATIENT ? { lost: true, over } : answer;
  }

  /** Kills the process. Everything it has written still exists, synced or not. */
  kill(): void {
    this.#trace.line(`node ${this.id} is killed`);
    this.disk = this.disk.kill();
    this.#network.kill(this.id);
    this.#end(this.#process);
  }

  /** Cuts the power of the machine. Data that wasn't synced may be lost. */
  cutPower(): void {
    this.#trace.line(`node ${this.id} loses power`);
    this.disk = this.disk.crash();
    this.#network.kill(this.id, { silent: true });
    this.#end(this.#process);
  }

  /** Replaces the disk by an old copy of it. */
  putBack(copy: SimDisk): void {
    this.#trace.line(`node ${this.id} gets an old copy of its disk`);
    this.disk = copy;
  }

  /** Deletes the data directory. */
  wipe(): void {
    this.#trace.line(`node ${this.id} is wiped`);
    this.isWiped = true;
    this.disk = new SimDisk(this.disk.options);
  }

  /** Pauses the machine until {@linkcode SimNode.resume}. */
  pause(): void {
    this.#trace.line(`node ${this.id} pauses`);
    this.machine.pause();
    this.#network.pause(this.id);
  }

  /** Continues the machine. Time has passed meanwhile. */
  resume(): void {
    this.#trace.line(`node ${this.id} goes on`);
    this.machine.resume();
    this.#network.resume(this.id);
    const waiting = this.#resumed;
    this.#resumed = [];
    for (const wake of waiting) wake();
  }

  async stop(): Promise<void> {
    const process = this.#process;
    if (process?.runtime === undefined) return;
    this.#trace.line(`node ${this.id} stops`);
    process.ending = true;
    await Promise.race([this.#stopAll(process.runtime, process), process.died]);
    if (this.#process !== process) return;
    await Promise.race([process.store?.close(), process.died]);
    if (this.#process !== process) return;
    this.disk = this.disk.kill();
    this.#network.kill(this.id);
    this.#end(process);
  }

  /** Resolves when the machine isn't paused. */
  async #awake(process: Process): Promise<void> {
    while (this.machine.paused && this.#process === process) {
      await new Promise<void>((resolve) => this.#resumed.push(resolve));
    }
  }

  #impatience(patienceMs: number): Promise<typeof IMPATIENT> {
    return new Promise((resolve) => {
      if (patienceMs < Infinity) this.#clock.setTimer(patienceMs, () => resolve(IMPATIENT));
    });
  }

  /** Stops everything in the same order as a real node. */
  async #stopAll(runtime: ShardRuntime, { cluster, presence }: Process): Promise<void> {
    await runtime.handOver();
    await runtime.stop();
    await cluster?.close();
    await presence?.stop();
  }

  async #boot(process: Process): Promise<undefined> {
    const { groups, journals, fsync, segmentBytes, snapshotLogBytesMin, cluster } = this.#plan;
    const io: Io & Required<Pick<ShardIo, "openCold">> = {
      openCold: (backend) => this.#openCold(process, backend, io),
      clock: process.clock,
      random: this.#random.fork(),
      disk: this.disk,
      network: this.#network.of(this.id),
      webhooks: this.#hooks.webhooks?.(process.clock),
      foldExecutor: this.#hooks.foldExecutor?.(process.clock),
    };
    const hooks = {
      forNode: async (task: NodeTask) =>
        process.store === undefined || process.cluster === undefined
          ? new Uint8Array(0)
          : await nodeTaskHandlerOf(process.store, process.cluster)(task),
      onFatal: (reason: Error) => this.#failed(process, reason),
      log: (line: string, level?: string) => {
        this.#trace.line(`node ${this.id} says: ${line}`);
        // Background tasks survive bugs, but a simulation must not.
        if (level === "error" && line.endsWith("will try again")) hooks.onFatal(new Error(line));
      },
      onGroup: (group: Group) => {
        process.groups.push(group);
        this.#hooks.onGroup(this, group);
      },
      onState: (state: GroupState) => this.#hooks.onState?.(this, state),
      onLog: (log: RecordLog, stored: ReadonlyMap<number, StoredGroup> | undefined) => {
        this.#hooks.onLog?.(this, log, stored);
      },
    };
    const config = {
      ...coldConfig(this.#plan),
      raftMemory: cluster?.memory ?? false,
      dataDir: DATA_DIRECTORY,
      cores: journals,
      raftGroupCount: groups,
      clusterId: "simulated",
      nodeId: cluster === undefined ? 1 : this.id,
      cluster: this.#clusterConfig(),
      fsync: fsync ? "always" : "never",
      readLease: cluster?.readLease ?? true,
    } as const;
    const store = await openStore(config, io, "boot", hooks.log);
    process.store = store;
    if (config.coldBackend === "fs") {
      const lock = await prepareCold(config, store, io, (_, line) => hooks.log(line));
      process.coldLock = lock;
    }
    const { onFatal, log } = hooks;
    const { commandVersion } = this;
    const parts = { config, cluster: config.cluster, store, io, commandVersion, log, onFatal };
    const member = process.cluster = new ClusterMember({ ...parts, shared: false });
    await member.listen();
    if (await member.isOldCopy()) {
      store.release();
      return await this.#boot(process);
    }
    await member.formed();
    if (config.coldBackend !== "none") await store.refersTo(config.coldBackend);
    this.formation = store.formation;
    this.formationId = store.record?.id ?? "";
    this.member = store.member;
    const { processId } = member.setup;
    const cold = withTiming(coldSetupOf(config, store, processId), this.#plan);
    if (cold !== undefined) await this.#showPresence(process, cold, store, hooks.log);
    const setup: ShardSetup = {
      ...shardSetup(store, member),
      index: 0,
      ownerCount: 1,
      groupCount: groups,
      fsync,
      hotBytesMax: this.#plan.hotBytesMax ?? HOT_BYTES_MAX,
      cold,
      segmentBytes,
      snapshotLogBytesMin,
      snapshotPieceBytes: this.#plan.snapshotPieceBytes,
      largeBodyBytes: this.#plan.largeBodyBytes,
      messageBytesMax: this.#plan.messageBytesMax,
      ...(cluster && { retainedBytesMax: cluster.retainedBytesMax }),
      decodeOwn: true,
      placement: this.#placement,
      ...cold?.backend.kind === "s3" && store.record !== undefined && {
        backups: {
          formation: store.record.id,
          clusterId: "sim",
          version: "0",
          intervalMs: BACKUP_MS,
        },
      },
    };
    const { connections } = member;
    const runtime = await ShardRuntime.start(setup, io, [undefined], hooks, connections);
    await store.started();
    if (this.#process !== process) return undefined;
    this.#hooks.onUp(runtime);
    process.runtime = runtime;
    return undefined;
  }

  /** Tells other users of a bucket about the process, like a real node. */
  async #showPresence(
    process: Process,
    { formation, presence }: ColdSetup,
    data: Store,
    log: (line: string) => void,
  ): Promise<void> {
    if (this.#bucket === undefined || presence === undefined) return;
    const { clock, cluster } = process;
    process.presence = new Presence({
      store: this.#bucket.open(this.id, clock),
      formation,
      ...presence,
      peers: () => cluster?.connections.plane.processes ?? [],
      company: cluster && (() => cluster.company),
      belongsTo: (lives) => data.livedIn(lives),
    }, presence.past);
    await process.presence.start(clock, log, presence.timing?.showMs ?? 0);
  }

  async #openCold(process: Process, backend: ColdBackend, io: Io): Promise<ColdStore> {
    const store = this.#bucket !== undefined
      ? this.#bucket.open(this.id, process.clock)
      : await openColdStore(backend, io);
    const look = this.#bucket === undefined ? this.#hooks.coldLook?.(this) : undefined;
    process.cold = look === undefined ? store : new WatchedStore(store, look);
    return this.#hooks.onStore?.(this, process.cold) ?? process.cold;
  }

  #clusterConfig(): ClusterConfig {
    const peers = Array.from({ length: this.#plan.nodes }, (_, at) => {
      const hostname = SimNetwork.hostname(at + 1);
      return { nodeId: at + 1, hostname, port: PEER_PORT, url: `http://${hostname}` };
    });
    const listen = { hostname: SimNetwork.hostname(this.id), port: PEER_PORT };
    return { nodeId: this.id, peers, listen, initMembership: true, secret: "shared" };
  }

  #failed(process: Process, reason: Error): void {
    if (process.fatal !== undefined || this.#process !== process) return;
    process.fatal = reason;
    process.ending = true;
    this.fatal = reason;
    this.#trace.line(`node ${this.id} can't go on: ${reason.message}`);
    this.#hooks.onFatal?.(this, reason);
    process.runtime?.abandon();
    process.cluster?.close();
    process.store?.release();
    this.#network.kill(this.id);
    this.disk = this.disk.kill();
    this.#end(process);
  }

  #end(process: Process | undefined): void {
    if (process === undefined) return;
    process.clock.kill();
    this.#process = undefined;
    process.die();
  }
}

function newProcess(clock: ProcessClock): Process {
  let die = () => {};
  const died = new Promise<typeof DIED>((resolve) => die = () => resolve(DIED));
  return {
    clock,
    died,
    die,
    groups: [],
    store: undefined,
    coldLock: undefined,
    cold: undefined,
    presence: undefined,
    cluster: undefined,
    runtime: undefined,
    fatal: undefined,
    ending: false,
  };
}

/** Returns an error in one line. */
export function describe(reason: unknown): string {
  return reason instanceof Error ? `${reason.name}: ${reason.message}` : String(reason);
}
