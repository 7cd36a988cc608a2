import {
  BackgroundTask,
  type Clock,
  logFailure,
  type LogLine,
  pause,
  type Timer,
} from "../../io/mod.ts";
import { FITNESS, type Fitness } from "../../peer/mod.ts";
import { ColdError, type ColdStore, unlessAborted, within } from "../../storage/cold/mod.ts";
import type { Peers } from "../rpc/peers.ts";
import type { NodeFitness } from "./node_fitness.ts";

/** Content of the probe's object. It fills whole packets, as real uploads do. */
const CONTENT = new Uint8Array(16 << 10);
/** A probe fails if no attempt succeeds within this time. */
export const PROBE_MS = 3_000;
const RETRY_MS = 250;
/** Pause after a probe, and between two checks whether one is needed. */
const PAUSE_MS = 1_000;
const IDLE_MS = 250;
/** How often a single node checks whether it has got peers. */
const ALONE_MS = 5_000;
/**
 * For how long a success counts. This is less than {@linkcode PROBE_MS}, so that a success from before
 * an outage has expired by the time that another node's probe has failed.
 */
const SUCCESS_MS = 2_500;

/** Options of {@linkcode StoreProbe}. */
export interface StoreProbeOptions {
  readonly store: ColdStore;
  /** This node's own key in the store. */
  readonly key: string;
  /** Returns whether the store works, but has so many requests that a probe would be queued. */
  readonly isBusy: () => boolean;
  readonly fitness: NodeFitness;
  readonly peers: Pick<Peers, "nodes" | "peer">;
  readonly clock: Clock;
  readonly log: LogLine;
}

/**
 * Finds out whether the cold store fails on this node alone, by writing and reading a small object.
 *
 * A node probes while its own requests fail or hang, and while the probes of another node fail. It only
 * counts as impaired if a probe of its own fails between two successes of another node. So no node is
 * impaired by an outage of the store, not even at its beginning or end.
 */
export class StoreProbe {
  readonly #options: StoreProbeOptions;
  readonly #task: BackgroundTask;
  #expiry: Timer | undefined;

  constructor(options: StoreProbeOptions) {
    this.#options = options;
    this.#task = new BackgroundTask({
      step: (signal) => this.#isNeeded ? this.#step(signal) : this.#clearFailure(),
      onError: logFailure(options.log, "cannot probe cold storage", "error"),
      repeat: { clock: options.clock, everyMs: IDLE_MS },
    }).start();
  }

  stop(): void {
    void this.#task.stop();
    this.#expiry?.cancel();
  }

  get #isNeeded(): boolean {
    const { fitness, peers } = this.#options;
    if (!peers.nodes?.length) return false;
    return fitness.has(FITNESS.storeIsSuspect | FITNESS.storeFails) ||
      this.#peersWith(FITNESS.storeFails).length > 0;
  }

  /**
   * Clears the flags that report a failing store. Probes stop when the last peer is removed, so
   * the flags would otherwise stay set for ever.
   */
  #clearFailure(): number {
    const { fitness, peers } = this.#options;
    fitness.set(FITNESS.storeFails | FITNESS.coldStore, false);
    return peers.nodes?.length ? IDLE_MS : ALONE_MS;
  }

  async #step(signal: AbortSignal): Promise<number> {
    const { fitness, isBusy, clock } = this.#options;
    const witnesses = this.#peersWith(FITNESS.storeWorks);
    const works = await this.#probe(signal);
    signal.throwIfAborted();
    if (works) {
      this.#expiry?.cancel();
      this.#expiry = clock.setTimer(SUCCESS_MS, () => fitness.set(FITNESS.storeWorks, false));
      fitness.set(FITNESS.storeWorks, true);
      fitness.set(FITNESS.storeFails | FITNESS.coldStore, false);
    } else if (!isBusy()) {
      const isFirst = !fitness.has(FITNESS.storeFails);
      fitness.set(FITNESS.storeFails, true);
      if (this.#peersWith(FITNESS.storeWorks).some((id) => witnesses.includes(id))) {
        // mark: a node finds that the cold store fails on it alone
        fitness.set(FITNESS.coldStore, true);
      } else if (!this.#mayWorkElsewhere) fitness.set(FITNESS.coldStore, false);
      // Pause only after the first failure, which gives the other nodes time to probe the store as
      // well. After further failures, probe again at once.
      if (!isFirst) return 0;
    }
    return PAUSE_MS;
  }

  async #probe(stopping: AbortSignal): Promise<boolean> {
    const { store, key, clock } = this.#options;
    try {
      await within(store, clock, PROBE_MS, async (late) => {
        const signal = AbortSignal.any([late, stopping]);
        const attempt = async () => {
          await store.put(key, CONTENT.length, [CONTENT], signal);
          await store.get(key, 0, CONTENT.length, signal);
        };
        for (;; await pause(clock, RETRY_MS, signal)) {
          signal.throwIfAborted();
          try {
            // Race against the signal, because a hung disk ignores it.
            return await unlessAborted(attempt(), signal);
          } catch (reason) {
            if (!(reason instanceof ColdError)) throw reason;
          }
        }
      });
      return true;
    } catch (reason) {
      if (reason instanceof ColdError) return false;
      throw reason;
    }
  }

  get #mayWorkElsewhere(): boolean {
    const { peers } = this.#options, failing = this.#peersWith(FITNESS.storeFails);
    return peers.nodes?.some((id) => peers.peer(id) && !failing.includes(id)) ?? false;
  }

  #peersWith(flag: Fitness): number[] {
    const { peers } = this.#options;
    return peers.nodes?.filter((id) => (peers.peer(id)?.fitness ?? 0) & flag) ?? [];
  }
}
