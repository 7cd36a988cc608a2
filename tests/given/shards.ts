/**
 * Nodes with one shard each, in memory or on disk. Tests can change the connections between them.
 *
 * @module
 */

import { type CommandResult, type Group, splitBatch } from "../../group/mod.ts";
import { type CallFailed, PEER_PROTOCOL_VERSION, type PeerInfo } from "../../peer/mod.ts";
import { type OpenShard, openShard, PEER_KINDS, type Peers } from "../../shard/mod.ts";
import type { ColdWork } from "../../shard/cold/work.ts";
import {
  type ColdObject,
  type ColdStore,
  FsColdStore,
  MemoryColdStore,
  prepareColdFolder,
} from "../../storage/cold/mod.ts";
import { memberOf } from "../../storage/member.ts";
import { type Command, COMMAND_VERSION } from "../../stream/mod.ts";
import { SimClock } from "../sim/clock.ts";
import { SimDisk } from "../sim/disk.ts";
import { SimRandom } from "../sim/random.ts";
import { accessTo } from "./access.ts";
import { joined } from "./bytes.ts";
import { COLD_FORMATION, coldSetupOf, setupOf } from "./shard.ts";

/** Duration of a message. */
const WAY_MS = 1;
const POLL_MS = 20;
const PATIENCE_MS = 60_000;
const DIRECTORY = "/data";
const NO_RESPONSE: CallFailed = { failed: "unanswered" };
const NOT_SENT: CallFailed = { failed: "not_sent" };

/** Where a node stores its data. */
interface Place {
  readonly disk?: SimDisk;
  readonly directory?: string;
  readonly hasStarted?: boolean;
  readonly segmentBytes?: number;
}

/** A running node. */
export interface GivenNode {
  readonly id: number;
  readonly storeId: string;
  readonly member: string;
  readonly open: OpenShard;
  readonly group: Group;
  readonly cold: ColdWork;
  readonly store: ColdStore;
  readonly disk: SimDisk;
  readonly lines: readonly string[];
}

/** Changes the response to a call about objects. */
export type Interceptor = (
  call: { readonly from: number; readonly to: number; readonly request: Uint8Array },
  respond: () => Promise<Uint8Array>,
) => Promise<Uint8Array | CallFailed>;

export class GivenShards {
  readonly nodeIds: readonly number[];
  /** How long unused objects are kept, for nodes that start from now on. */
  keepsMs: number = Number.MAX_SAFE_INTEGER;
  readonly clock = new SimClock();
  readonly random = new SimRandom(11);
  /** Whether there is no connection from one node to another. */
  cut: (from: number, to: number) => boolean = () => false;
  /** Changes the responses to calls about objects. */
  intercept: Interceptor = (_call, respond) => respond();
  /** Nodes that report that they are drained. */
  readonly draining = new Set<number>();
  /** Nodes that report that their disks are almost full. */
  readonly diskLow = new Set<number>();
  /** Calls about objects, in order. */
  readonly asked: { readonly from: number; readonly to: number; readonly request: Uint8Array }[] =
    [];
  readonly #nodes = new Map<number, GivenNode>();
  readonly #founders: readonly string[];

  /** @param nodeIds the nodes of the cluster; all of them are voters with the store `a` */
  constructor(nodeIds: readonly number[]) {
    this.nodeIds = nodeIds;
    this.#founders = nodeIds.map((nodeId) => memberOf({ nodeId, storeId: "a" }));
  }

  /** Returns a running node. */
  at(id: number): GivenNode {
    const node = this.#nodes.get(id);
    if (node === undefined) throw new Error(`node ${id} does not run`);
    return node;
  }

