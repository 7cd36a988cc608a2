/**
 * Finds out whether the cold store fails on this node alone. A node is only impaired if all of this
 * holds:
 *
 * - Its real requests don't get through.
 * - Neither does any attempt of a probe. Those of the small probe overlap (hedged requests), so a
 *   store that is only slow now and then passes, and so does one whose outage has just ended.
 * - Meanwhile, the same probe is fast on another node, the witness.
 *
 * @module
 */

import { BackgroundTask, type Clock, logFailure, type LogLine, type Timer } from "../../io/mod.ts";
import { FITNESS, type Fitness } from "../../peer/mod.ts";
import { ColdError, unlessAborted } from "../../storage/cold/mod.ts";
import type { Direction } from "../cold/monitored_store.ts";
import type { Peers } from "../rpc/peers.ts";
import type { NodeFitness } from "./node_fitness.ts";
import type { ProbeKind } from "./probe_kinds.ts";
import type { ProbedStore } from "./yielding_store.ts";

/** How often a single node checks whether it has got peers. */
const ALONE_MS = 5_000;
/** An impaired node has recovered after this many good probes in a row, with this pause. */
const RECOVERY = { probes: 3, pauseMs: 500 };
/**
 * Fractions of a probe's timeout. The gaps between them keep a store that is equally slow for all
 * from producing both a witness and a failure, and a borderline node from flapping.
 */
const FRACTIONS = {
  /** A faster probe makes this node a witness. */
  witness: 1 / 4,
  /** A faster probe counts towards recovery. */
  good: 1 / 2,
  /** When the other nodes are asked to probe. */
  askPeers: 1 / 3,
  /** When a witness has to have succeeded. It is checked again at the timeout. */
  checkPeers: 3 / 4,
};

/** Options of {@linkcode StoreProbe}. */
export interface StoreProbeOptions {
  readonly kind: ProbeKind;
  readonly store: ProbedStore;
  readonly fitness: Pick<NodeFitness, "flags" | "set">;
  readonly peers: Pick<Peers, "nodes" | "peer">;
  readonly clock: Clock;
  readonly log: LogLine;
}

/** Writes and reads an object while the store is in doubt; see the module comment. */
export class StoreProbe {
  readonly #options: StoreProbeOptions;
  readonly #task: BackgroundTask;
  #expiry: Timer | undefined;
  /** How many good probes this node still needs to recover; 0 unless it is impaired. */
  #probesToRecover = 0;

  constructor(options: StoreProbeOptions) {
    this.#options = options;
    this.#task = new BackgroundTask({
      step: (signal) => this.#isNeeded ? this.#probe(signal) : this.#rest(),
      onError: logFailure(options.log, "cannot probe cold storage", "error"),
      repeat: { clock: options.clock, everyMs: options.kind.idleMs },
    }).start();
  }

  /** Whether the store fails on this node, although it works on another one. */
  get isImpaired(): boolean {
    return this.#probesToRecover > 0;
  }

  stop(): void {
    void this.#task.stop();
    this.#expiry?.cancel();
  }

  get #isNeeded(): boolean {
    const { kind, fitness, peers } = this.#options;
    if (!peers.nodes?.length) return false;
    return this.isImpaired ||
      kind.isNeeded(fitness.flags, peers.nodes.map((id) => peers.peer(id)?.fitness ?? 0));
  }

  /** Forgets any failure, since no probe would clear it. Returns the time until the next check. */
  #rest(): number {
    const { kind, fitness, peers } = this.#options;
    this.#probesToRecover = 0;
    fitness.set(kind.fails, false);
    return peers.nodes?.length ? kind.idleMs : ALONE_MS;
  }

  /** Returns the time until the next probe. */
  async #probe(signal: AbortSignal): Promise<number> {
    const { kind, fitness, clock } = this.#options;
    let slowestMs = 0;
    for (const direction of ["put", "get"] as const) {
      const beganMs = clock.monotonicMs();
      if (!await this.#test(direction, signal)) return kind.idleMs;
      slowestMs = Math.max(slowestMs, clock.monotonicMs() - beganMs);
    }
    if (this.isImpaired) {
      const isGood = slowestMs <= FRACTIONS.good * kind.timeoutMs;
      this.#probesToRecover = isGood ? this.#probesToRecover - 1 : RECOVERY.probes;
      if (this.isImpaired) return isGood ? RECOVERY.pauseMs : kind.pauseMs;
    }
    fitness.set(kind.fails, false);
    fitness.set(kind.works, slowestMs <= FRACTIONS.witness * kind.timeoutMs);
    this.#expiry?.cancel();
    this.#expiry = clock.setTimer(kind.successMs, () => fitness.set(kind.works, false));
    return kind.pauseMs;
  }

  /** Returns whether a request gets through. If not, decides whether this node is at fault. */
  async #test(direction: Direction, signal: AbortSignal): Promise<boolean> {
    const { kind, fitness, clock } = this.#options, beganMs = clock.monotonicMs();
    const fails = () => this.isImpaired || kind.isConfirmed(direction, beganMs, fitness.flags);
    let witnesses: number[] = [];
    const timers = [
      clock.setTimer(FRACTIONS.askPeers * kind.timeoutMs, () => fitness.set(kind.fails, fails())),
      clock.setTimer(FRACTIONS.checkPeers * kind.timeoutMs, () => witnesses = this.#witnesses),
    ];
    try {
      if (await this.#hedge(direction, signal)) return true;
    } finally {
      for (const timer of timers) timer.cancel();
    }
    fitness.set(kind.fails, fails());
    const hasWitness = this.#witnesses.some((id) => witnesses.includes(id));
    if (this.isImpaired ? this.#mayWorkElsewhere : hasWitness && fails()) {
      // mark: a node finds that the cold store fails on it alone
      this.#probesToRecover = RECOVERY.probes;
    } else this.#probesToRecover = 0;
    return false;
  }

  /** Starts attempts at even intervals. Returns whether one succeeds before the timeout. */
  async #hedge(direction: Direction, stopping: AbortSignal): Promise<boolean> {
    const { kind: { key, bytes, attempts, timeoutMs }, store, clock } = this.#options;
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const started: AbortController[] = [];
    let timer: Timer | undefined;
    const attempt = () => {
      if (started.length === attempts) return resolve(false);
      timer = clock.setTimer(timeoutMs / attempts, attempt);
      const aborting = new AbortController();
      started.push(aborting);
      const request = direction === "put"
        ? store.put(key, bytes, [new Uint8Array(bytes)], aborting.signal)
        : store.get(key, 0, bytes, aborting.signal);
      request.then(() => resolve(true), (reason) => {
        if (!(reason instanceof ColdError)) reject(reason);
      });
    };
    try {
      stopping.throwIfAborted();
      attempt();
      return await unlessAborted(promise, stopping);
    } finally {
      timer?.cancel();
      for (const aborting of started) aborting.abort();
    }
  }

  get #witnesses(): number[] {
    const { works, fails } = this.#options.kind;
    return this.#peersWhere((flags) => (flags & (works | fails)) === works);
  }

  get #mayWorkElsewhere(): boolean {
    const failing = this.#options.kind.fails | FITNESS.storeFails;
    return this.#peersWhere((flags) => (flags & failing) === 0).length > 0;
  }

  /** The connected nodes whose flags pass a test. */
  #peersWhere(test: (flags: Fitness) => boolean): number[] {
    const { peers } = this.#options;
    return peers.nodes?.filter((id) => {
      const peer = peers.peer(id);
      return peer !== undefined && test(peer.fitness);
    }) ?? [];
  }
}
