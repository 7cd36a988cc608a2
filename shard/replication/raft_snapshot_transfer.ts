/**
 * Sends RaftSnapshots to members that are too far behind for the log. A transfer consists of
 * `BEGIN`, a `CHUNK` for each part of the state, a `TABLE` for each part of its tables, and `END` with
 * the Raft message.
 *
 * @module
 */

import {
  type Group,
  type RaftMessage,
  readMessage,
  type SnapshotSource,
  splitBatch,
  WireWriter,
} from "../../group/mod.ts";
import { type Clock, DiskError, type LogLine } from "../../io/mod.ts";
import type { MemberId } from "../../raft/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import type { RaftSnapshotMark, RaftSnapshots } from "../../storage/raft_snapshots/mod.ts";
import { TableStore } from "../../storage/tables/mod.ts";
import { retainTables } from "../../stream/mod.ts";
import { importState, storedMark } from "../replica.ts";
import { connectedMember, PEER_KINDS, type Peers } from "../rpc/peers.ts";
import type { ShardSetup } from "../setup.ts";
import { IncomingTables } from "./incoming_tables.ts";

/** A request of a group's Raft core to send a RaftSnapshot. */
export type SnapshotMessage = Extract<RaftMessage, { type: "snapshot" }>;

/** The kinds of messages ("steps") with which a RaftSnapshot is sent to another node. */
export const TRANSFER = { BEGIN: 1, CHUNK: 2, END: 3, TABLE: 4 } as const;
/** Length of a step's header: its kind (1 byte), the transfer id (4) and the group id (4). */
export const TRANSFER_HEAD_BYTES = 9;
/** The reply to a successful step. */
export const TRANSFER_OK = 1;

/** Maximum number of concurrent transfers per shard. Others are queued. */
const TRANSFERS_MAX = 2;
/** Most chunks of a transfer that wait for a reply. */
const CHUNKS_IN_FLIGHT_MAX = 4;

interface Transfer {
  readonly group: Group;
  readonly message: SnapshotMessage;
}

/** Sends RaftSnapshots of a shard's groups. */
export class RaftSnapshotSender {
  /** Number of successful steps of all transfers. Grows while there is progress. */
  steps = 0;
  readonly #peers: Peers;
  readonly #log: LogLine;
  /**
   * By member: the number of open and of successful transfers. The entry is removed once all have
   * ended and one has succeeded.
   */
  readonly #members = new Map<MemberId, { open: number; sent: number }>();
  readonly #waiting: Transfer[] = [];
  /**
   * Running transfers. There is at most one per group and member, because starting a second one
   * would make the receiver abort the first.
   */
  readonly #running = new Set<Transfer>();
  #nextId = 1;
  #stopped = false;

  constructor(peers: Peers, log: LogLine) {
    this.#peers = peers;
    this.#log = log;
  }

  /** Starts or queues a transfer. The result is reported to the group. */
  begin(group: Group, message: SnapshotMessage): void {
    this.#waiting.push({ group, message });
    const member = this.#members.get(message.to);
    if (member !== undefined) {
      member.open++;
    } else {
      this.#members.set(message.to, { open: 1, sent: 0 });
      const node = nodeOf(message.to);
      this.#log(`node ${node} is too far behind for the log; sending it Raft snapshots`);
    }
    this.#next();
  }

  /** Aborts all transfers. */
  stop(): void {
    this.#stopped = true;
    this.#waiting.length = 0;
  }

