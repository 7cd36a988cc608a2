/**
 * Tells who is there, with heartbeats on a channel of signals. Heartbeats are driven by received
 * signals as well as by timers, because browsers throttle the timers of hidden tabs.
 *
 * @module
 */

import { abortable, onAbort, sleep } from "../abort.ts";
import { isTokenFailure } from "../error_kinds.ts";
import { hasCode, HELD_BACK, isUrsulaError, UrsulaError } from "../errors.ts";
import type { WaitOptions } from "../reading/session.ts";
import { backoffMs, isRetryable } from "../retry.ts";
import { causeOf, newId, throwIfAborted } from "../runtime.ts";
import type { RequestOptions } from "../transport/request.ts";
import type { Signals } from "./channel.ts";
import { HEARTBEAT_MS, Roster } from "./roster.ts";

/** The shortest time between two heartbeats, and how often the own state is checked for changes. */
const TICK_MS = 250;
/** Up to this many people answer a greeting at once. With more, their next heartbeat is enough. */
const ANSWERS_MAX = 20;
/** The connection counts as lost if a heartbeat hasn't come back after this time. */
const ECHO_MS = 7_000;

/** What people tell each other. */
export interface Heartbeat<T> {
  /** Identifies a call of `presence()`. */
  readonly id: string;
  /** Undefined if the sender leaves. */
  readonly state?: T;
  /** Makes the heartbeat a greeting, which the others answer at once. */
  readonly isNew?: boolean;
}

/** Options of {@linkcode presence}. */
export interface PresenceOptions extends RequestOptions, WaitOptions {
  /** Whether the client's token is a function, so that `unauthorized` can be temporary. */
  readonly canRenewToken?: boolean;
}

/**
 * A participant is `joining` until it hears its own heartbeat, which proves that it can hear answers.
 * After a failure, it is `rejoining` in the same way. In both phases, its heartbeats are greetings.
 */
type Phase = "joining" | "present" | "rejoining";

/** Yields the states of all others whenever somebody comes, changes or goes. */
export async function* presence<T>(
  channel: Signals<Heartbeat<T>>,
  own: T,
  options: PresenceOptions = {},
): AsyncGenerator<T[], void, void> {
  throwIfAborted(options.signal);
  const participant = new Participant(channel, own, options);
  // The program may never ask for the next list.
  const forget = onAbort(options.signal, () => participant.leave());
  try {
    participant.join();
    for (;;) yield await abortable(options.signal, () => participant.nextList());
  } finally {
    forget();
    participant.leave();
  }
}

