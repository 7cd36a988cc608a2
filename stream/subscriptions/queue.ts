/**
 * The streams of a subscription with `concurrency`, in their group. Each worker gets one stream:
 *
 * ```text
 *   free ──── offer_streams ────► claimed ──── ack with `end` ───► free, paused or lost
 *    ▲                                                                   │
 *    └───────────────── end_pauses, give_up ─────────────────────────────┘
 * ```
 *
 * The home group counts the workers, and this group decides who has a stream. It only gives one to a
 * generation that is higher than all before. So a delayed offer can't take a stream for a lease that
 * has ended. The backlog that the home group knows of lasts as long as there are free streams.
 *
 * A generation that releases its stream can get the next one in the same step, without involving
 * the home group. The number of its _turn_ identifies stale requests about an earlier stream.
 *
 * @module
 */

import type { ParallelSettings } from "../commands.ts";
import type { Stream } from "../stream.ts";
import { FreeStreams } from "./free_streams.ts";
import { Letters } from "./letters.ts";
import { Pauses } from "./pauses.ts";

/** How long to wait before retrying an event after its first failure. Doubles with each failure. */
const PAUSE_MS = 1_000;
const PAUSE_MS_MAX = 60_000;
/** After this many failures, the pause has reached its maximum and stops doubling. */
const LEVEL_MAX = Math.ceil(Math.log2(PAUSE_MS_MAX / PAUSE_MS)) + 1;
/**
 * Maximum number of given-up events that `Queue.failed` lists individually. Any further ones are
 * only counted, in `Queue.givenUpElse`.
 */
const FAILED_MAX = 10_000;

/**
 * How many lease expiries beyond `maxAttempts` an event is allowed. Most workers die for reasons
 * that are unrelated to the event, such as a restart.
 */
export const EXPIRIES_MORE = 15;

/** The failure history of a stream's next event. */
export interface FailureState {
  /** Where the event begins. */
  readonly position: number;
  /** Number of failures that workers have reported for this event. */
  failures: number;
  /** How often a worker's lease has expired while this event was next. */
  expiries: number;
  error: string;
  /** Where the event ends, if a worker has said so. */
  end: number | undefined;
  /** Group time of the next attempt; 0 if there is no pause. */
  untilMs: number;
  /** Overrides the standard backoff after the last failure. Since command version 12. */
  decision: Decision | undefined;
}

/**
 * What to do after a failure instead of the standard backoff. `pause`: wait for a custom time,
 * which the worker chose or which was randomized. `give_up`: stop retrying. `block`: pause, and
 * never give up, because the stream's snapshot is next. That one is since command version 24.
 */
export type Decision = "pause" | "give_up" | "block";

/** An event that was given up after failing, and is now queued for another attempt. */
export interface Retry {
  /** Positions where the event's unprocessed part begins and ends. */
  from: number;
  readonly to: number;
  /** The generation of the lease that has claimed the retry, or 0 if none has. */
  claimedBy: number;
  /** Number of leases that have expired on this retry. */
  expiries: number;
}

/**
 * The work queue of a subscription with `concurrency`. Each stream with new events is either
 * waiting for a worker, claimed by one, paused after a failure, or has an event to give up.
 */
export class Queue {
  public settings: ParallelSettings;
  /** Streams that wait for a worker, in the order of their cursors. */
  readonly free = new FreeStreams();
  /** The stream that each lease has claimed, by the lease's generation. */
  readonly claims = new Map<number, Stream>();
  /**
   * How many streams each lease has had before its current one, by the lease's generation. Leases
   * that are on their first stream have no entry.
   */
  readonly turns = new Map<number, number>();
  /** Streams whose next event has failed, ordered by their latest failure. */
  readonly troubles = new Map<Stream, FailureState>();
  /** The generation of the lease that has last reported each failure. No command may read it. */
  readonly reporters = new WeakMap<FailureState, number>();
  /** Streams whose next event won't be retried, and is waiting for `give_up` to skip it. */
  readonly lost = new Set<Stream>();
  readonly #paused = new Pauses();
  /** Given-up events that are queued for another attempt, by stream. */
  readonly retries = new Map<Stream, Retry[]>();
  /** The unresolved dead letters. Only used since command version 14. */
  readonly letters = new Letters();
  /**
   * How often each event was given up, by stream and by the event's end position. Only used in
   * command versions 8 to 13.
   */
  readonly failed = new Map<Stream, Map<number, number>>();
  #failedCount = 0;
  /**
   * Number of given-up events that aren't in `failed`, because they predate command version 8 or
   * because `failed` was full.
   */
  givenUpElse = 0;
  /**
   * Group time since which at least one stream has always been failing. Since command version 8.
   */
  failingMs: number | undefined = undefined;

  constructor(settings: ParallelSettings) {
    this.settings = settings;
  }

  /** Whether the pause of any stream is over at this group time. */
  isDue(nowMs: number): boolean {
    return this.#paused.isDue(nowMs);
  }

