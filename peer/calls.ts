import type { Clock } from "../io/mod.ts";
import { CALL_MS_MAX, CALLS_PENDING_MAX } from "./bounds.ts";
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
  /** When the reply timeout began. Reset while the call or its reply is being transferred. */
  sinceMs: number;
}

/**
 * Finished calls at the start of `#window` are removed once there are more than this, and they make
 * up more than half of it.
 */
const RESOLVED_MAX = 256;

/**
 * Calls on a connection that have no reply yet.
 *
 * Keeps them in an array, beginning with the oldest one. In a `Map` with thousands of short-lived
 * entries, V8 would leave old tables behind that keep calls in memory until a full garbage
 * collection.
 */
export class Calls {
  readonly #clock: Clock;
  /** The calls in order of their numbers, starting at `#head`. Finished calls are undefined. */
  readonly #window: (PendingCall | undefined)[] = [];
  #head = 0;
  /** Number of the call at `#head`, modulo 2^32. */
  #first = 0;
  #size = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Number of calls without a reply. */
  get size(): number {
    return this.#size;
  }

  /**
   * Starts a call. `queue` must enqueue the call for sending under the given call number,
   * and return undefined if it can't.
   */
  begin(queue: (call: number) => SendProgress | undefined): Promise<Uint8Array | CallFailed> {
    if (this.#size >= CALLS_PENDING_MAX) return Promise.resolve(NOT_SENT);
    const handed = queue((this.#first + this.#window.length - this.#head) >>> 0);
    if (handed === undefined) return Promise.resolve(NOT_SENT);
    this.#size++;
    return new Promise((resolve) => {
      this.#window.push({ resolve, handed, sinceMs: this.#clock.monotonicMs() });
    });
  }

  /** Restarts the call's timeout, because a part of its reply has arrived. */
  touch(call: number): void {
    const pending = this.#window[this.#head + ((call - this.#first) >>> 0)];
    if (pending !== undefined) pending.sinceMs = this.#clock.monotonicMs();
  }

  /** Handles a reply. Ignores it if the call has timed out. */
  resolve(call: number, bytes: Uint8Array): void {
    const at = this.#head + ((call - this.#first) >>> 0);
    const pending = this.#window[at];
    if (pending === undefined) return;
    this.#window[at] = undefined;
    this.#size--;
    if (at === this.#head) this.#advance();
    pending.resolve(bytes);
  }

  /** Fails the calls whose reply has timed out. The timeout starts once a call is fully sent. */
  expire(): void {
    const nowMs = this.#clock.monotonicMs();
    const late: PendingCall[] = [];
    for (let at = this.#head; at < this.#window.length; at++) {
      const pending = this.#window[at];
      if (pending === undefined) continue;
      if (!pending.handed.all) pending.sinceMs = nowMs;
      if (nowMs - pending.sinceMs < CALL_MS_MAX) continue;
      this.#window[at] = undefined;
      this.#size--;
      late.push(pending);
    }
    if (late.length > 0) this.#advance();
    for (const { resolve } of late) resolve(NO_REPLY);
  }

  /** Fails all pending calls, because the connection is lost. */
  fail(): void {
    const pending = this.#window.filter((call) => call !== undefined);
    this.#window.length = this.#head = this.#size = 0;
    for (const { resolve, handed } of pending) resolve(handed.any ? NO_REPLY : NOT_SENT);
  }

  /** Advances `#head` to the oldest call without a reply. */
  #advance(): void {
    const window = this.#window;
    const before = this.#head;
    while (this.#head < window.length && window[this.#head] === undefined) this.#head++;
    this.#first = (this.#first + this.#head - before) >>> 0;
    if (this.#head === window.length) {
      window.length = this.#head = 0;
    } else if (this.#head > RESOLVED_MAX && this.#head * 2 > window.length) {
      window.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