/** This page's part in a channel. */
class Participant<T> {
  readonly #id = newId();
  readonly #channel: Signals<Heartbeat<T>>;
  readonly #own: T;
  readonly #options: PresenceOptions;
  readonly #roster = new Roster<T>();
  readonly #left = new AbortController();
  #phase: Phase = "joining";
  /** The last heartbeat, and the longest time until the next one. */
  #sent = { json: "", atMs: 0, intervalMs: 0 };
  /** How many heartbeats in a row haven't come back, and when the first of them was sent. */
  #unheard: { count: number; readonly sinceMs: number } | undefined;
  #owesAnswer = false;
  #waiting: UrsulaError | undefined;
  #failure: { readonly error: unknown } | undefined;
  #hasNews = true;
  #wake = (): void => {};
  #ticker: ReturnType<typeof setInterval> | undefined;
  #echoTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(channel: Signals<Heartbeat<T>>, own: T, options: PresenceOptions) {
    this.#channel = channel;
    this.#own = own;
    this.#options = options;
  }

  join(): void {
    this.#ticker = setInterval(this.#tick, TICK_MS);
    globalThis.addEventListener?.("pagehide", this.#sayGoodbye);
    this.#listen().catch((error) => this.#fail(error));
    this.#tick();
  }

  leave(): void {
    if (this.#left.signal.aborted) return;
    this.#left.abort();
    clearInterval(this.#ticker);
    clearTimeout(this.#echoTimer);
    globalThis.removeEventListener?.("pagehide", this.#sayGoodbye);
    this.#sayGoodbye();
  }

  /** Returns the states of the others once they have changed. Throws after a permanent failure. */
  async nextList(): Promise<T[]> {
    if (!this.#hasNews) await new Promise<void>((resolve) => this.#wake = resolve);
    if (this.#failure) throw this.#failure.error;
    this.#hasNews = false;
    return this.#roster.states();
  }

  readonly #sayGoodbye = (): void => {
    this.#channel.send({ id: this.#id }).catch(() => {});
  };

  readonly #tick = (): void => {
    const nowMs = Date.now();
    if (this.#roster.expire(nowMs)) this.#notify();
    // `send()` and `open()` don't throw for a lost connection.
    if (!this.#waiting && this.#unheard && nowMs - this.#unheard.sinceMs > ECHO_MS) {
      const message = `heartbeats don't come back in the server's response; ${HELD_BACK}`;
      this.#onError(new UrsulaError("unreachable", message));
    }
    try {
      if (this.#isDue(nowMs)) this.#sendHeartbeat(nowMs);
    } catch (error) {
      this.#fail(error);
    }
  };

  #isDue(nowMs: number): boolean {
    // The clock can be set back.
    const elapsedMs = Math.abs(nowMs - this.#sent.atMs);
    if (elapsedMs >= this.#sent.intervalMs) return true;
    if (elapsedMs < TICK_MS || this.#waiting) return false;
    return this.#owesAnswer || JSON.stringify(this.#own) !== this.#sent.json;
  }

  #sendHeartbeat(nowMs: number): void {
    const isNew = this.#phase !== "present";
    this.#unheard ??= { count: 0, sinceMs: nowMs };
    const intervalMs = isNew ? TICK_MS + backoffMs(this.#unheard.count) : HEARTBEAT_MS;
    this.#unheard.count++;
    this.#sent = { json: JSON.stringify(this.#own), atMs: nowMs, intervalMs };
    this.#owesAnswer = false;
    this.#roster.probe(nowMs);
    this.#channel.send({ id: this.#id, state: this.#own, isNew })
      .catch((error) => this.#onSendError(error));
  }

  #onSendError(error: unknown): void {
    // The listener has the same token, and decides whether its refusal is permanent.
    if (hasCode(error, "unauthorized")) this.#report(error);
    else this.#onError(error);
  }

  async #listen(): Promise<void> {
    const { signal } = this.#left;
    for (let retries = 0; !signal.aborted; retries++) {
      try {
        for await (const message of this.#channel.open({ signal })) {
          retries = 0;
          // Other programs can send anything.
          if (message?.id && !signal.aborted) this.#receive(message);
        }
      } catch (error) {
        this.#onError(error);
      }
      await sleep(backoffMs(retries), signal);
    }
  }

  #receive({ id, state, isNew }: Heartbeat<T>): void {
    if (id === this.#id) return this.#onEcho();
    if (this.#roster.update(id, state, Date.now())) this.#notify();
    if (isNew && this.#roster.size <= ANSWERS_MAX) this.#owesAnswer = true;
    this.#tick();
  }

  #onEcho(): void {
    this.#phase = "present";
    this.#unheard = undefined;
    this.#sent.intervalMs = HEARTBEAT_MS;
    this.#report(undefined);
    // Chromium delays a timer that a network event has set by a second at most.
    clearTimeout(this.#echoTimer);
    this.#echoTimer = setTimeout(this.#tick, HEARTBEAT_MS);
  }

  #onError(error: unknown): void {
    if (this.#left.signal.aborted) return;
    if (!isUrsulaError(error) && !isTokenFailure(error)) return this.#fail(error);
    const reason = isUrsulaError(error)
      ? error
      : new UrsulaError("unreachable", `no token: ${causeOf(error)}`, { cause: error });
    if (!this.#isTemporary(reason)) return this.#fail(reason);
    // Greetings and their answers would only add to a channel that is at its rate limit.
    if (this.#phase === "present" && !hasCode(reason, "signal_limit")) this.#phase = "rejoining";
    this.#report(reason);
  }

  #isTemporary(error: unknown): boolean {
    if (hasCode(error, "unauthorized")) return this.#options.canRenewToken ?? false;
    // In a later phase, the stream has been deleted.
    if (hasCode(error, "stream_not_found", "bucket_not_found")) return this.#phase === "joining";
    return isRetryable(error) || hasCode(error, "unexpected_response");
  }

  #report(reason: UrsulaError | undefined): void {
    if (this.#left.signal.aborted) return;
    if (reason?.code !== this.#waiting?.code) queueMicrotask(() => this.#options.onWait?.(reason));
    this.#waiting = reason;
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.leave();
    this.#notify();
  }

  #notify(): void {
    this.#hasNews = true;
    this.#wake();
  }
}
