import { type Clock, type Connection, NetworkError } from "../io/mod.ts";
import { INTERLEAVED_PROTOCOL, PING_TICKS_MAX, REPORT_BYTES, SILENT_TICKS_MAX } from "./bounds.ts";
import { commonProtocol, sameFormation } from "./compatibility.ts";
import type { PlaneContext } from "./context.ts";
import { FrameSender } from "./frame_sender.ts";
import { FORMED, FrameReader, PING, ProtocolViolation, READ } from "./frames.ts";
import { decodeId, type Hello, processOf } from "./handshake.ts";
import type { PeerInfo, PeerMemory, PeerSelf, Versions } from "./types.ts";

const encoder = new TextEncoder();

/** Since this version, pings say how full the memory is. */
const MEMORY_PROTOCOL = 10;

/** The state of a peer, as its handshake and messages describe it. */
class KnownPeer implements PeerInfo {
  readonly protocol: number;
  readonly remote: string;
  readonly nodeId: number;
  readonly storeId: string;
  readonly commandVersions: Versions;
  readonly coldStore: string;
  formationId: string;
  reaches: readonly number[] = [];
  draining = false;
  diskLow = false;
  memory: PeerMemory | undefined;
  readonly #clock: Clock;
  /** The peer's wall clock minus the own monotonic clock, because the own wall clock may jump. */
  #wallAheadMs = 0;

  constructor(
    hello: Hello,
    protocol: number,
    remote: string,
    clock: Clock,
  ) {
    this.protocol = protocol;
    this.remote = remote;
    this.#clock = clock;
    this.nodeId = hello.nodeId;
    this.storeId = hello.storeId;
    this.commandVersions = hello.commandVersions;
    this.coldStore = hello.coldStore;
    this.formationId = hello.formationId;
    this.setWall(hello.wallMs);
  }

  get wallOffsetMs(): number {
    return this.#wallAheadMs + this.#clock.monotonicMs() - this.#clock.wallMs();
  }

  setWall(wallMs: number): void {
    this.#wallAheadMs = wallMs - this.#clock.monotonicMs();
  }
}

/** The object that uses a session. */
export interface SessionOwner {
  /** Handles a message. Throws {@linkcode ProtocolViolation} if this side must not get its type. */
  receive(type: number, kind: number, call: number, bytes: Uint8Array): void;
  /** The peer has another formation id. */
  formationChanged(): void;
  /** The session has ended. Called once. */
  ended(reason: Error): void;
}

/** The parts of a plane that a session uses. */
export type SessionContext = Pick<
  PlaneContext,
  "self" | "clock" | "reached" | "draining" | "diskLow" | "memory" | "onVersionUsed"
>;

/** A connection after a successful handshake. */
export class Session {
  readonly outgoing: FrameSender;
  /** Address of the other end. */
  readonly remote: string;
  /** The process at the other end, if it is known. */
  readonly processId: string | undefined;
  /** Start of the session, on the monotonic clock. */
  readonly beganMs: number;
  readonly #info: KnownPeer;
  readonly #connection: Connection;
  readonly #context: SessionContext;
  readonly #incoming: FrameReader;
  readonly #owner: SessionOwner;
  #self: PeerSelf;
  #heard = true;
  #silentTicks = 0;
  #pinglessTicks = 0;
  /** Number of bytes that this end has read, and that it has reported. */
  #readBytes = 0;
  #reportedBytes = 0;
  /** Number of bytes that the other end has reported as read, modulo 2^32. */
  #peerRead = 0;
  #ended = false;

