import type { FoldFailure, StreamKey } from "../../stream/mod.ts";

/** How long states stay in memory without being used. */
const UNUSED_MS = 60_000;
/** Memory that each takes besides its bytes. */
const ENTRY_BYTES = 512;

/** The state of a stream up to a position. */
export interface KnownState {
  /** A state with another origin is not a continuation of this one. */
  readonly origin: string;
  /** The state contains all messages before this position. */
  readonly position: number;
  readonly state: Uint8Array;
  /** Why the next message can't be folded. The log may have a later failure, from a larger node. */
  readonly failure?: FoldFailure | undefined;
  /**
   * Set while the stored state of a document is from an older release (see `yjs_history.ts`). This one
   * is `restored` if it was made anew, and `lacking` if that has to be tried again later.
   */
  readonly history?: "restored" | "lacking" | undefined;
}

/** States in memory, so that only new messages have to be folded. */
export class KnownStates {
  /** The one that was used last is the last one. */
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

  /** Adds a state that has just been used, and forgets others if there are too many. */
  set(key: StreamKey, known: KnownState, nowMs: number): void {
    this.#delete(key);
    this.#states.set(key, { ...known, usedMs: nowMs });
    this.#bytes += known.state.length;
    if (this.#isFull) this.#makeRoom(key);
  }

  get #isFull(): boolean {
    return this.#bytes + this.#states.size * ENTRY_BYTES > this.#bytesMax;
  }

  /** Forgets many small states at once: after each deletion, a Map needs longer to find its first entry. */
  #makeRoom(newest: StreamKey): void {
    let more = Math.floor(this.#states.size / 8);
    for (const oldest of this.#states.keys()) {
      if (oldest === newest || (!this.#isFull && more-- <= 0)) return;
      this.#delete(oldest);
    }
  }

  /** Forgets states that nobody has used for a while. */
  tidy(nowMs: number): void {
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