  /**
   * Adds a stream that no worker has claimed. If its next event has failed, the stream may be
   * paused or marked for giving up instead of waiting for a worker.
   */
  add(stream: Stream): void {
    const trouble = this.troubles.get(stream);
    if (trouble !== undefined && this.#shouldGiveUp(trouble)) this.lost.add(stream);
    else if (trouble === undefined || trouble.untilMs === 0) {
      this.free.delete(stream);
      this.free.add(stream);
    } else {
      const level = trouble.decision === undefined ? levelOf(trouble) : undefined;
      this.#paused.add(stream, trouble.untilMs, level);
    }
  }

  /** Forgets a stream that has ended, or no longer belongs to the subscription. */
  remove(stream: Stream, claimedBy: number): void {
    this.claims.delete(claimedBy);
    this.turns.delete(claimedBy);
    this.dequeue(stream);
    this.troubles.delete(stream);
    this.retries.delete(stream);
  }

  /** Number of events that are currently given up. Before command version 8, the all-time total. */
  get givenUp(): number {
    const { openCount, retriedCount } = this.letters;
    const open = this.settings.deadLetters === undefined ? 0 : openCount - retriedCount;
    return this.#failedCount + this.givenUpElse + open;
  }

  /** Number of events in `failed`. */
  get failedCount(): number {
    return this.#failedCount;
  }

  /** Records a given-up event that ends at the position `to`. */
  giveUp(stream: Stream, to: number): void {
    if (this.#failedCount === FAILED_MAX) {
      // mark: a queue has too many failures to remember another one
      this.givenUpElse++;
      return;
    }
    this.#failedCount++;
    const ends = this.failed.get(stream) ?? new Map<number, number>();
    this.failed.set(stream, ends.set(to, (ends.get(to) ?? 0) + 1));
  }

  /** Stops counting an event as given up, because it is being retried or no longer exists. */
  uncountGivenUp(stream: Stream | undefined, to: number): void {
    const isKnown = stream !== undefined && this.failed.get(stream)?.has(to);
    if (isKnown) this.#forgetEnd(stream, to);
    else if (this.givenUpElse > 0) this.givenUpElse--;
  }

  /**
   * Removes those of a stream's given-up events from `failed` for whose end position `isGone`
   * returns true.
   */
  forget(stream: Stream, isGone: (to: number) => boolean = () => true): void {
    for (const to of this.failed.get(stream)?.keys() ?? []) {
      if (isGone(to)) this.#forgetEnd(stream, to);
    }
  }

  #forgetEnd(stream: Stream, to: number): void {
    const ends = this.failed.get(stream);
    this.#failedCount -= ends?.get(to) ?? 0;
    ends?.delete(to);
    if (ends?.size === 0) this.failed.delete(stream);
  }

  /** Adds an event behind the other retries of its stream. */
  addRetry(stream: Stream, retry: Retry): void {
    const retries = this.retries.get(stream);
    if (retries === undefined) this.retries.set(stream, [retry]);
    else retries.push(retry);
  }

  /** Forgets all given-up events. Call this after the dead-letter stream was changed or removed. */
  forgetAll(): void {
    this.failed.clear();
    this.#failedCount = this.givenUpElse = 0;
  }

  /** Ends pauses. Returns their streams. */
  endPauses(nowMs: number): Stream[] {
    const resumed = this.#paused.end(nowMs);
    for (const stream of resumed) {
      const trouble = this.troubles.get(stream);
      if (trouble !== undefined) trouble.untilMs = 0;
    }
    return resumed;
  }

  /**
   * Changes the settings. Takes the failing streams that no worker has out of the queue and returns
   * them. The caller must add them again, so that the new settings apply to them.
   */
  configure(settings: ParallelSettings): Stream[] {
    this.settings = settings;
    return Array.from(this.troubles.keys()).filter((stream) => this.dequeue(stream));
  }

  /** Removes a stream from the free, lost and paused sets. Returns whether it was in any. */
  dequeue(stream: Stream): boolean {
    const wasPaused = this.#paused.delete(stream);
    return this.free.delete(stream) || this.lost.delete(stream) || wasPaused;
  }

  #shouldGiveUp({ failures, expiries, decision }: FailureState): boolean {
    if (decision === "give_up") return true;
    if (decision === "block") return false;
    const { maxAttempts = Infinity, deadLetters } = this.settings;
    return deadLetters !== undefined &&
      (failures >= maxAttempts || expiries >= maxAttempts + EXPIRIES_MORE);
  }
}

/**
 * Returns the backoff level for a failing event. The first expired lease doesn't count, because
 * waiting for the lease to expire was already a pause.
 */
function levelOf({ failures, expiries }: FailureState): number {
  return Math.min(failures + Math.max(0, expiries - 1), LEVEL_MAX);
}

/** Returns the standard pause before a failed event's next attempt. A worker can choose another. */
export function pauseMsOf(trouble: FailureState): number {
  const level = levelOf(trouble);
  return level === 0 ? 0 : Math.min(PAUSE_MS * 2 ** (level - 1), PAUSE_MS_MAX);
}

/**
 * Shortens a pause by up to half, so that events that have lost their leases together don't come back
 * together. The result only depends on the log entry.
 */
export function withJitter(pauseMs: number, group: number, index: number): number {
  let hash = Math.imul(index, 0x9e3779b1) ^ Math.imul(group + 1, 0x85ebca6b);
  hash = Math.imul(hash ^ hash >>> 16, 0xc2b2ae35);
  return pauseMs - Math.floor(pauseMs * (hash >>> 0) / 2 ** 33);
}
