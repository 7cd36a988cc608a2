import type { Clock } from "../io/mod.ts";
import { CALL_MS_MAX, CALLS_PENDING_MAX } from "./bounds.ts";
import { CallTable } from "./call_table.ts";
import type { SendProgress } from "./long_message.ts";
import type { CallFailed } from "./types.ts";

/** The result of a call of which the peer has received no part. */
export const NOT_SENT: CallFailed = { failed: "not_sent" };
/** The result of a call that the peer may or may not have handled. */
export const NO_REPLY: CallFailed = { failed: "unanswered" };

interface PendingCall {
  readonly resolve: (reply: Uint8Array | CallFailed) => void;
  /** Whether some or all of the call was written to the connection, and may have arrived. */
  readonly handed: SendProgress;
  readonly deadlineMs: number;
  /** When the reply timeout began. Reset while the call or its reply is being transferred. */
  sinceMs: number;
}

/** Calls on a connection that have no reply yet, and their timeouts. */
export class Calls {
  readonly #clock: Clock;
  readonly #table = new CallTable<PendingCall>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of calls without a reply. */
  get size(): number {
    return this.#table.size;
  }

  /**
   * Starts a call. `queue` must enqueue the call for sending under the given call number,
   * and return undefined if it can't.
   */
  begin(
    queue: (call: number) => SendProgress | undefined,
    deadlineMs: number = Infinity,
  ): Promise<Uint8Array | CallFailed> {
    const handed = this.size < CALLS_PENDING_MAX ? queue(this.#table.next) : undefined;
    if (handed === undefined) return Promise.resolve(NOT_SENT);
    return new Promise((resolve) => {
      this.#table.add({ resolve, handed, deadlineMs, sinceMs: this.#clock.monotonicMs() });
    });
  }

  /** Restarts the call's timeout, because a part of its reply has arrived. */
  touch(call: number): void {
    const pending = this.#table.get(call);
    if (pending !== undefined) pending.sinceMs = this.#clock.monotonicMs();
  }

  /** Handles a reply. Ignores it if the call has timed out. */
  resolve(call: number, bytes: Uint8Array): void {
    this.#table.take(call)?.resolve(bytes);
  }

  /**
   * Fails the calls that are past their deadline, or whose reply has timed out. That timeout starts
   * once a call is fully sent.
   */
  expire(): void {
    const nowMs = this.#clock.monotonicMs();
    const late = this.#table.takeAll((pending) => {
      if (!pending.handed.all) pending.sinceMs = nowMs;
      return nowMs >= Math.min(pending.deadlineMs, pending.sinceMs + CALL_MS_MAX);
    });
    for (const { resolve } of late) resolve(NO_REPLY);
  }

  /** Fails all pending calls, because the connection is lost. */
  fail(): void {
    for (const { resolve, handed } of this.#table.takeAll()) {
      resolve(handed.any ? NO_REPLY : NOT_SENT);
    }
  }
}
