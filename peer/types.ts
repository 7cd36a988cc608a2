import type { Clock, LogLine, Network, NetworkAddress, Random } from "../io/mod.ts";
import type { UnreachableCause } from "../protocol/mod.ts";
import type { Fitness } from "./fitness.ts";

/** Type of a message, as one byte. The code that uses `PeerPlane` defines the meaning. */
export type PeerKind = number;

/** `control` messages overtake `bulk` messages. Messages of the same priority stay in order. */
export type PeerPriority = "control" | "bulk";

/** A range of supported versions. */
export interface Versions {
  /** The oldest, inclusive. */
  readonly min: number;
  /** The newest, inclusive. */
  readonly max: number;
}

/** The identity and settings that a node sends in a handshake. */
export interface PeerSelf {
  readonly nodeId: number;
  /** Id of the data directory, or of the current start if the node keeps its data in memory. */
  readonly storeId: string;
  /** The formation id; empty before the cluster has formed. See {@linkcode PeerPlane.formed}. */
  readonly formationId: string;
  readonly clusterId: string;
  /** Number of Raft groups in the cluster. */
  readonly groupCount: number;
  /** The range from the command version in use to the newest one that this node supports. */
  readonly commandVersions: Versions;
  /** Identifies the cold store. Must be the same on all nodes that share references to objects. */
  readonly coldStore: string;
  /** Supported versions of the protocol between nodes. @default those of this release */
  readonly protocols?: Versions;
}

/** Which of its node's shards a thread runs. */
export interface ShardPlace {
  readonly index: number;
  /** The number of shards. */
  readonly count: number;
  /** How many shards own groups. They are the first ones. */
  readonly owners: number;
}

/** A connected peer. The object changes when the peer sends its new state. */
export interface PeerInfo {
  readonly nodeId: number;
  /** Id of the peer's data directory, or of its current start if it keeps its data in memory. */
  readonly storeId: string;
  /** Remote address of the connection, as `HOST:PORT`. */
  readonly remote: string;
  /** The peer's formation id; empty if it hasn't joined a cluster yet. */
  readonly formationId: string;
  readonly commandVersions: Versions;
  /** Identifies the peer's cold store; see {@linkcode PeerSelf.coldStore}. */
  readonly coldStore?: string;
  /** The newest protocol version that both ends support. Don't send anything newer. */
  readonly protocol: number;
  /**
   * How far the peer's wall clock is ahead of this node's, in ms. The error of this estimate is the
   * network delay of the peer's last ping.
   */
  readonly wallOffsetMs: number;
  /** Ids of the nodes to which the peer had a working link about a second ago. */
  readonly reaches: readonly number[];
  /** Whether the peer is being drained, as of its last ping. If so, it must not get more groups. */
  readonly draining: boolean;
  /** The peer's health flags, as of its last ping. */
  readonly fitness: Fitness;
  /** The peer's memory usage, as of its last ping; undefined until it has opened its data. */
  readonly memory?: PeerMemory | undefined;
}

/** A node's memory usage for replicated state. */
export interface PeerMemory {
  /** The memory limit. Pings transmit it with a precision of about 0.1 %. */
  readonly bytesMax: number;
  /** The fraction of `bytesMax` in use, rounded down to 1/32. Pings cap it at 63/32. */
  readonly usedPart: number;
}

/** The address at which a peer accepts connections from other nodes. */
export interface PeerAddress extends NetworkAddress {
  readonly nodeId: number;
  /** The peer's URL for clients, if it is known. */
  readonly url?: string | undefined;
}

/** A message from a peer. */
export interface PeerMessage {
  /** The sender, as authenticated in the handshake. */
  readonly from: PeerInfo;
  readonly kind: PeerKind;
  /** The immutable payload. Short messages share a buffer, so copy bytes that you keep for long. */
  readonly bytes: Uint8Array;
}

