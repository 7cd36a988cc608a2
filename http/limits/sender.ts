import type { Rate } from "../../node/config/mod.ts";
import type { LimitName } from "../../protocol/mod.ts";
import type { Limits } from "../auth/mod.ts";

/** Debts of this part of a limit are reported at once. */
const URGENT_PART = 1 / 8;
/** Keeps rounding errors from refusing the last request that a limit allows. */
const TOLERANCE_MS = 0.001;

/** What a sender has used of a rate, as a debt; see `shard/load/usage.ts`. */
export class Debt {
  /** When it is paid off, by the monotonic clock. */
  untilMs = -Infinity;
  /** The part that other shards don't know yet. */
  unreportedMs = 0;
  readonly #msPerUnit: number;
  readonly #periodMs: number;

  constructor({ amount, periodMs }: Rate) {
    this.#msPerUnit = periodMs / amount;
    this.#periodMs = periodMs;
  }

  /** How long until this amount is allowed; 0 for now. More than the limit needs no debts at all. */
  waitMs(amount: number, nowMs: number): number {
    const costMs = Math.min(this.#periodMs, amount * this.#msPerUnit);
    return Math.max(0, this.untilMs - nowMs + costMs - this.#periodMs - TOLERANCE_MS);
  }

  /** Returns whether it has to be reported at once. */
  add(amount: number, nowMs: number): boolean {
    const costMs = amount * this.#msPerUnit;
    this.untilMs = Math.max(this.untilMs, nowMs) + costMs;
    this.unreportedMs += costMs;
    return this.unreportedMs >= this.#periodMs * URGENT_PART;
  }

  /** Returns what is unreported, in whole microseconds. */
  report(): number {
    const us = Math.floor(this.unreportedMs * 1000);
    this.unreportedMs -= us / 1000;
    return us;
  }

  /** Takes the debt of the whole cluster, which lacks what is unreported. */
  learn(totalUs: number, nowMs: number): void {
    if (totalUs === 0) return;
    this.untilMs = Math.max(this.untilMs, nowMs + totalUs / 1000 + this.unreportedMs);
  }
}

/** A user, token or address, and what it has used. */
export class Sender {
  /** Equal on all nodes. Other limits make another sender, without the debts of this one. */
  readonly id: string;
  /** For operators, such as `user alice (login)`. */
  readonly name: string;
  /** Those that are part of its id. The others can differ between its requests. */
  readonly limits: Pick<Limits, "connections" | "requests" | "bytes">;
  readonly requests: Debt | undefined;
  readonly bytes: Debt | undefined;
  /** Its live reads on this shard. */
  connections = 0;
  /** Those on other shards, and when that was last true. */
  elsewhere = 0;
  heardMs = -Infinity;
  /** When it first used something that isn't reported yet; undefined if there is nothing. */
  unreportedSinceMs: number | undefined;
  usedMs = 0;
  /** How many of its requests were refused, by the limit. */
  refused: Partial<Record<LimitName, number>> | undefined;

  constructor(id: string, name: string, limits: Limits) {
    this.id = id;
    this.name = name;
    this.limits = limits;
    this.requests = limits.requests && new Debt(limits.requests);
    this.bytes = limits.bytes && new Debt(limits.bytes);
  }

  /** Whether forgetting it would give it more than its limits allow. */
  isInUse(nowMs: number): boolean {
    return this.connections > 0 ||
      Math.max(this.requests?.untilMs ?? 0, this.bytes?.untilMs ?? 0) > nowMs;
  }
}
