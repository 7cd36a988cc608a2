import { type Clock, pause } from "../../io/mod.ts";
import { ColdError, type ColdStore } from "../../storage/cold/mod.ts";
import type { Direction } from "../cold/monitored_store.ts";
import type { NodeTransfers } from "./node_transfers.ts";

/** How often a probe looks at the node's real transfers. */
const LOOK_MS = 50;

/** What a probe asks of the store. */
export interface ProbedStore {
  put(key: string, size: number, parts: Uint8Array[], signal: AbortSignal): Promise<void>;
  get(key: string, start: number, length: number, signal: AbortSignal): Promise<unknown>;
}

/**
 * The store of the large probe, which must not take bandwidth from real transfers. While the node
 * has any in the same direction, a request isn't sent, or is aborted. Real transfers stand in for
 * it: it also succeeds once they have moved as many bytes.
 */
export class YieldingStore implements ProbedStore {
  readonly #store: Pick<ColdStore, "put" | "get">;
  readonly #real: NodeTransfers;
  readonly #clock: Clock;
  /** Whether the probe's object exists. */
  #isStored = false;

  constructor(store: Pick<ColdStore, "put" | "get">, real: NodeTransfers, clock: Clock) {
    this.#store = store;
    this.#real = real;
    this.#clock = clock;
  }

  put(key: string, size: number, parts: Uint8Array[], signal: AbortSignal): Promise<void> {
    return this.#move("put", size, signal, async (signal) => {
      await this.#store.put(key, size, parts, signal);
      this.#isStored = true;
    });
  }

  get(key: string, start: number, length: number, signal: AbortSignal): Promise<void> {
    return this.#move("get", length, signal, async (signal) => {
      // If real uploads have always stood in for the probe, it has nothing to download.
      if (!this.#isStored) return;
      await this.#store.get(key, start, length, signal).catch((reason) => {
        if (reason instanceof ColdError && reason.kind === "not_found") this.#isStored = false;
        throw reason;
      });
    });
  }

  async #move(
    direction: Direction,
    bytes: number,
    signal: AbortSignal,
    send: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const movedBytes = this.#real.measure(direction);
    let own: { readonly aborting: AbortController; readonly result: Promise<true> } | undefined;
    try {
      while (movedBytes() < bytes) {
        signal.throwIfAborted();
        if (this.#real.isBusy(direction)) {
          own?.aborting.abort();
          own = undefined;
        } else if (own === undefined) {
          const aborting = new AbortController();
          own = { aborting, result: send(aborting.signal).then(() => true) };
        }
        if (
          await Promise.race([own?.result, pause(this.#clock, LOOK_MS, signal)].filter(Boolean))
        ) {
          return;
        }
      }
    } finally {
      own?.aborting.abort();
    }
  }
}
