/**
 * Tracks the cluster-wide usage of callers with limits. Each shard reports its own clients' usage
 * to the leader of group 0, which adds it up in memory, and replies with the totals.
 *
 * Use of a rate is a _debt_, in the time that the rate needs to pay it off: with 10 requests per
 * second, each one costs 100 ms (the generic cell rate algorithm). So debts can be added up without
 * knowing the limits.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import { type Field, flag, list, record, text, uint } from "../../stream/codec/fields.ts";

/** A caller's usage on one shard. */
export interface Use {
  readonly id: string;
  /**
   * The requests since the last report, as a debt: the time that the caller's rate limit needs to
   * allow them, in microseconds. `bytesUs` is the same for bytes.
   */
  readonly requestsUs: number;
  readonly bytesUs: number;
  /** How long ago the oldest usage in this report happened. */
  readonly ageMs: number;
  /** The caller's live connections on this shard. */
  readonly connections: number;
  /** How many more connections the caller wants to open. */
  readonly wanted: number;
  /** The caller's connection limit for the whole cluster. */
  readonly most: number;
}

/** What a shard reports. */
export interface Report {
  /** Identifies the shard, until it stops. */
  readonly from: string;
  readonly uses: readonly Use[];
}

/** A caller's usage in the whole cluster. */
export interface Total {
  readonly requestsUs: number;
  readonly bytesUs: number;
  /** The caller's live connections on other shards. */
  readonly elsewhere: number;
  /** How many of the wanted connections are granted. They count against the limit at once. */
  readonly granted: number;
}

/** The result of a report. */
export interface Totals {
  /** Whether this shard is new to the leader, which then doesn't know its existing connections. */
  readonly isFirst: boolean;
  /** One total for each of the report's `uses`, in the same order. */
  readonly totals: readonly Total[];
}

/** Checks {@linkcode Use}. */
export const use: Field<Use> = record({
  id: text,
  requestsUs: uint,
  bytesUs: uint,
  ageMs: uint,
  connections: uint,
  wanted: uint,
  most: uint,
});

/** Checks {@linkcode Totals}. */
export const totals: Field<Totals> = record({
  isFirst: flag,
  totals: list(record({ requestsUs: uint, bytesUs: uint, elsewhere: uint, granted: uint })),
});

/** The connections of a shard no longer count if it hasn't reported for this long. */
const SILENT_MS_MAX = 3_000;
/** Maximum number of tracked callers. Further ones are only limited locally by each shard. */
const CALLERS_MAX = 500_000;
/**
 * How many tracked callers each report checks for eviction: a fixed number, plus
 * `SCANNED_PER_USE` for each caller in the report.
 */
const SCANNED_PER_REPORT = 256;
const SCANNED_PER_USE = 2;

interface Account {
  /**
   * The time at which the caller's past requests are paid off under its rate limit. Each request
   * moves this time forward.
   */
  requestsUntilMs: number;
  bytesUntilMs: number;
  connections: number;
}

interface Reporter {
  heardMs: number;
  readonly connections: Map<Account, number>;
}

/** Adds up the reports of all shards. */
export class UsageLedger {
  readonly #accounts = new Map<string, Account>();
  readonly #reporters = new Map<string, Reporter>();
  #scan = this.#accounts.entries();
  #term = 0;
  readonly #clock: Pick<Clock, "monotonicMs">;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Adds a report. @param term the leader's term; a new one discards all connection counts */
  add({ from, uses }: Report, term: number): Totals {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { heardMs, connections }] of this.#reporters) {
      if (term === this.#term && nowMs - heardMs <= SILENT_MS_MAX) continue;
      for (const [account, count] of connections) account.connections -= count;
      this.#reporters.delete(name);
    }
    this.#term = term;
    this.#forget(SCANNED_PER_REPORT + SCANNED_PER_USE * uses.length, nowMs);
    const known = this.#reporters.get(from);
    const reporter = known ?? { heardMs: nowMs, connections: new Map() };
    reporter.heardMs = nowMs;
    this.#reporters.set(from, reporter);
    const totals = uses.map((use) => this.#count(reporter, use, nowMs));
    return { isFirst: known === undefined, totals };
  }

  #count({ connections }: Reporter, use: Use, nowMs: number): Total {
    let account = this.#accounts.get(use.id);
    if (account === undefined) {
      account = { requestsUntilMs: -Infinity, bytesUntilMs: -Infinity, connections: 0 };
      if (this.#accounts.size < CALLERS_MAX) this.#accounts.set(use.id, account);
    }
    const madeMs = nowMs - use.ageMs;
    account.requestsUntilMs = Math.max(account.requestsUntilMs, madeMs) + use.requestsUs / 1000;
    account.bytesUntilMs = Math.max(account.bytesUntilMs, madeMs) + use.bytesUs / 1000;
    const elsewhere = account.connections - (connections.get(account) ?? 0);
    const granted = Math.max(0, Math.min(use.wanted, use.most - elsewhere - use.connections));
    const here = use.connections + granted;
    account.connections = elsewhere + here;
    if (here > 0 && this.#accounts.has(use.id)) connections.set(account, here);
    else connections.delete(account);
    const debtUs = (untilMs: number) => Math.max(0, Math.floor((untilMs - nowMs) * 1000));
    const { requestsUntilMs, bytesUntilMs } = account;
    return {
      requestsUs: debtUs(requestsUntilMs),
      bytesUs: debtUs(bytesUntilMs),
      elsewhere,
      granted,
    };
  }

  /** Checks the next `count` callers, and forgets those without connections or recent usage. */
  #forget(count: number, nowMs: number): void {
    for (; count > 0; count--) {
      const { done, value } = this.#scan.next();
      if (done) return void (this.#scan = this.#accounts.entries());
      const [id, { connections, requestsUntilMs, bytesUntilMs }] = value;
      const isPaid = Math.max(requestsUntilMs, bytesUntilMs) <= nowMs;
      if (isPaid && connections === 0) this.#accounts.delete(id);
    }
  }
}
