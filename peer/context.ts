import type { Clock, LogLine, Network, Random } from "../io/mod.ts";
import type { Fitness } from "./fitness.ts";
import type {
  PeerAddress,
  PeerInfo,
  PeerKind,
  PeerMemory,
  PeerPlaneOptions,
  PeerSelf,
  PeerTraffic,
  ShardPlace,
} from "./types.ts";

/** State and callbacks shared by all parts of a `PeerPlane`: a shard's links to other nodes. */
export interface PlaneContext {
  /**
   * The identity and settings that this node sends in handshakes. Replaced when the cluster
   * forms, or when it moves on to a newer version of the replicated commands.
   */
  self: PeerSelf;
  /** Whether this node is being drained. Peers learn it with the next ping. */
  draining: boolean;
  fitness: Fitness;
  /** This node's memory usage, for pings. Undefined until the node has opened its data. */
  memory?: PeerMemory;
  readonly peers: ReadonlyMap<number, PeerAddress>;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly secret: Uint8Array | undefined;
  readonly otherSecret: Uint8Array | undefined;
  /** Id of this process, which peers learn in the handshake; see `makeChallenge()`. */
  readonly processId: string;
  readonly shard: ShardPlace;
  readonly log: LogLine;
  readonly problems: Problems;
  /** Returns the traffic counters for a node. They persist across reconnects. */
  readonly trafficWith: (nodeId: number) => PeerTraffic;
  readonly onMessage: PeerPlaneOptions["onMessage"];
  readonly onCall: PeerPlaneOptions["onCall"];
  readonly onStranger?: PeerPlaneOptions["onStranger"];
  /**
   * Returns the id of the flow, a sequence of messages that stay in order, to which calls of this
   * kind and their replies belong. Undefined if their order doesn't matter.
   */
  readonly flowOf: (kind: PeerKind) => number | undefined;
  /** Ids of the nodes to which this one has a link that works. */
  readonly reached: () => number[];
  /** Called after each successful handshake, on connections in both directions. */
  readonly onSeen: (info: PeerInfo) => void;
  /** Called with the command version that the groups of a peer use. */
  readonly onVersionUsed: (version: number) => void;
}

/**
 * A problem expires if it isn't reported for this long. A lasting problem is reported repeatedly,
 * because the node tries to connect every second.
 */
const CURRENT_MS = 10_000;

/**
 * Kinds of problems that are expected while a node joins, because its peers don't know it yet. They
 * are only logged, and shown to operators, if they last longer than `JOINING_MS_MAX`.
 */
const JOINING_KINDS = ["refused", "stranger"];
const JOINING_MS_MAX = 15_000;

/** A current problem of a node. */
export interface PeerProblem {
  readonly kind: string;
  /** The problem, as a sentence without its subject, such as "did not complete the handshake". */
  readonly problem: string;
  /** Set while the problem is so new that it may only be a normal effect of a node joining. */
  readonly isEarly?: true;
}

/** Logs problems of other nodes. Each kind is only logged once until the node works again. */
export class Problems {
  readonly #log: LogLine;
  readonly #nowMs: () => number;
  /** Per node and problem kind: when it began and was last reported, and whether it was logged. */
  readonly #reported = new Map<
    string,
    Map<string, { sinceMs: number; atMs: number; isLogged: boolean }>
  >();
  readonly #last = new Map<string, PeerProblem & { readonly atMs: number }>();

  constructor(log: LogLine, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** The current problem of `who`; undefined if there is none. */
  current(who: string): PeerProblem | undefined {
    const last = this.#last.get(who);
    return last !== undefined && this.#nowMs() - last.atMs < CURRENT_MS ? last : undefined;
  }

  /**
   * Reports a problem of `who`.
   *
   * @param kind one of a small fixed set. It must not contain data from unknown clients, because
   * that would let them exhaust memory
   * @param problem the part of `line` that describes the problem
   */
  report(who: string, kind: string, line: string, problem: string = line): void {
    const nowMs = this.#nowMs();
    let kinds = this.#reported.get(who);
    if (kinds === undefined) {
      kinds = new Map();
      this.#reported.set(who, kinds);
    }
    let told = kinds.get(kind);
    if (told === undefined) {
      told = { sinceMs: nowMs, atMs: nowMs, isLogged: false };
      kinds.set(kind, told);
    }
    if (nowMs - told.atMs >= CURRENT_MS) told.sinceMs = nowMs;
    told.atMs = nowMs;
    const waitMs = JOINING_KINDS.includes(kind) ? JOINING_MS_MAX : 0;
    const isEarly = nowMs - told.sinceMs < waitMs;
    this.#last.set(who, { kind, problem, atMs: nowMs, ...isEarly && { isEarly } });
    if (told.isLogged || isEarly) return;
    told.isLogged = true;
    this.#log(line, "warn");
  }

  /** Clears all problems of `who`. */
  clear(who: string): void {
    this.#reported.delete(who);
    this.#last.delete(who);
  }
}