  /**
   * @param self as this node has sent it in the handshake
   * @param hello from the peer
   */
  constructor(
    connection: Connection,
    context: SessionContext,
    self: PeerSelf,
    hello: Hello,
    owner: SessionOwner,
  ) {
    this.#connection = connection;
    this.remote = connection.remote;
    this.processId = processOf(hello.challenge);
    this.beganMs = context.clock.monotonicMs();
    const { clock } = context;
    this.#context = context;
    this.#self = self;
    this.#owner = owner;
    const protocol = commonProtocol(self.protocols, hello.protocols);
    this.#info = new KnownPeer(hello, protocol, connection.remote, clock);
    const interleaves = protocol >= INTERLEAVED_PROTOCOL;
    this.outgoing = new FrameSender(connection, clock, interleaves, (reason) => this.end(reason));
    this.#incoming = new FrameReader(connection, this.#onFrame, (count) => this.#hear(count));
  }

  get info(): PeerInfo {
    return this.#info;
  }

  get isOver(): boolean {
    return this.#ended;
  }

  /** Calls whose answers are arriving. */
  unfinished(): number[] {
    return this.#incoming.unfinished();
  }

  /** Starts to read. `self` is the current state of this node. */
  start(self: PeerSelf): void {
    this.update(self);
    if (this.#ended) return;
    this.#incoming.run().then(
      () =>
        this.end(new NetworkError("broken", this.#connection.remote, "the other node closed it")),
      (reason) => this.end(reason),
    );
  }

  /** Sends this node's formation id if it is new. Ends the session if the formations differ. */
  update(self: PeerSelf): void {
    const isNews = self.formationId !== this.#self.formationId;
    this.#self = self;
    if (isNews) this.outgoing.queue("control", FORMED, 0, 0, [encoder.encode(self.formationId)]);
    this.#checkFormation();
  }

  /** Call this every `TICK_MS`. Sends pings, and ends the session after too long a silence. */
  tick(): void {
    this.#silentTicks = this.#heard ? 0 : this.#silentTicks + 1;
    this.#heard = false;
    if (this.#silentTicks >= SILENT_TICKS_MAX) return this.end(new Error("it stopped responding"));
    // An earlier report may have been dropped, and the other end waits for it.
    this.#report();
    const { outgoing } = this;
    const isDue = ++this.#pinglessTicks >= PING_TICKS_MAX || !outgoing.hasWritten;
    outgoing.hasWritten = false;
    if (isDue) this.ping();
  }

  /** Sends the state of this node. */
  ping(): void {
    this.#pinglessTicks = 0;
    const { self, clock, draining, diskLow, memory, reached } = this.#context;
    const ping = encodePing({
      wallMs: clock.wallMs(),
      draining,
      diskLow,
      memory: this.#info.protocol >= MEMORY_PROTOCOL ? memory : undefined,
      versionUsed: self.commandVersions.min,
      reaches: reached(),
    });
    this.outgoing.queue("control", PING, 0, 0, [ping]);
  }

  /** Ends the session. Waiting messages are lost. */
  end(reason: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#incoming.close();
    this.outgoing.close();
    this.#connection.close();
    this.#owner.ended(reason instanceof Error ? reason : new Error(String(reason)));
  }

  #hear(count: number): void {
    this.#heard = true;
    this.#readBytes += count;
    this.#report();
  }

  #report(): void {
    if (this.#readBytes - this.#reportedBytes < REPORT_BYTES) return;
    const queued = this.outgoing.queue("control", READ, 0, this.#readBytes >>> 0, []);
    if (queued !== undefined) this.#reportedBytes = this.#readBytes;
  }

  readonly #onFrame = (type: number, kind: number, call: number, bytes: Uint8Array): void => {
    if (type > READ) return this.#owner.receive(type, kind, call, bytes);
    if (type === PING) {
      const ping = decodePing(bytes);
      if (ping === undefined) throw new ProtocolViolation("sent a malformed ping");
      this.#info.setWall(ping.wallMs);
      this.#info.reaches = ping.reaches;
      this.#info.draining = ping.draining;
      this.#info.diskLow = ping.diskLow;
      this.#info.memory = ping.memory;
      this.#context.onVersionUsed(ping.versionUsed);
    } else if (type === READ) {
      const count = (call - this.#peerRead) >>> 0;
      this.#peerRead = call;
      if (!this.outgoing.report(count)) {
        throw new ProtocolViolation("acknowledged more data than it received");
      }
    } else if (type === FORMED) {
      const formationId = decodeId(bytes);
      if (formationId === undefined) throw new ProtocolViolation("sent a malformed formation id");
      this.#info.formationId = formationId;
      this.#checkFormation();
      if (!this.#ended) this.#owner.formationChanged();
    } else {
      throw new ProtocolViolation("sent a frame of an unknown type");
    }
  };

  #checkFormation(): void {
    if (sameFormation(this.#self.formationId, this.#info.formationId)) return;
    this.end(new ProtocolViolation("now belongs to another cluster with the same id"));
  }
}

/**
 * The state of a node. Each node sends it about every second, and more often if it is idle.
 *
 * | bytes | |
 * | --- | --- |
 * | 8 | wall clock, in ms since the Unix epoch, as a little-endian float |
 * | 1 | 1 if the node is being drained, plus 2 if its disk is almost full, plus 4 for each 1/32 of its memory in use |
 * | 1 | the newest command version in use, minus 1 |
 * | 2 | 1024 log2(bytes of that memory), little-endian; 0 if it doesn't say |
 * | 4 each | ids of the nodes to which it is connected, little-endian |
 */
export interface Ping {
  readonly wallMs: number;
  /** Whether it hands over its groups and must not get others. */
  readonly draining: boolean;
  /** Whether its disk is almost full, so that it should get no new data. */
  readonly diskLow: boolean;
  readonly memory?: PeerMemory | undefined;
  /** The newest command version that a group uses, as far as the node knows. */
  readonly versionUsed: number;
  readonly reaches: readonly number[];
}

const WALL_BYTES = 8;
const VERSION_AT = WALL_BYTES + 1;
const MEMORY_AT = VERSION_AT + 1;
const LOG_STEPS = 1024;
const USED_STEPS = 32;
const USED_MAX = 63;
const HEAD_BYTES = WALL_BYTES + 4;
const ID_BYTES = 4;

export function encodePing(ping: Ping): Uint8Array {
  const { wallMs, draining, diskLow, memory, versionUsed, reaches } = ping;
  const bytes = new Uint8Array(HEAD_BYTES + ID_BYTES * reaches.length);
  const view = new DataView(bytes.buffer);
  view.setFloat64(0, wallMs, true);
  const used = Math.min(Math.floor(USED_STEPS * (memory?.usedPart ?? 0)), USED_MAX);
  bytes[WALL_BYTES] = Number(draining) + 2 * Number(diskLow) + 4 * used;
  view.setUint16(MEMORY_AT, Math.floor(LOG_STEPS * Math.log2(memory?.bytesMax ?? 1)), true);
  bytes[VERSION_AT] = versionUsed - 1;
  reaches.forEach((id, at) => view.setUint32(HEAD_BYTES + ID_BYTES * at, id, true));
  return bytes;
}

/** Returns undefined if the bytes aren't a ping. */
export function decodePing(bytes: Uint8Array): Ping | undefined {
  const count = (bytes.length - HEAD_BYTES) / ID_BYTES;
  if (count < 0 || !Number.isInteger(count)) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const wallMs = view.getFloat64(0, true);
  if (!Number.isFinite(wallMs)) return undefined;
  const flags = view.getUint8(WALL_BYTES);
  const bytesMax = Math.floor(2 ** (view.getUint16(MEMORY_AT, true) / LOG_STEPS));
  const idOf = (_: unknown, at: number) => view.getUint32(HEAD_BYTES + ID_BYTES * at, true);
  return {
    wallMs,
    draining: (flags & 1) !== 0,
    diskLow: (flags & 2) !== 0,
    ...bytesMax > 1 && { memory: { bytesMax, usedPart: (flags >> 2) / USED_STEPS } },
    versionUsed: view.getUint8(VERSION_AT) + 1,
    reaches: Array.from({ length: count }, idOf),
  };
}
