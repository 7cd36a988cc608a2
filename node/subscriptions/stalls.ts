/**
 * Finds webhooks that _stall_: the receiver ends the lease, but has neither acknowledged an event
 * nor reported a failure. The same webhook would follow at once, for ever. Without `concurrency`, a
 * lease that expires like this stalls, too, since nothing else would show an error.
 *
 * The response doesn't show this, because it can have any status, and can come before the job has
 * begun. So once a receiver has ended its lease, the groups are asked what became of the streams.
 *
 * The backoff and its error are replicated. What is counted here only sets the length of the next
 * backoff, so a new leader can do without it.
 *
 * @module
 */

import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import { isDelivered, type WebhookResult } from "../../io/egress/mod.ts";
import { type Clock, LruCache, pause } from "../../io/mod.ts";
import type { StreamKey, StreamReturn, Subscription, SubscriptionView } from "../../stream/mod.ts";
import { type Delivery, PROBLEM_LENGTH_MAX, problemOf } from "./delivery.ts";
import { leaseOf } from "./leases.ts";
import type { Subscriptions, Work } from "./subscriptions.ts";

/** With `concurrency`: if this many streams stall in a row, the receiver as a whole is at fault. */
const STREAMS_IN_A_ROW = 5;
/** Per subscription: how many stalled streams a node remembers. */
const STREAMS_MAX = 1_000;
/**
 * With `concurrency`: how long to wait for the response, whose status makes a better error. The
 * stream's next lease waits meanwhile, so this must be less than the shortest lease.
 */
const RESPONSE_WAIT_MS = 300;
const NO_PROGRESS = "the receiver ended its lease without acknowledging an event";
const EXPIRED = "the receiver let its lease expire without acknowledging an event";

type Result = WebhookResult | Unavailable;

/** Options of {@linkcode Stalls}. */
export interface StallsOptions {
  readonly subscriptions: Pick<Subscriptions, "isUntouched">;
  readonly delivery: Pick<Delivery, "retryMs">;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Runs `work` in the background, and logs its error. */
  readonly once: (name: string, work: () => Promise<unknown>) => void;
  /** Ends a lease whose time is up. Returns whether it was. */
  readonly expire: (subscription: SubscriptionView) => Promise<boolean>;
  /** Records a failed delivery, and delays all webhooks of the subscription. */
  readonly fail: (
    subscription: SubscriptionView,
    problem: string,
    delayMs: number,
  ) => Promise<void>;
}

/** A webhook whose receiver may yet end the lease, or has just done so. */
interface Tracked {
  readonly work: Work;
  readonly response: Promise<Result>;
  /** The backoffs in a row before it was sent. Webhooks that stall together only count once. */
  readonly backoffs: number;
  /** Whether it has stalled. Set once the lease is over. */
  review?: Promise<boolean>;
}

/** With `concurrency`: a stream whose last webhook has stalled. */
interface StalledStream {
  /** How many of its webhooks have stalled in a row. */
  readonly stalls: number;
  /** The backoff that its group hasn't been told of. The time is monotonic. */
  backoff?: { readonly untilMs: number; readonly error: string } | undefined;
}

/** Tracks the webhooks of one subscription, and backs off after those that stall. */
export class Stalls {
  readonly #options: StallsOptions;
  /** By generation. */
  readonly #tracked = new Map<number, Tracked>();
  /** Read with `peek()`, so the stream that has stalled longest ago is evicted first. */
  readonly #streams = new LruCache<StalledStream, StreamKey>(STREAMS_MAX);
  /** Since the last progress: how many streams have begun to stall, and the common backoffs. */
  #streamsInARow = 0;
  #backoffs = 0;

  constructor(options: StallsOptions) {
    this.#options = options;
  }

  /** Whether the receiver as a whole has stalled, and has made no progress since. */
  get isStalling(): boolean {
    return this.#backoffs > 0;
  }

