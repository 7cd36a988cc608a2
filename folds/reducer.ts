import type { FoldFailure, FoldFailureReason } from "./types.ts";

/** Folds messages into a state, which it keeps in its own internal representation. */
export interface Reducer {
  /**
   * Folds a message. Returns false if it skips the message. If it throws, its state is lost.
   *
   * @throws FoldError if the message can't be folded
   * @throws UnreadableMessage if the message has to be skipped
   */
  fold(message: Uint8Array): boolean;
  /** Serializes the state. The reducer stays usable. Throws the same errors as `fold()`. */
  state(): Uint8Array;
  /** Whether caching the reducer pays off. A cached one gives the same results as a new one. */
  readonly isReusable: boolean;
  /** Estimates the reducer's memory just after `state()`. Missing if the reducer can't tell. */
  heapBytes?(): number;
}

/** An error that stops a fold. */
export class FoldError extends Error {
  readonly reason: FoldFailureReason;
  override readonly name = "FoldError";

  constructor(reason: FoldFailureReason, detail: string) {
    super(detail);
    this.reason = reason;
  }

  get failure(): FoldFailure {
    return { reason: this.reason, detail: this.message };
  }
}

/** Thrown if a message must be skipped, but may already have changed the reducer's state. */
export class UnreadableMessage extends Error {
  override readonly name = "UnreadableMessage";
}