  #next(): void {
    if (this.#running.size >= TRANSFERS_MAX || this.#stopped) return;
    const running = [...this.#running];
    const next = this.#waiting.find((transfer) =>
      !running.some((other) => isSame(transfer, other))
    );
    if (next === undefined) return;
    this.#waiting.splice(this.#waiting.indexOf(next), 1);
    const { group, message } = next;
    this.#running.add(next);
    this.#run(group, message).catch((reason) => {
      this.#log(`cannot send a Raft snapshot of group ${group.id}: ${reason}`, "warn");
      return false;
    }).then((ok) => {
      this.#running.delete(next);
      if (this.#stopped) return;
      this.#ended(message.to, ok);
      // The member replies to the Raft message separately. If the core has already requested
      // another transfer because of that reply, it would mistake this result for that one's.
      const isAskedAnew = this.#waiting.some((other) => isSame(next, other));
      if (!isAskedAnew) group.reportSnapshot(message.to, ok);
      this.#next();
    });
  }

  #ended(to: MemberId, ok: boolean): void {
    const member = this.#members.get(to);
    if (member === undefined) return;
    member.open--;
    if (ok) member.sent++;
    // Failed transfers are repeated, so this is only logged once all have ended and one has
    // succeeded.
    if (member.open > 0 || member.sent === 0) return;
    this.#members.delete(to);
    const what = member.sent === 1 ? "1 Raft snapshot" : `${member.sent} Raft snapshots`;
    this.#log(`node ${nodeOf(to)} has received ${what}`);
  }

  async #run(group: Group, message: SnapshotMessage): Promise<boolean> {
    // A group exports one RaftSnapshot at a time, so wait while another one is sent or written.
    while (group.exports.underWay !== undefined) await group.exports.underWay;
    // The replica may have lost leadership while the transfer was queued.
    if (!group.leads) return false;
    const head = new Uint8Array(TRANSFER_HEAD_BYTES);
    new DataView(head.buffer).setUint32(1, this.#nextId++);
    new DataView(head.buffer).setUint32(5, group.id);
    const step = (name: keyof typeof TRANSFER, bytes: readonly Uint8Array[]) => {
      head[0] = TRANSFER[name];
      return this.#step(message, [head, ...bytes]);
    };
    if (!await step("BEGIN", [])) return false;
    while (group.exports.underWay !== undefined) await group.exports.underWay;
    const { mark, chunks, tables } = group.snapshot(message.to), release = retainTables(tables);
    try {
      if (!await this.#sendChunks(chunks, (chunk) => step("CHUNK", [chunk]))) return false;
      for (const table of tables) {
        // mark: a table is sent with a RaftSnapshot
        const id = new TextEncoder().encode(table.id);
        if (!await this.#sendChunks(table.chunks(), (chunk) => step("TABLE", [id, chunk]))) {
          return false;
        }
      }
    } finally {
      release();
    }
    const writer = new WireWriter();
    writer.add(group.id, { ...message, mark });
    return await step("END", writer.take());
  }

  async #sendChunks(
    chunks: SnapshotSource["chunks"] | AsyncIterable<Uint8Array>,
    send: (chunk: Uint8Array) => Promise<boolean>,
  ): Promise<boolean> {
    const inFlight: Promise<boolean>[] = [];
    for await (const chunk of chunks) {
      inFlight.push(send(chunk));
      if (inFlight.length < CHUNKS_IN_FLIGHT_MAX) continue;
      if (!await inFlight.shift()) return false;
    }
    return (await Promise.all(inFlight)).every((ok) => ok);
  }

  async #step(message: SnapshotMessage, parts: readonly Uint8Array[]): Promise<boolean> {
    const nodeId = nodeOf(message.to);
    if (this.#stopped || connectedMember(this.#peers, nodeId) !== message.to) return false;
    const result = await this.#peers.call(nodeId, PEER_KINDS.SNAPSHOT, parts);
    const isAccepted = result instanceof Uint8Array && result[0] === TRANSFER_OK;
    if (isAccepted) this.steps++;
    return isAccepted;
  }
}

function isSame(one: Transfer, other: Transfer): boolean {
  return one.group === other.group && one.message.to === other.message.to;
}

/** Groups that can receive a RaftSnapshot at the same time. Others are refused and tried again. */
const RECEIVED_MAX = 8;
/** A transfer is aborted after this long without a step. */
const SILENCE_MS = 30_000;

const OK = Uint8Array.of(TRANSFER_OK);
const REFUSED = Uint8Array.of(0);

/** Destination for the bytes of one transfer. */
interface Destination {
  append(chunk: Uint8Array): Promise<void>;
  /** Called when all bytes have arrived. Returns the bytes of the state. */
  finish(mark: RaftSnapshotMark): Promise<AsyncIterable<Uint8Array> | Iterable<Uint8Array>>;
  abort(): Promise<void>;
}

interface Incoming {
  readonly from: MemberId;
  readonly id: number;
  readonly destination: Destination;
  readonly tables: IncomingTables;
  /** The result of the latest step. The next step is chained to it. */
  tail: Promise<boolean>;
  lastMs: number;
}

/** Receives RaftSnapshots for a shard's groups. */
export class RaftSnapshotReceiver {
  readonly #clock: Clock;
  readonly #setup: Pick<ShardSetup, "formation" | "cold">;
  readonly #storeOf: (group: number) => RaftSnapshots | undefined;
  readonly #tablesOf: (group: number) => TableStore | undefined;
  readonly #log: LogLine;
  readonly #onFatal: (reason: Error) => void;
  readonly #incoming = new Map<number, Incoming>();
  #stopped = false;

  constructor(options: {
    clock: Clock;
    /** Options for the new states. */
    setup: Pick<ShardSetup, "formation" | "cold">;
    /** The store of a group's RaftSnapshots; undefined in memory mode. */
    storeOf: (group: number) => RaftSnapshots | undefined;
    /** The store of a group's tables. Defaults to that of its RaftSnapshots, or one in memory. */
    tablesOf?: (group: number) => TableStore | undefined;
    log: LogLine;
    /** Called if a file can't be written, synced or read, as for any other file of the node. */
    onFatal: (reason: Error) => void;
  }) {
    this.#clock = options.clock;
    this.#setup = options.setup;
    this.#storeOf = options.storeOf;
    this.#tablesOf = options.tablesOf ?? ((group) => options.storeOf(group)?.tables);
    this.#log = options.log;
    this.#onFatal = options.onFatal;
  }