  /**
   * Tracks a webhook until its lease is over.
   *
   * @returns a function that tells whether the receiver has ended the lease, as of the last
   * {@linkcode Stalls.notice}, and with which result
   */
  track(work: Work, response: Promise<Result>): () => Promise<"held" | "ended" | "stalled"> {
    const tracked: Tracked = { work, response, backoffs: this.#backoffs };
    this.#tracked.set(work.subscription.generation, tracked);
    return async () => !tracked.review ? "held" : await tracked.review ? "stalled" : "ended";
  }

  /** Stops tracking a webhook, because this node is about to end its lease. */
  forget({ subscription }: Work): void {
    this.#tracked.delete(subscription.generation);
  }

  /** Records that a webhook hasn't stalled, which resets the backoff. */
  noteProgress({ streams }: Work): void {
    for (const { key } of streams) this.#streams.delete(key);
    this.#streamsInARow = 0;
    this.#backoffs = 0;
  }

  /** Reviews the webhooks whose leases are over. @param nowMs group time */
  notice(current: Subscription, nowMs: number): void {
    const { once } = this.#options;
    for (const tracked of this.#tracked.values()) {
      if (tracked.review !== undefined) continue;
      const { id, generation, wakeId, group } = tracked.work.subscription;
      const lease = group === undefined ? current : current.leases.get(generation);
      const isPresent = lease?.wakeId === wakeId;
      if (isPresent && lease.untilMs > nowMs) continue;
      // With `concurrency`, the stream's group handles a lease that expires. Without it, a lease can
      // also have been replaced, as by another leader.
      const needsReview = group === undefined
        ? isPresent || current.finishedId === wakeId
        : !isPresent;
      if (needsReview) once(`${id} ${generation} review`, () => this.#review(tracked, isPresent));
      else this.forget(tracked.work);
    }
  }

  /** Without `concurrency`: whether the last webhook has just stalled, and has its backoff now. */
  async hasStalled(): Promise<boolean> {
    const reviews = Array.from(this.#tracked.values(), ({ review }) => review);
    return (await Promise.all(reviews)).includes(true);
  }

  /**
   * With `concurrency`: returns how to give a stream back unsent, if its last webhook has stalled.
   * A group only pauses a stream at the end of a lease, so the backoff takes the next one.
   */
  async backoffFor({ streams: [stream] }: Work): Promise<StreamReturn | undefined> {
    if (stream === undefined) return undefined;
    // The stream's last lease is over, even if the home group doesn't know that yet.
    const last = this.#tracked.values().find(({ work }) => work.streams[0]?.key === stream.key);
    if (last !== undefined) await this.#review(last);
    const stalled = this.#streams.peek(stream.key);
    if (stalled?.backoff === undefined) return undefined;
    const { untilMs, error } = stalled.backoff;
    stalled.backoff = undefined;
    const pauseMs = Math.ceil(untilMs - this.#options.clock.monotonicMs());
    // No event is known to be at fault, so this uses up no attempt.
    return pauseMs > 0 ? { as: "failed", error, pauseMs, isUncounted: true } : undefined;
  }

  /** Resolves with whether a webhook has stalled, once its backoff is in place. */
  #review(tracked: Tracked, hasExpired: boolean = false): Promise<boolean> {
    const review = async () => {
      if (!await this.#options.subscriptions.isUntouched(tracked.work)) {
        this.noteProgress(tracked.work);
        return false;
      }
      if (hasExpired) return await this.#reportExpiry(tracked);
      await this.#backOff(tracked);
      return true;
    };
    return tracked.review ??= review().finally(() => this.forget(tracked.work));
  }

  /**
   * Records an error without a delay, because the lease has been one. Returns false if a heartbeat
   * has extended the lease at the last moment.
   */
  async #reportExpiry({ work: { subscription } }: Tracked): Promise<boolean> {
    const { expire, fail } = this.#options;
    if (!await expire(subscription)) return false;
    this.#backoffs = Math.max(this.#backoffs, 1);
    await fail(subscription, EXPIRED, 0);
    return true;
  }

  async #backOff({ work: { subscription, streams }, response, backoffs }: Tracked): Promise<void> {
    const { clock, signal, delivery, fail } = this.#options;
    const stream = leaseOf(subscription) && streams[0];
    const result =
      await (stream === undefined
        ? response
        : Promise.race([response, pause(clock, RESPONSE_WAIT_MS, signal).then(() => undefined)]));
    const hasFailed = result !== undefined && (isUnavailable(result) || !isDelivered(result));
    const problem = hasFailed ? problemOf(result) : NO_PROGRESS;
    if (stream !== undefined) {
      // Streams that stall again and again say nothing about the others.
      const isNew = this.#backOffStream(stream.key, problem) === 1;
      if (!isNew || ++this.#streamsInARow < STREAMS_IN_A_ROW) return;
    }
    // The home group forgets its `failures` when a receiver ends a lease or responds with 2xx.
    const failures = Math.max(subscription.failures, backoffs);
    this.#backoffs = Math.max(this.#backoffs, failures + 1);
    await fail(subscription, problem, delivery.retryMs(failures, result));
  }

  /** Returns how often the stream has now stalled in a row. */
  #backOffStream(key: StreamKey, problem: string): number {
    const { clock, delivery } = this.#options;
    const before = this.#streams.peek(key)?.stalls ?? 0;
    const untilMs = clock.monotonicMs() + delivery.retryMs(before);
    const backoff = { untilMs, error: problem.slice(0, PROBLEM_LENGTH_MAX) };
    this.#streams.set(key, { stalls: before + 1, backoff });
    return before + 1;
  }
}
