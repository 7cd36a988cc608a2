import { BackgroundTask, logFailure } from "../../io/mod.ts";
import { ColdError, probePrefix, unlessAborted, within } from "../../storage/cold/mod.ts";
import type { ColdJob } from "./jobs.ts";
import { SILENCE_MS } from "./outage.ts";
import type { ColdParts } from "./tier.ts";
import type { Operation } from "./watched_store.ts";

/** The pause after a failure, and between probes. */
const PAUSE_MS = 5_000;

type ProbeParts = Pick<ColdParts, "tier" | "clock" | "log">;

/**
 * Repeats each operation that has failed until it succeeds. Otherwise, an idle node would learn
 * neither that an outage lasts nor that it is over. A store that works gets no probes.
 */
export class OutageProbe implements ColdJob {
  readonly #parts: ProbeParts;
  /** Ticks start the probes, so that they don't wake a shard that sleeps. */
  readonly #task: BackgroundTask;
  #dueMs: number | undefined;

  constructor(parts: ProbeParts) {
    this.#parts = parts;
    this.#task = new BackgroundTask({
      step: async (signal) => {
        const probes = parts.tier.outage.failing.map((operation) => this.#probe(operation, signal));
        await unlessAborted(Promise.all(probes), signal);
      },
      onError: logFailure(parts.log, "cannot probe cold storage", "error"),
    });
  }

  poll(): void {}

  tick(nowMs: number): void {
    const { outage } = this.#parts.tier;
    outage.check(nowMs);
    // Requests to a hung disk can't be aborted, so they must not overlap.
    if (this.#task.isRunning || outage.failing.length === 0) this.#dueMs = undefined;
    else if (nowMs >= (this.#dueMs ??= nowMs + PAUSE_MS)) {
      this.#dueMs = undefined;
      this.#task.hurry();
    }
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #probe(operation: Operation, stopping: AbortSignal): Promise<void> {
    const { tier: { probed }, clock } = this.#parts;
    const ask = (late: AbortSignal) => this.#ask(operation, AbortSignal.any([late, stopping]));
    try {
      await within(probed, clock, SILENCE_MS, ask);
    } catch (reason) {
      // The store has reported it to `StoreOutage`.
      if (!(reason instanceof ColdError)) throw reason;
    }
  }

  /** Only `put` needs an object. To the others, "not found" is as good as any response. */
  #ask(operation: Operation, signal: AbortSignal): Promise<unknown> {
    const { probed: store, setup: { formation } } = this.#parts.tier;
    const prefix = probePrefix(formation), missing = `${prefix}missing.bin`;
    switch (operation) {
      case "put":
        return store.put(`${prefix}outage.bin`, 1, [new Uint8Array(1)], signal);
      case "get":
        return store.get(missing, 0, 1, signal);
      case "list":
        return Array.fromAsync(store.list(prefix, signal));
      default:
        return store[operation](missing, signal);
    }
  }
}
