import type { Clock, LogLine, Network, NetworkAddress, Random } from "../io/mod.ts";
import type { UnreachableCause } from "../protocol/mod.ts";
import type { Fitness } from "./fitness.ts";

/** Type of a message, as one byte. The user of the plane defines the meaning. */
export type PeerKind = number;

/** `control` messages overtake `bulk` messages. Messages in the same lane stay in order. */
export type PeerLane = "control" | "bulk";

/** A range of supported versions. */
export interface Versions {
  /** The oldest, inclusive. */
  readonly min: number;
  /** The newest, inclusive. */
  readonly max: number;
}

/** What a node sends in a handshake. */
export interface PeerSelf {
  readonly nodeId: number;
  /** Id of the data directory, or of the current start if the node keeps its data in memory. */
  readonly storeId: string;
  /** Empty before the cluster has formed, see {@linkcode PeerPlane.formed}. */
  readonly formationId: string;
  readonly clusterId: string;
  /** Number of Raft groups in the cluster. */
  readonly groupCount: number;
  /** From the version that the groups use to the newest one that this node supports. */
  readonly commandVersions: Versions;
  /** Identifies the cold store. Must be the same on all nodes that share references to objects. */
  readonly coldStore: string;
  /** Supported versions of the protocol between nodes. @default those of this release */
  readonly protocols?: Versions;
}

/** A connected peer. The object changes when the peer sends its new state. */
export interface PeerInfo {
  readonly nodeId: number;
  /** Id of its data directory, or of its start if it keeps its data in memory. */
  readonly storeId: string;
  /** Remote address of the connection, as `HOST:PORT`. */
  readonly remote: string;
  /** Empty if the peer has none yet. */
  readonly formationId: string;
  readonly commandVersions: Versions;
  /** Where it stores objects; see {@linkcode PeerSelf.coldStore}. */
  readonly coldStore?: string;
  /** The newest protocol version that both ends support. Don't send anything newer. */
  readonly protocol: number;
  /** How far the peer's wall clock is ahead, in ms. The error is the delay of its message. */
  readonly wallOffsetMs: number;
  /** Ids of the nodes to which the peer had a working link about a second ago. */
  readonly reaches: readonly number[];
  /** Whether it was being drained then, and must not get more groups. */
  readonly draining: boolean;
  /** What it couldn't do well then. */
  readonly fitness: Fitness;
  /** How full its memory was then; undefined if it doesn't say. */
  readonly memory?: PeerMemory | undefined;
}

/** How full the memory for the replicated state of a node is. */
export interface PeerMemory {
  /** Its limit. Peers learn it with an error of a thousandth. */
  readonly bytesMax: number;
  /** How much of that is in use, rounded down to a multiple of 1/32. Peers learn at most 63/32. */
  readonly usedPart: number;
}

/** Address of a peer's plane. */
export interface PeerAddress extends NetworkAddress {
  readonly nodeId: number;
  /** Its URL for clients, if it is known. */
  readonly url?: string | undefined;
}

/** A message from a peer. */
export interface PeerMessage {
  /** The sender, as authenticated in the handshake. */
  readonly from: PeerInfo;
  readonly kind: PeerKind;
  /** Never changes. Short messages share memory, so copy what you keep for long. */
  readonly bytes: Uint8Array;
}

/** Options of {@linkcode PeerPlane.call}. */
export interface CallOptions {
  /** Whether parts above 64 KiB never change, so that they don't have to be copied. */
  readonly lasts?: boolean;
}

/** Why a call has no reply. */
export interface CallFailed {
  /** `not_sent`: the peer has received no part of the call. `unanswered`: this is unknown. */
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
  /** The store with which it is connected. */
  readonly storeId?: string | undefined;
  /** Set if connections break again and again, although it runs and can be reached. */
  readonly isUnstable?: true | undefined;
  /** What it says about itself; undefined without a connection. */
  readonly fitness?: Fitness | undefined;
  /** Why there is no connection, unless its machine says that nothing listens. */
  readonly unreachable?: UnreachableCause | undefined;
  /** How far its wall clock is ahead of this node's, in ms; undefined without a connection. */
  readonly wallOffsetMs: number | undefined;
  /** Its current problem. The text is the end of a sentence that begins with the node. */
  readonly problem:
    | { readonly kind: string; readonly problem: string; readonly isEarly?: true }
    | undefined;
  /** Address of a second process that uses a copy of its data. */
  readonly copyAt: string | undefined;
  /** Addresses of two processes that run with its id, but with different data. */
  readonly twinsAt?: readonly string[] | undefined;
}

/** Options of {@linkcode PeerPlane}. */
export interface PeerPlaneOptions {
  /** What this node sends in handshakes. */
  readonly self: PeerSelf;
  /**
   * The nodes of the cluster, which can include this one. Others are refused, unless this node knows
   * none: they may have joined after its data was copied.
   */
  readonly peers: readonly PeerAddress[];
  readonly io: { readonly network: Network; readonly clock: Clock; readonly random: Random };
  /** Both ends must prove that they know it. Without it, all who reach the port are trusted. */
  readonly secret?: Uint8Array;
  /** Also accepted from peers that connect, while the cluster changes its secret. */
  readonly otherSecret?: Uint8Array | undefined;
  /** Identifies this process with 16 hex digits. All shards of a node use the same id. */
  readonly processId: string;
  readonly log: LogLine;
  /** Handles a message. If this throws, the connection ends. */
  readonly onMessage: (message: PeerMessage) => void;
  /** Handles a call. Call `respond` once, now or later. Further calls have no effect. */
  readonly onCall: (message: PeerMessage, respond: (bytes: Uint8Array) => void) => void;
  /**
   * Kinds of calls that can overtake long ones of the same kind, like their replies.
   * @default none
   */
  readonly unordered?: readonly PeerKind[];
  /** Called when a peer connects, disconnects, or changes its store or formation. */
  readonly onPeer?: (nodeId: number) => void;
}
