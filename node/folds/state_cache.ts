import type { FoldFailure, StreamKey } from "../../stream/mod.ts";

/** How long states stay in memory without being used. */
const UNUSED_MS = 60_000;
/** Memory overhead of a cache entry, besides the state's bytes. */
const ENTRY_BYTES = 512;

/** The state of a stream up to a position. */
export interface KnownState {
  /** Identifies where the fold started. The state is stale once the stream's origin differs. */
  readonly origin: string;
  /** The state contains all messages before this position. */
  readonly position: number;
  readonly state: Uint8Array;
  /** Whether the fold is known to have used a message of the stream, and not skipped all. */
  readonly isUsed?: boolean | undefined;
  /**
   * Why the next message can't be folded. The log may have a failure at a later position, from a
   * node with more memory.
   */
  readonly failure?: FoldFailure | undefined;
  /**
   * Set while a document's stored state is from an older release (see `yjs_history.ts`):
   * `restored` if this state was rebuilt, and `lacking` if the rebuild must be retried later.
   */
  readonly history?: "restored" | "lacking" | undefined;
}

/** An LRU cache of fold states, so that only new messages have to be folded. */
export class StateCache {
  /** Ordered from least to most recently used. */
  readonly #states = new Map<StreamKey, KnownState & { readonly usedMs: number }>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Bytes of all states. */
  get bytes(): number {
    return this.#bytes;
  }

  get(key: StreamKey): KnownState | undefined {
    return this.#states.get(key);
  }

  /** Adds a state as the most recently used, and evicts others if the cache is full. */
  set(key: StreamKey, known: KnownState, nowMs: number): void {
    this.#delete(key);
    this.#states.set(key, { ...known, usedMs: nowMs });
    this.#bytes += known.state.length;
    if (this.#isFull) this.#makeRoom(key);
  }

  get #isFull(): boolean {
    return this.#bytes + this.#states.size * ENTRY_BYTES > this.#bytesMax;
  }

  /** Evicts in batches, because each deletion makes a Map slower at finding its first entry. */
  #makeRoom(newest: StreamKey): void {
    let more = Math.floor(this.#states.size / 8);
    for (const oldest of this.#states.keys()) {
      if (oldest === newest || (!this.#isFull && more-- <= 0)) return;
      this.#delete(oldest);
    }
  }

  /** Evicts states that haven't been used for `UNUSED_MS`. */
  evictIdle(nowMs: number): void {
    for (const [key, { usedMs }] of this.#states) {
      if (nowMs - usedMs < UNUSED_MS) return;
      this.#delete(key);
    }
  }

  #delete(key: StreamKey): void {
    this.#bytes -= this.#states.get(key)?.state.length ?? 0;
    this.#states.delete(key);
  }
}