  /** Processes one step of a transfer for a group of this shard. Returns the reply. */
  async receive(group: Group, from: MemberId, bytes: Uint8Array): Promise<Uint8Array> {
    if (this.#stopped || bytes.length < TRANSFER_HEAD_BYTES) return REFUSED;
    const id = idOf(bytes);
    if (bytes[0] === TRANSFER.BEGIN) return await this.#begin(group, from, id);
    const transfer = this.#incoming.get(group.id);
    if (transfer === undefined || transfer.from !== from || transfer.id !== id) {
      return REFUSED;
    }
    const rest = bytes.subarray(TRANSFER_HEAD_BYTES);
    const before = transfer.tail;
    transfer.lastMs = this.#clock.monotonicMs();
    transfer.tail = before.then((ok) => ok && this.#step(group, transfer, bytes[0] ?? 0, rest))
      .catch((reason) => {
        this.#failed(group.id, reason);
        this.#drop(group.id, transfer);
        return false;
      });
    return await transfer.tail ? OK : REFUSED;
  }

  /** Aborts transfers that have been silent for too long. */
  tick(nowMs: number): void {
    for (const [group, transfer] of this.#incoming) {
      if (nowMs - transfer.lastMs > SILENCE_MS) this.#drop(group, transfer);
    }
  }

  /** Accepts no more steps, and waits for writes in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    const incoming = [...this.#incoming];
    await Promise.all(incoming.map(([, { tail }]) => tail));
    await Promise.all(incoming.map(([group, transfer]) => this.#drop(group, transfer)));
  }

  async #begin(group: Group, from: MemberId, id: number): Promise<Uint8Array> {
    const older = this.#incoming.get(group.id);
    if (older !== undefined) {
      // The leader has started again, or there is a new one. Wait until the current step has been
      // written.
      await older.tail;
      await this.#drop(group.id, older);
    }
    if (this.#incoming.size >= RECEIVED_MAX || this.#incoming.has(group.id)) return REFUSED;
    const store = this.#storeOf(group.id);
    const destination = store === undefined ? inMemory() : onDisk(store, group);
    const lastMs = this.#clock.monotonicMs();
    this.#incoming.set(group.id, {
      from,
      id,
      destination,
      tables: new IncomingTables(this.#tablesOf(group.id) ?? new TableStore(), group.id),
      tail: Promise.resolve(true),
      lastMs,
    });
    return OK;
  }

  async #step(group: Group, transfer: Incoming, step: number, bytes: Uint8Array): Promise<boolean> {
    if (step === TRANSFER.CHUNK || step === TRANSFER.TABLE) {
      await (step === TRANSFER.CHUNK ? transfer.destination : transfer.tables).append(bytes);
      return true;
    }
    const [item] = splitBatch(bytes);
    const message = item && readMessage(item, transfer.from, group.member);
    if (message?.type !== "snapshot") throw new Error("malformed end of a Raft snapshot");
    const tables = await transfer.tables.finish();
    if (!group.core.needsSnapshot(message.mark)) {
      // The replica already has this state, perhaps from a newer RaftSnapshot. Raft tells the
      // leader so.
      await this.#drop(group.id, transfer);
      if (!this.#stopped) group.step(message, this.#clock.monotonicMs());
      return true;
    }
    const chunks = await transfer.destination.finish({ ...storedMark(message.mark), tables });
    this.#incoming.delete(group.id);
    try {
      const state = await importState(group.id, this.#setup, chunks, transfer.tables.store);
      if (!this.#stopped) group.install(message, state, this.#clock.monotonicMs());
    } finally {
      await transfer.tables.close();
    }
    return true;
  }

  async #drop(group: number, transfer: Incoming): Promise<void> {
    if (this.#incoming.get(group) !== transfer) return;
    this.#incoming.delete(group);
    // Close the tables only after the last step has ended, because it may still be writing to them.
    transfer.tail.then(() => transfer.tables.close()).catch((reason) =>
      this.#failed(group, reason)
    );
    await transfer.destination.abort().catch((reason) => this.#failed(group, reason));
  }

  /**
   * Handles an error in a transfer. A disk failure is fatal. After other errors (damage, no space,
   * or a newer RaftSnapshot), the leader retries.
   */
  #failed(group: number, reason: unknown): void {
    if (reason instanceof DiskError && reason.code === "failed") return this.#onFatal(reason);
    this.#log(`cannot receive a Raft snapshot of group ${group}: ${reason}`, "warn");
  }
}

/** The group that a step is for; -1 if it is malformed. */
export function groupOfTransfer(bytes: Uint8Array): number {
  if (bytes.length < TRANSFER_HEAD_BYTES) return -1;
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(5);
}

function idOf(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(1);
}

function inMemory(): Destination {
  const chunks: Uint8Array[] = [];
  return {
    append(chunk) {
      chunks.push(chunk);
      return Promise.resolve();
    },
    finish: () => Promise.resolve(chunks),
    abort: () => Promise.resolve(),
  };
}

function onDisk(store: RaftSnapshots, { id, core }: Group): Destination {
  const incoming = store.receive(id, () => core.dropped);
  return {
    append: (chunk) => incoming.append(chunk),
    async finish(mark) {
      await incoming.finish(mark);
      const found = await store.load(id);
      if (found === undefined || found.index !== mark.index) {
        throw new Error("a newer Raft snapshot exists");
      }
      return found.chunks;
    },
    abort: () => incoming.abort(),
  };
}