/** Options of {@linkcode PeerPlane.call}. */
export interface CallOptions {
  /** Set if the caller never changes payload buffers above 64 KiB, so they needn't be copied. */
  readonly lasts?: boolean;
  /** The call ends as `unanswered` at the first tick after this time of the monotonic clock. */
  readonly deadlineMs?: number | undefined;
}

/** Why a call has no reply. */
export interface CallFailed {
  /** `not_sent`: no part of the call has reached the peer. `unanswered`: it may have arrived. */
  readonly failed: "not_sent" | "unanswered";
}

/** Bytes of the frames exchanged with a peer, without handshakes and the headers of TLS and TCP. */
export interface PeerTraffic {
  sentBytes: number;
  receivedBytes: number;
}

/** State of a peer, for operators. */
export interface PeerReport {
  readonly nodeId: number;
  readonly connected: boolean;
  readonly traffic?: Readonly<PeerTraffic> | undefined;
  /** The peer's store id; undefined without a connection. */
  readonly storeId?: string | undefined;
  /** Set if connections break repeatedly, although the peer is running and reachable. */
  readonly isUnstable?: true | undefined;
  /** The health flags that the peer reports; undefined without a connection. */
  readonly fitness?: Fitness | undefined;
  /** Why the peer is unreachable. Not set if its host simply refuses the connection. */
  readonly unreachable?: UnreachableCause | undefined;
  /** How far the peer's wall clock is ahead of this node's, in ms; undefined if not connected. */
  readonly wallOffsetMs: number | undefined;
  /** Set if that offset is too large, but so recently that a stall can be the cause. */
  readonly isSkewNew?: true | undefined;
  /** The peer's current problem. Its text is a sentence without the subject, which is the peer. */
  readonly problem:
    | { readonly kind: string; readonly problem: string; readonly isEarly?: true }
    | undefined;
  /** Address of a second process that uses a copy of the peer's data. */
  readonly copyAt: string | undefined;
  /** Addresses of two processes that run with the peer's node id, but with different data. */
  readonly twinsAt?: readonly string[] | undefined;
}

/** Options of {@linkcode PeerPlane}. */
export interface PeerPlaneOptions {
  /** The identity and settings that this node sends in handshakes. */
  readonly self: PeerSelf;
  /**
   * The nodes of the cluster, which can include this one. Unlisted nodes are rejected, unless this
   * node knows no peers at all: they may have joined after its data was copied.
   */
  readonly peers: readonly PeerAddress[];
  readonly io: { readonly network: Network; readonly clock: Clock; readonly random: Random };
  /**
   * The cluster secret. Both ends of a connection must prove that they know it. Without a secret,
   * every connection is trusted.
   */
  readonly secret?: Uint8Array;
  /** A second secret that connecting peers may use, while the cluster rotates its secret. */
  readonly otherSecret?: Uint8Array | undefined;
  /** Identifies this process with 16 hex digits. All shards of a node use the same id. */
  readonly processId: string;
  /** The shard of this plane, if all shards of the node accept connections; see `pairing.ts`. */
  readonly shard?: ShardPlace | undefined;
  readonly log: LogLine;
  /** Handles a message. If this throws, the connection ends. */
  readonly onMessage: (message: PeerMessage) => void;
  /** Handles a call. Call `respond` once, now or later. Further calls have no effect. */
  readonly onCall: (message: PeerMessage, respond: (bytes: Uint8Array) => void) => void;
  /**
   * Kinds of calls that may overtake long calls of the same kind, or any while their link moves to
   * another shard. Their replies may, too.
   * @default none
   */
  readonly unordered?: readonly PeerKind[];
  /** Called when a peer connects, disconnects, or changes its store id or formation. */
  readonly onPeer?: (nodeId: number) => void;
  /**
   * If set, only guests can connect. Other nodes are reported here once they have proven the secret,
   * whatever their settings are. For them, this node stays down.
   */
  readonly onStranger?: ((stranger: PeerSelf, remote: string) => void) | undefined;
}
