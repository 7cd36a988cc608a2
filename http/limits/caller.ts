import type { Rate } from "../../node/config/mod.ts";
import type { LimitName } from "../../protocol/mod.ts";
import type { Limits } from "../auth/mod.ts";

/** Unreported usage that reaches this fraction of a limit is reported immediately. */
const URGENT_PART = 1 / 8;
/** Keeps rounding errors from rejecting the last request that a limit allows. */
const TOLERANCE_MS = 0.001;

/**
 * A caller's usage of a rate limit, expressed as a debt: the time that this usage would take
 * at the allowed rate. See `shard/load/usage.ts`.
 */
export class Debt {
  /** When the usage so far will be paid off at the allowed rate, by the monotonic clock. */
  untilMs = -Infinity;
  /** The part of the debt that hasn't been reported to the cluster yet. */
  unreportedMs = 0;
  readonly #msPerUnit: number;
  readonly #periodMs: number;

  constructor({ amount, periodMs }: Rate) {
    this.#msPerUnit = periodMs / amount;
    this.#periodMs = periodMs;
  }

  /**
   * Returns how long the caller must wait before it may use `amount`. An amount larger than the
   * whole limit is allowed once the debt is zero.
   */
  waitMs(amount: number, nowMs: number): number {
    const costMs = Math.min(this.#periodMs, amount * this.#msPerUnit);
    return Math.max(0, this.untilMs - nowMs + costMs - this.#periodMs - TOLERANCE_MS);
  }

  /** Adds usage. Returns whether the unreported debt must be reported immediately. */
  add(amount: number, nowMs: number): boolean {
    const costMs = amount * this.#msPerUnit;
    this.untilMs = Math.max(this.untilMs, nowMs) + costMs;
    this.unreportedMs += costMs;
    return this.unreportedMs >= this.#periodMs * URGENT_PART;
  }

  /** Returns the unreported debt in whole microseconds, and marks it as reported. */
  report(): number {
    const us = Math.floor(this.unreportedMs * 1000);
    this.unreportedMs -= us / 1000;
    return us;
  }

  /**
   * Takes the usage on other shards into account: raises the debt to the total that the
   * cluster has reported, plus the local debt that the cluster doesn't know yet.
   */
  learn(totalUs: number, nowMs: number): void {
    if (totalUs === 0) return;
    this.untilMs = Math.max(this.untilMs, nowMs + totalUs / 1000 + this.unreportedMs);
  }
}

/** A caller (a user, token or address) and its usage. */
export class Caller {
  /**
   * Identifies the caller on all nodes. It includes the caller's limits, so that usage is
   * counted from zero when they change.
   */
  readonly id: string;
  /** The name that operators see, such as `user alice (login)`. */
  readonly name: string;
  /**
   * The limits that are the same for all requests of this caller, because `id` includes them.
   * Other limits can differ from request to request.
   */
  readonly limits: Pick<Limits, "connections" | "requests" | "bytes">;
  readonly requests: Debt | undefined;
  readonly bytes: Debt | undefined;
  /** The number of the caller's live reads on this shard. */
  connections = 0;
  /** The number of the caller's live reads on other shards, as last reported by the cluster. */
  elsewhere = 0;
  heardMs = -Infinity;
  /** The time of the oldest unreported usage; undefined if everything is reported. */
  unreportedSinceMs: number | undefined;
  usedMs = 0;
  /** The number of the caller's rejected requests, by limit. */
  refused: Partial<Record<LimitName, number>> | undefined;

  constructor(id: string, name: string, limits: Limits) {
    this.id = id;
    this.name = name;
    this.limits = limits;
    this.requests = limits.requests && new Debt(limits.requests);
    this.bytes = limits.bytes && new Debt(limits.bytes);
  }

  /** Whether the caller has open connections or recent usage, so this record must be kept. */
  isInUse(nowMs: number): boolean {
    return this.connections > 0 ||
      Math.max(this.requests?.untilMs ?? 0, this.bytes?.untilMs ?? 0) > nowMs;
  }
}
