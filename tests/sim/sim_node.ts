import "../invariants.ts";
import type { Group } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { foldersOf } from "../../node/cold/cold.ts";
import type { NodeData } from "../../node/formation/node_data.ts";
import type { LogLevel } from "../../node/log.ts";
import type { Config, ConfigInput, Io, Probe, ShardRuntime } from "../../node/mod.ts";
import type { Webhooks } from "../../node/subscriptions/delivery.ts";
import { startNode } from "../../server/embed.ts";
import type { UrsulaNode } from "../../server/ursula_node.ts";
import type { Machine } from "../../server/machine.ts";
import {
  type ColdBackend,
  type ColdIo,
  type ColdStore,
  openColdStore,
} from "../../storage/cold/mod.ts";
import { COMMAND_VERSION, COMMAND_VERSION_MIN, type GroupState } from "../../stream/mod.ts";
import type { RecordLog, StoredGroup } from "../../storage/types.ts";
import type { SimClock } from "./clock.ts";
import { COLD_ROOT, levelOf, withTiming } from "./cold_setup.ts";
import type { ColdLook, SimBucket, SimBuckets } from "./cold_store.ts";
import { SimDisk } from "./disk.ts";
import { foldsInThisThread } from "./fold_thread.ts";
import type { SimHost, SimServer } from "./host.ts";
import { MachineClock } from "./machine_clock.ts";
import { SimNetwork } from "./network.ts";
import { configOf, withParking, withSizes } from "./node_setup.ts";
import { journalsIn, type Plan } from "./plan.ts";
import { SimPort } from "./port.ts";
import { ProcessClock } from "./process_clock.ts";
import type { SimRandom } from "./random.ts";
import type { Trace } from "./trace.ts";
import { WatchedStore } from "./watched_store.ts";

// If a node opens the real S3 client by mistake, that must not ask an address outside this machine.
Deno.env.set("AWS_EC2_METADATA_DISABLED", "true");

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
const MEMORY_BYTES = 4 * 2 ** 30;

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
  /** A process logs a line. */
  readonly onLine?: (node: SimNode, level: LogLevel, line: string) => void;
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
  /** Returns what folds streams in a process. By default, the real folds run in this thread. */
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
  readonly ports: Map<number, SimPort>;
  /** Undefined until `startNode()` has returned. */
  node: UrsulaNode | undefined;
  /** The store of the cold tier, without wrappers. */
  cold: ColdStore | undefined;
  runtime: ShardRuntime | undefined;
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
  /** All other buckets and roots that options can name. */
  readonly buckets?: SimBuckets | undefined;
  /** Maximum time by which a blocked node is ahead of others. Nodes compare their clocks. */
  readonly blockMsMax?: number;
}

/** Difference between the wall clocks and the time of the run, without problems. */
export const WALL_OFFSET_MS: number = Date.UTC(2026, 0, 1);

/** A machine with a disk. The server runs on it as one process after the other. */
export class SimNode implements SimHost {
  /** The number of the machine. Its node can have another id. */
  readonly id: number;
  disk: SimDisk;
  readonly machine: MachineClock;
  readonly hostname: string;
  /** Options for the next start, which are laid over those of the plan. */
  options: ConfigInput = {};
  /** The whole configuration for the next start, instead of the plan and its small sizes. */
  config: Config | undefined;
  /** Files that an operator has written, such as an auth file, by their absolute paths. */
  readonly files: Map<string, string> = new Map();
  /** Number of journals that the next start wants, instead of the plan's. */
  journals: number | undefined;
  /** Number of processes that were started. */
  lives = 0;
  /** By member: when the last process with that data directory ended, in ms of the run. */
  readonly endedMs: Map<string, number> = new Map();
  /** Whether the node has lost its data and wasn't replaced yet. */
  isWiped = false;
  /** Whether bits of its data have changed. */
  isRotten = false;
  /** The latest command version that the node reports. By default, that of the current code. */
  commandVersion: number | undefined;
  /**
   * The oldest command version that the node reports. A start with an older `commandVersion` lowers
   * it, so that the current code then plays the release after that one.
   */
  oldestVersion: number = COMMAND_VERSION_MIN;
  /** Why the last process couldn't continue. A start clears it. */
  fatal: Error | undefined;
  readonly #plan: Plan;
  readonly #clock: SimClock;
  readonly #network: SimNetwork;
  readonly #random: SimRandom;
  readonly #trace: Trace;
  readonly #hooks: SimNodeHooks;
  readonly #bucket: SimBucket | undefined;
  readonly #buckets: SimBuckets | undefined;
  #process: Process | undefined;
  /** The data directory that was opened last. */
  #nodeData: NodeData | undefined;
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
    this.hostname = SimNetwork.hostname(id);
    this.#plan = plan;
    this.machine = new MachineClock(world.clock, WALL_OFFSET_MS);
    this.#clock = world.clock;
    this.#network = world.network;
    this.#random = world.random;
    this.#trace = world.trace;
    this.#hooks = hooks;
    this.#bucket = world.bucket;
    this.#buckets = world.buckets;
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

