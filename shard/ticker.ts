import type { Clock, Timer } from "../io/mod.ts";

/** Time between two ticks of a shard that is awake. */
const TICK_MS = 20;
/** Longest time between two ticks of a shard that sleeps. */
const SLEEP_MS = 1_000;
/** How long a shard stays awake after its last work. */
const LINGER_MS = 100;
/**
 * If this much time passes between two ticks, apart from sleep, the thread was suspended, and first
 * processes the messages that have arrived.
 */
const LATE_MS = 100;
const RECEIVE_MS = 1;

/** A poll that finds work due within this time must wake its shard, or the work may be late. */
export const WAKE_AHEAD_MS: number = SLEEP_MS + LATE_MS;

/** What a {@linkcode Ticker} drives. */
export interface Ticked {
  /** Called first on each tick. @param lateMs how late the tick is; sleep doesn't count */
  measure(nowMs: number, lateMs: number): void;
  /** Checks deadlines, elections and limits. */
  work(nowMs: number): void;
  /** Called when work ends a sleep, before that work is done. */
  resume(nowMs: number): void;
  /** Returns when the next tick is needed, if no new work arrives. */
  idleUntilMs(nowMs: number): number;
}

/**
 * Schedules a shard's ticks. A shard without work sleeps: it ticks about once a second, and the
 * polls of its background tasks share those wake-ups.
 */
export class Ticker {
  readonly #clock: Clock;
  /** Timers that were set during sleep. */
  readonly #polls = new Set<{ readonly dueMs: number; readonly callback: () => void }>();
  #ticked: Ticked | undefined;
  #timer: Timer | undefined;
  /** When the next tick is due. */
  #dueMs = 0;
  /** A tick after this time means that the thread was suspended. */
  #suspendedMs = Infinity;
  #wasWoken = true;
  #awakeUntilMs = 0;
  #isAsleep = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether the shard has found nothing to do, and no work has arrived since. */
  get isAsleep(): boolean {
    return this.#isAsleep;
  }

  /** Runs the first tick. */
  start(ticked: Ticked): void {
    this.#ticked = ticked;
    this.#dueMs = this.#clock.monotonicMs();
    this.#tick();
  }

  stop(): void {
    this.#ticked = undefined;
    this.#isAsleep = false;
    this.#timer?.cancel();
  }

  /** Restores the fast tick, because work has arrived. Cheap enough to call for each request. */
  wake(): void {
    this.#wasWoken = true;
    if (!this.#isAsleep) return;
    this.#isAsleep = false;
    const nowMs = this.#clock.monotonicMs();
    this.#ticked?.resume(nowMs);
    if (this.#dueMs <= nowMs + TICK_MS) return;
    this.#suspendedMs = nowMs + LATE_MS;
    this.#schedule(TICK_MS);
  }

  /**
   * Sets a timer for a task that polls for work. While the shard sleeps, the timer causes no wake-up
   * of its own: it fires with the last tick before it is due, or else with the next tick.
   */
  setTimer(delayMs: number, callback: () => void): Timer {
    if (!this.#isAsleep) return this.#clock.setTimer(delayMs, callback);
    const poll = { dueMs: this.#clock.monotonicMs() + delayMs, callback };
    this.#polls.add(poll);
    return { cancel: () => void this.#polls.delete(poll) };
  }

  readonly #tick = (): void => {
    const ticked = this.#ticked, nowMs = this.#clock.monotonicMs();
    if (ticked === undefined) return;
    ticked.measure(nowMs, nowMs - this.#dueMs);
    // After a suspension, the thread has not processed any messages yet. If it checked timeouts
    // now, it would start an election against a working leader, or disconnect its live readers.
    if (nowMs > this.#suspendedMs) {
      this.#suspendedMs = Infinity;
      return this.#schedule(RECEIVE_MS);
    }
    ticked.work(nowMs);
    if (this.#wasWoken) this.#awakeUntilMs = nowMs + LINGER_MS;
    this.#wasWoken = false;
    const idleMs = nowMs < this.#awakeUntilMs ? 0 : ticked.idleUntilMs(nowMs) - nowMs;
    const delayMs = Math.min(Math.max(idleMs, TICK_MS), SLEEP_MS);
    this.#isAsleep = idleMs > 0;
    this.#suspendedMs = nowMs + delayMs - TICK_MS + LATE_MS;
    this.#schedule(delayMs);
    if (this.#polls.size > 0) this.#runPolls();
  };

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#dueMs = this.#clock.monotonicMs() + delayMs;
    this.#timer = this.#clock.setTimer(delayMs, this.#tick);
  }

  #runPolls(): void {
    for (const poll of [...this.#polls]) {
      if (poll.dueMs < this.#dueMs && this.#polls.delete(poll)) poll.callback();
    }
  }
}