  /** The node that leads and can prove it. */
  get leader(): GivenNode {
    const found = [...this.#nodes.values()].find(({ group }) => group.leads && group.ready);
    if (found === undefined) throw new Error("nobody leads");
    return found;
  }

  /** Starts a node on an empty disk, or with the data of a previous run. */
  async startOnDisk(
    id: number,
    storeId = "a",
    disk: SimDisk = new SimDisk({ random: this.random, clock: this.clock }),
  ): Promise<GivenNode> {
    const { clock, random } = this;
    const hasStarted = disk.paths().length > 0;
    const root = `${DIRECTORY}/cold`;
    await clock.until(prepareColdFolder(disk, root));
    const store = new FsColdStore({ disk, random, root });
    const segmentBytes = 8 << 20;
    const place = { disk, directory: DIRECTORY, hasStarted, segmentBytes };
    return await this.start(id, storeId, store, place);
  }

  /** Starts a node in memory, with an empty cold store by default. */
  async start(
    id: number,
    storeId = "a",
    store: ColdStore = new MemoryColdStore(),
    { disk = new SimDisk({ random: this.random }), ...more }: Place = {},
  ): Promise<GivenNode> {
    const lines: string[] = [];
    const groups: Group[] = [];
    const member = memberOf({ nodeId: id, storeId });
    const self = {
      nodeId: id,
      storeId,
      formationId: COLD_FORMATION,
      clusterId: "c",
      groupCount: 1,
      commandVersions: { min: 1, max: COMMAND_VERSION },
      coldStore: "own",
    };
    const { clock, random } = this;
    const listen = { hostname: `node${id}`, port: 1 };
    const setup = setupOf({
      ...more,
      member,
      voters: this.#founders.includes(member) ? this.#founders : [],
      cluster: {
        self,
        peers: this.nodeIds.map((nodeId) => ({ nodeId, hostname: `node${nodeId}`, port: 1 })),
        listen,
        shared: false,
        secret: undefined,
        processId: `${id}`.padStart(16, "0"),
        formationReport: new Uint8Array(0),
        readLease: true,
      },
      cold: coldSetupOf({
        flushIntervalMs: 100,
        // The tests flush data themselves.
        flushMinHotBytes: Number.MAX_SAFE_INTEGER,
        flushesMax: 1,
        hotBytesPerGroupMax: 1 << 30,
        keepsMs: this.keepsMs,
      }),
    });
    const openCold = () => Promise.resolve(store);
    const open = await clock.until(openShard(setup, { clock, random, disk, openCold }, {
      onFatal(reason) {
        throw reason;
      },
      log: (line) => lines.push(line),
      onGroup: (group) => groups.push(group),
    }, this.#peersOf(id, storeId)));
    const [group] = groups;
    const { cold } = open.shard;
    if (group === undefined || cold === undefined) throw new Error("a shard without its parts");
    const node = { id, storeId, member, open, group, cold, store, disk, lines };
    this.#nodes.set(id, node);
    return node;
  }

  /** Kills a node. Returns its disk for the next process. */
  kill(id: number): SimDisk {
    const { open, disk } = this.at(id);
    open.abandon();
    this.#nodes.delete(id);
    return disk.kill();
  }

  /** Waits until all replicas of the group have the same state, and stops the nodes. */
  async stop(): Promise<void> {
    this.cut = () => false;
    await this.until(() => this.#isSame);
    for (const { open } of this.#nodes.values()) await this.clock.until(open.stop());
  }

  /** Lets time pass until a condition is true. */
  async until(holds: () => boolean, limitMs = PATIENCE_MS): Promise<void> {
    const endMs = this.clock.monotonicMs() + limitMs;
    while (!holds()) {
      if (this.clock.monotonicMs() >= endMs) throw new Error(`it never held: ${holds}`);
      await this.clock.run(POLL_MS);
    }
  }

  /** Whether all running members have the same state. Without a leader, they can't get it. */
  get #isSame(): boolean {
    const groups = Array.from(this.#nodes.values(), ({ group }) => group);
    const leader = groups.find((group) => group.leads && group.ready);
    if (leader === undefined) return 2 * groups.length <= this.nodeIds.length;
    const { voters, learners } = leader.status().membership;
    const members = groups.filter(({ member }) => [...voters, ...learners].includes(member));
    return new Set(members.map(({ state }) => state.stateHash())).size === 1;
  }

  /** Resolves when a node leads and can prove it. */
  elected(): Promise<void> {
    return this.until(() => [...this.#nodes.values()].some(({ group: g }) => g.leads && g.ready));
  }

  /** Proposes a command to the leader's group. */
  submit(command: Command): Promise<CommandResult> {
    return this.clock.until(this.leader.open.shard.submit(0, command));
  }

  /** Resolves when every running node has applied all committed entries. */
  async settled(): Promise<void> {
    const { commitIndex } = this.leader.group.status();
    const nodes = [...this.#nodes.values()];
    await this.until(() => nodes.every(({ group }) => group.status().appliedIndex >= commitIndex));
  }

  /** Returns an object in the group's state, with its name in the store. */
  object(number: number): ColdObject {
    const known = this.leader.group.state.cold.objects.get(number);
    if (known === undefined) throw new Error(`no object ${number}`);
    return { formation: COLD_FORMATION, group: 0, number, term: known.term, bytes: known.length };
  }

  #hears(from: number, to: number): GivenNode | undefined {
    return this.cut(from, to) || this.cut(to, from) ? undefined : this.#nodes.get(to);
  }

  #peersOf(id: number, storeId: string): Peers {
    const from = memberOf({ nodeId: id, storeId });
    const { draining, diskLow } = this;
    return {
      set diskLow(isLow: boolean) {
        if (isLow) diskLow.add(id);
        else diskLow.delete(id);
      },
      set draining(isDraining: boolean) {
        if (isDraining) draining.add(id);
        else draining.delete(id);
      },
      peer: (nodeId) => this.#infoOf(id, nodeId),
      send: (nodeId, _lane, kind, parts) => {
        const bytes = joined(parts);
        this.clock.setTimer(WAY_MS, () => {
          const target = this.#hears(id, nodeId);
          if (target === undefined) return;
          const { shard } = target.open;
          if (kind !== PEER_KINDS.RAFT) return shard.receiveHeartbeats(kind, from, bytes);
          for (const item of splitBatch(bytes)) shard.step(item, from);
        });
        return true;
      },
      call: async (nodeId, kind, parts) => {
        const target = this.#hears(id, nodeId);
        if (target === undefined) return NOT_SENT;
        const request = joined(parts);
        await this.#way();
        const { shard } = target.open;
        const group = shard.group(0);
        const result = kind === PEER_KINDS.SNAPSHOT
          ? await shard.install(group, from, request)
          : await this.#cold({ from: id, to: nodeId, request }, () =>
            accessTo(shard).ask(0, "cold", { from, bytes: request }) as Promise<Uint8Array>);
        await this.#way();
        return this.#hears(id, nodeId) === target ? result : NO_RESPONSE;
      },
    };
  }

  #cold(call: Parameters<Interceptor>[0], respond: () => Promise<Uint8Array>) {
    this.asked.push(call);
    return this.intercept(call, respond);
  }

  #infoOf(id: number, nodeId: number): PeerInfo | undefined {
    const found = this.#hears(id, nodeId);
    return found && {
      nodeId,
      storeId: found.storeId,
      formationId: COLD_FORMATION,
      commandVersions: { min: 1, max: COMMAND_VERSION },
      wallOffsetMs: 0,
      draining: this.draining.has(nodeId),
      diskLow: this.diskLow.has(nodeId),
      protocol: PEER_PROTOCOL_VERSION,
      remote: "",
      reaches: this.nodeIds.filter((other) => this.#hears(nodeId, other) !== undefined),
    };
  }

  #way(): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(WAY_MS, resolve));
  }
}
