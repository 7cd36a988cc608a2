/**
 * Errors with which a handler decides what happens to its event. Workers recognize them by their
 * names, because a program can contain several copies of the client.
 *
 * @module
 */

/** Options of {@linkcode RetryLater}. */
export interface RetryLaterOptions {
  /** Whether this counts as a failed attempt, of which an event has `maxAttempts`. @default true */
  readonly counts?: boolean | undefined;
  /** The error behind it. Operators see its text. */
  readonly cause?: unknown;
}

/**
 * Thrown by a handler to get its events again after a pause. The worker is free meanwhile, and later
 * events of the same stream wait.
 *
 * ```ts
 * if (response.status === 429) throw new RetryLater(60_000, { counts: false });
 * ```
 */
export class RetryLater extends Error {
  /** The length of the pause. */
  declare readonly afterMs: number;
  /** Whether this counts as a failed attempt. */
  declare readonly counts: boolean;

  /**
   * Creates the error for a handler to throw.
   *
   * @param afterMs at most a day. `NaN`, as from a missing header, means a second.
   */
  constructor(afterMs: number, options?: RetryLaterOptions) {
    super(`after ${afterMs} ms`, options);
    Object.assign(this, { name: "RetryLater", afterMs, counts: options?.counts ?? true });
  }
}

/**
 * Thrown by a handler if another attempt can't help. The event goes to the dead-letter stream at once,
 * or is skipped if the subscription has none.
 */
export class GiveUp extends Error {
  /** Always `GiveUp`. */
  override readonly name = "GiveUp";
}
