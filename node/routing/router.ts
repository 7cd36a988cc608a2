/**
 * The one loop that finds a node for a command, a question or a read.
 *
 * ```text
 * send ──► attempt at the presumed leader, or else here ──► result ──► done
 *             ▲            ▲                                  │ not this node
 *             │            └───── it names another node ──────┤
 *             └────────────────── wait ◄──────────────────────┘
 * ```
 *
 * @module
 */

import { isLeaderless, isUnavailable, NO_LEADER, type Unavailable } from "../../group/mod.ts";
import { type Backoff, backoffMs, type Clock, type Timer } from "../../io/mod.ts";
import { leaderNode, type Leaders, NO_NODE, type Replicas } from "../../shard/mod.ts";
import { RETRY_PAUSE_MS, RETRY_TIMEOUT_MS } from "./retry.ts";

/** How many redirects a request follows before it waits. */
const REDIRECTS_MAX = 2;
const STOPPING: Unavailable = { unavailable: "stopping" };

/** A request for a group, with a result of type `T`. */
export interface Errand<T> {
  readonly group: number;
  /**
   * The pauses between the attempts of a request that may be repeated even if its outcome is
   * unknown. Without them, the request is a command: it is only sent again if no log has it, and
   * it waits in order with the other commands of its group.
   */
  readonly repeats?: Backoff;
  /** Default: {@linkcode RETRY_TIMEOUT_MS}. */
  readonly timeoutMs?: number;
  /** Makes an attempt at the shard that owns the group on this node. */
  here(done: (result: T | Unavailable) => void, deadlineMs: number): void;
  /**
   * Makes an attempt at another node, for a request that only the leader can handle. A call that
   * wasn't sent ends with `no_leader`, and one without a reply with `outcome_unknown`.
   */
  there?(node: number, done: (result: T | Unavailable) => void, deadlineMs: number): void;
  /** Called once. */
  done(result: T | Unavailable): void;
}

/** An errand in progress. */
interface Trip {
  readonly errand: Errand<unknown>;
  /** Its place in the order of arrival. */
  readonly number: number;
  readonly deadlineMs: number;
  /** Redirects since the last wait. */
  redirects: number;
  waits: number;
}

/** Options of {@linkcode Router}. */
export interface RouterOptions {
  /** This node's id. */
  readonly nodeId: number;
  readonly leaders: Leaders;
  readonly replicas: Pick<Replicas, "forgetLeader">;
  readonly clock: Clock;
}

/**
 * Takes requests to a node that can handle them. While a group has no leader, one of its commands is
 * tried every 10 ms. Once that one gets through, the others follow immediately.
 */
export class Router {
  readonly #options: RouterOptions;
  /** Commands that wait for a leader, by group, oldest first. */
  readonly #waiting = new Map<number, Trip[]>();
  #timer: Timer | undefined;
  #count = 0;
  #isClosed = false;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Begins a request. It may end before this returns. */
  send<T>(errand: Errand<T>): void {
    const nowMs = this.#options.clock.monotonicMs();
    const deadlineMs = nowMs + (errand.timeoutMs ?? RETRY_TIMEOUT_MS);
    const trip = { errand, number: this.#count++, deadlineMs, redirects: 0, waits: 0 };
    if (errand.repeats === undefined && this.#waiting.has(errand.group)) this.#wait(trip);
    else this.#begin(trip, nowMs);
  }

  /** Ends waiting commands with `stopping`, and makes no further attempts. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    const waiting = [...this.#waiting.values()].flat();
    this.#waiting.clear();
    for (const { errand } of waiting) errand.done(STOPPING);
  }

  #begin(trip: Trip, nowMs: number): void {
    const { group, there } = trip.errand;
    trip.redirects = 0;
    this.#attempt(trip, there ? this.#options.leaders.nodeOf(group, nowMs) : NO_NODE);
  }

  #attempt(trip: Trip, leader: number): void {
    const { errand, deadlineMs } = trip, { nodeId } = this.#options;
    const node = leader === NO_NODE ? nodeId : leader;
    const done = (result: unknown): void => this.#onResult(trip, node, result);
    if (node === nodeId) errand.here(done, deadlineMs);
    else errand.there?.(node, done, deadlineMs);
  }

  #onResult(trip: Trip, node: number, result: unknown): void {
    const { errand } = trip, { group } = errand;
    if (errand.there === undefined) {
      return isLeaderless(result) ? this.#wait(trip) : errand.done(result);
    }
    const { leaders, replicas, clock, nodeId } = this.#options;
    const failure = isUnavailable(result) ? result : undefined;
    const isUnknown = failure?.unavailable === "outcome_unknown";
    // Like a node that doesn't lead, one that stops has added nothing to its log.
    const isRefused = isLeaderless(failure) ||
      (failure?.unavailable === "stopping" && node !== nodeId);
    if (!isUnknown && !isRefused) {
      leaders.confirm(group, node, clock.monotonicMs());
      errand.done(result);
      return this.#release(group);
    }
    leaders.doubt(group, node, clock.monotonicMs());
    replicas.forgetLeader(group, node);
    if (isUnknown && errand.repeats === undefined) return errand.done(result);
    const named = leaderNode(failure?.leader);
    const follows = named !== NO_NODE && !this.#isClosed && trip.redirects++ < REDIRECTS_MAX;
    if (follows) this.#attempt(trip, named);
    else this.#wait(trip);
  }

  #wait(trip: Trip): void {
    const { errand, deadlineMs } = trip, { clock } = this.#options;
    if (errand.repeats !== undefined) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (this.#isClosed || leftMs <= 0) return errand.done(NO_LEADER);
      clock.setTimer(Math.min(leftMs, backoffMs(errand.repeats, ++trip.waits)), () => {
        const nowMs = clock.monotonicMs();
        if (this.#isClosed || nowMs >= deadlineMs) errand.done(NO_LEADER);
        else this.#begin(trip, nowMs);
      });
      return;
    }
    if (this.#isClosed) return errand.done(STOPPING);
    // A command that returns from an attempt goes before those that have arrived after it.
    const waiting = this.#waiting.getOrInsert(errand.group, []);
    waiting.splice(waiting.findLastIndex(({ number }) => number < trip.number) + 1, 0, trip);
    this.#timer ??= clock.setTimer(RETRY_PAUSE_MS, () => this.#probe());
  }

  /** Sends the waiting commands of a group that has a leader again. */
  #release(group: number): void {
    const waiting = this.#waiting.get(group);
    if (waiting === undefined) return;
    this.#waiting.delete(group);
    const nowMs = this.#options.clock.monotonicMs();
    for (const trip of waiting) this.#begin(trip, nowMs);
  }

  /** Fails the commands that have waited too long, and tries the oldest other one of each group. */
  #probe(): void {
    const { clock } = this.#options, nowMs = clock.monotonicMs();
    this.#timer = undefined;
    for (const group of [...this.#waiting.keys()]) {
      const waiting = this.#waiting.get(group) ?? [];
      const inTime = waiting.findIndex(({ deadlineMs }) => deadlineMs > nowMs);
      const late = waiting.splice(0, inTime < 0 ? waiting.length : inTime);
      const probe = waiting.shift();
      if (waiting.length === 0) this.#waiting.delete(group);
      for (const { errand } of late) errand.done(NO_LEADER);
      if (probe !== undefined) this.#begin(probe, nowMs);
    }
    if (this.#waiting.size > 0) this.#timer ??= clock.setTimer(RETRY_PAUSE_MS, () => this.#probe());
  }
}