  /** The id in the cluster, as of the last start. Undefined before the first one has got that far. */
  get nodeId(): number | undefined {
    return this.#nodeData?.nodeId;
  }

  /** Formation of the data directory, or empty before it has one. */
  get formation(): string {
    return this.#nodeData?.record === undefined ? "" : this.#nodeData.formation;
  }

  /** The complete id, which is the prefix of object keys. */
  get formationId(): string {
    return this.#nodeData?.record?.id ?? "";
  }

  /** The id of the node as a member. It is empty before its data is opened. */
  get member(): string {
    return this.#nodeData?.member ?? "";
  }

  serverAt(port: number): SimServer | undefined {
    const server = this.#process?.ports.get(port);
    return server?.isOpen ? server : undefined;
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
   * Starts a process, and resolves when it serves clients or has ended. Its ports open earlier if
   * it has to wait for its cluster to form.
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
      this.#run(process).catch((reason) => ({ reason })),
      process.died,
    ]);
    if (started === DIED) return;
    if (started !== undefined) {
      const { reason } = started;
      this.#trace.line(`node ${this.id} does not start: ${describe(reason)}`);
      this.#exit(process);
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

  /** Stops the process as `SIGTERM` does. One that doesn't listen yet is killed. */
  async stop(): Promise<void> {
    const process = this.#process;
    if (process === undefined) return;
    if (process.node === undefined) return this.kill();
    this.#trace.line(`node ${this.id} stops`);
    process.ending = true;
    await Promise.race([process.node.close(), process.died]);
    this.#exit(process);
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

  /** Does what the program does. Resolves when the node serves clients. */
  async #run(process: Process): Promise<undefined> {
    const config = this.config ?? configOf(this.id, this.#plan, this.options);
    const serving = Promise.withResolvers<ShardRuntime>();
    const log = (level: LogLevel, line: string) => this.#log(process, level, line);
    const node = await startNode(config, log, this.#machineOf(process, serving.resolve));
    process.node = node;
    await node.listen();
    await node.listenAdmin();
    const runtime = await Promise.race([serving.promise, node.closed]);
    if (runtime instanceof Error) throw runtime;
    // It was stopped before its cluster had formed.
    if (runtime === undefined) await process.died;
    process.runtime = runtime;
  }

  #log(process: Process, level: LogLevel, line: string): void {
    if (this.#process !== process) return;
    // A stack names the callers of the simulation, which aren't part of a run.
    this.#trace.line(`node ${this.id} says: ${line.split(/\n\s+at /, 1)[0]}`);
    this.#hooks.onLine?.(this, level, line);
    // Background tasks survive bugs, but a simulation must not.
    if (level === "error" && line.endsWith("will try again")) {
      this.#failed(process, new Error(line));
    }
  }

  #machineOf(process: Process, onServing: Probe["onServing"]): Machine {
    const { clock } = process;
    const io = { clock, random: this.#random.fork(), disk: this.disk };
    const network = this.#network.of(this.id);
    return {
      ...io,
      files: {
        read: (path) => {
          const text = this.files.get(path);
          if (text === undefined) return Promise.reject(new Error("no such file"));
          return Promise.resolve(new TextEncoder().encode(text));
        },
        versionOf: (path) => Promise.resolve(this.files.get(path) ?? "none"),
      },
      networkOf: () => network,
      webhooksOf: () => this.#hooks.webhooks?.(clock),
      listen: (handle, options) => {
        const port = new SimPort(handle, options, clock, () => this.#awake(process));
        process.ports.set(options.port, port);
        return Promise.resolve(port);
      },
      connections: () => undefined,
      canSharePort: () => false,
      spawn: () => {
        throw new Error("a simulated node has only one shard");
      },
      memoryBytes: () => MEMORY_BYTES,
      totalMemoryBytes: () => MEMORY_BYTES,
      bootId: () => "boot",
      commit: () => null,
      usage: () => ({ residentBytes: 0, cpuMs: 0, handles: undefined }),
      handleUse: () => undefined,
      openTracer: () => Promise.resolve(undefined),
      exportMetrics: () => Promise.resolve(),
      probe: this.#probeOf(process, io, onServing),
    };
  }

  #probeOf(process: Process, io: ColdIo, onServing: Probe["onServing"]): Probe {
    const [plan, hooks] = [this.#plan, this.#hooks];
    /** The backend of the cold tier. A node also opens stores for checks and for its presence. */
    let tier: ColdBackend | undefined;
    const max = this.commandVersion ?? COMMAND_VERSION;
    this.oldestVersion = Math.min(this.oldestVersion, max);
    return {
      io: {
        openCold: async (backend, disk) => {
          const store = await this.#openCold(backend, { ...io, disk });
          return backend === tier ? this.#watchCold(process, store) : store;
        },
        foldExecutor: hooks.foldExecutor?.(io.clock) ?? foldsInThisThread(io.clock),
      },
      journalCount: this.journals ?? journalsIn(this.lives, plan),
      segmentBytes: plan.segmentBytes,
      commandVersions: { min: this.oldestVersion, max },
      tuneCold: (setup) => {
        tier = setup.backend;
        return { ...withTiming(setup, plan), compressionLevel: levelOf(this.id, this.lives) };
      },
      tuneShard: (setup) =>
        withParking(this.config === undefined ? withSizes(setup, plan) : setup, plan),
      hooks: {
        onGroup: (group) => {
          process.groups.push(group);
          hooks.onGroup(this, group);
        },
        onState: (state) => hooks.onState?.(this, state),
        onLog: (log, stored) => hooks.onLog?.(this, log, stored),
      },
      onOpen: (nodeData) => {
        if (this.#process === process) this.#nodeData = nodeData;
      },
      onStarted: (runtime) => {
        if (this.#process === process) hooks.onUp(runtime);
      },
      onServing,
      onFatal: (reason) => this.#failed(process, reason),
    };
  }

  async #openCold(backend: ColdBackend, io: ColdIo): Promise<ColdStore> {
    if (backend.kind !== "s3") return await openColdStore(backend, io);
    const name = [`s3://${backend.bucket}`, ...foldersOf(backend.root)].join("/");
    const bucket = name === this.#bucket?.name ? this.#bucket : this.#buckets?.at(name);
    if (bucket === undefined) throw new Error(`${name} needs a world with buckets`);
    return bucket.open(this.id, io.clock);
  }

  #watchCold(process: Process, store: ColdStore): ColdStore {
    const look = store.isShared ? undefined : this.#hooks.coldLook?.(this);
    process.cold = look === undefined ? store : new WatchedStore(store, look);
    return this.#hooks.onStore?.(this, process.cold) ?? process.cold;
  }

  #failed(process: Process, reason: Error): void {
    if (this.#process !== process) return;
    this.fatal = reason;
    this.#trace.line(`node ${this.id} can't go on: ${reason.message}`);
    this.#hooks.onFatal?.(this, reason);
    this.#exit(process);
  }

  /** Ends a process that the machine outlives, unless it has ended already. */
  #exit(process: Process): void {
    if (this.#process !== process) return;
    this.disk = this.disk.kill();
    this.#network.kill(this.id);
    this.#end(process);
  }

  #end(process: Process | undefined): void {
    if (process === undefined) return;
    process.clock.close();
    for (const port of process.ports.values()) port.close();
    this.#process = undefined;
    if (this.member !== "") this.endedMs.set(this.member, this.#clock.monotonicMs());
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
    ports: new Map(),
    node: undefined,
    cold: undefined,
    runtime: undefined,
    ending: false,
  };
}

/** Returns an error in one line. */
export function describe(reason: unknown): string {
  return reason instanceof Error ? `${reason.name}: ${reason.message}` : String(reason);
}
