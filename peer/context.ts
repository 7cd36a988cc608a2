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
} from "./types.ts";

/** What all parts of a plane share. */
export interface PlaneContext {
  /** Changes when the cluster forms, and when its groups use a newer command version. */
  self: PeerSelf;
  /** Whether this node is being drained. Peers learn it with the next ping. */
  draining: boolean;
  fitness: Fitness;
  /** Undefined until the node has opened its data. */
  memory?: PeerMemory;
  readonly peers: ReadonlyMap<number, PeerAddress>;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly secret: Uint8Array | undefined;
  readonly otherSecret: Uint8Array | undefined;
  /** Identifies this process, see `makeChallenge()`. */
  readonly processId: string;
  readonly log: LogLine;
  readonly problems: Problems;
  /** Returns the counters of a node, which outlast its connections. */
  readonly trafficWith: (nodeId: number) => PeerTraffic;
  readonly onMessage: PeerPlaneOptions["onMessage"];
  readonly onCall: PeerPlaneOptions["onCall"];
  /** The `flow` of calls of a kind, and of their replies. */
  readonly flowOf: (kind: PeerKind) => number | undefined;
  /** Ids of the nodes to which this one has a link that works. */
  readonly reached: () => number[];
  /** Called after each successful handshake, on connections in both directions. */
  readonly onSeen: (info: PeerInfo) => void;
  /** Called with the command version that the groups of a peer use. */
  readonly onVersionUsed: (version: number) => void;
}

/**
 * A problem is reported again while it lasts, because the node tries to connect every second. It is
 * over when there was no report for this time.
 */
const CURRENT_MS = 10_000;

/**
 * A node that joins connects to others that haven't heard of it yet. These kinds of problems are only
 * logged, and shown to operators, if they last longer than that.
 */
const JOINING_KINDS = ["refused", "stranger"];
const JOINING_MS_MAX = 15_000;
/** Kinds of problems that explain why the same node refuses this one. */
const REASONS = ["proof", "certificate"];

/** A current problem of a node. */
export interface PeerProblem {
  readonly kind: string;
  /** The end of a sentence that begins with the node. */
  readonly problem: string;
  /** Set while it may only mean that a node is joining. */
  readonly isEarly?: true;
}

/** Logs problems of other nodes. Each kind is only logged once until the node works again. */
export class Problems {
  readonly #log: LogLine;
  readonly #nowMs: () => number;
  /** By node and kind: when it began, when it was last reported, and whether it was logged. */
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
   * @param kind must be one of a few. It must not contain data of unknown clients, which could fill
   * the memory
   * @param problem the part of `line` that describes the problem
   */
  about(who: string, kind: string, line: string, problem: string = line): void {
    const nowMs = this.#nowMs();
    let kinds = this.#reported.get(who);
    if (kinds === undefined) this.#reported.set(who, kinds = new Map());
    let told = kinds.get(kind);
    if (told === undefined) {
      kinds.set(kind, told = { sinceMs: nowMs, atMs: nowMs, isLogged: false });
    }
    if (nowMs - told.atMs >= CURRENT_MS) told.sinceMs = nowMs;
    told.atMs = nowMs;
    const waitMs = JOINING_KINDS.includes(kind) ? JOINING_MS_MAX : 0;
    const isEarly = nowMs - told.sinceMs < waitMs;
    // Older releases don't say why they refuse, but their own attempts to connect show it.
    const isKnown = kind === "refused" && REASONS.includes(this.current(who)?.kind ?? "");
    if (!isKnown) this.#last.set(who, { kind, problem, atMs: nowMs, ...isEarly && { isEarly } });
    if (told.isLogged || isEarly) return;
    told.isLogged = true;
    this.#log(line, "warn");
  }

  /** `who` has no problem any more. */
  settle(who: string): void {
    this.#reported.delete(who);
    this.#last.delete(who);
  }
}
