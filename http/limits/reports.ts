import { isUnavailable } from "../../group/mod.ts";
import { type Clock, pause, type Random, type Timer } from "../../io/mod.ts";
import { newId } from "../../node/formation/node_data.ts";
import type { GroupAccess, MaybePromise, Total, Use } from "../../shard/mod.ts";
import type { Caller } from "./caller.ts";

/** How often a shard reports its callers' usage to the cluster while no caller is near a limit. */
const REPORT_MS = 1_000;
/** The shortest time between two reports. */
const URGENT_MS = 10;
/** The maximum number of callers in a report. The rest go into the next report. */
const USES_MAX = 1_000;
/**
 * How long to wait for the cluster to confirm that a caller may open another connection.
 * After that, the shard decides on its own.
 */
const GRANT_MS_MAX = 250;
/**
 * The delay before asking the cluster again for a connection that it has denied. If the
 * client is reconnecting, its previous shard may not have reported the disconnect yet.
 */
const MOVE_MS = 5 * URGENT_MS;

/** A callback that receives whether a connection may be opened. */
type Grant = (isGranted: boolean) => void;

/**
 * Enforces limits across the cluster: reports the callers' usage on this shard, and learns their
 * usage on other shards. Reports are batched, and only requests for a live read wait for one. If
 * the cluster doesn't reply, each shard applies the limits locally.
 */
export class Reports {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #access: Pick<GroupAccess, "ask">;
  readonly #all: () => Iterable<Caller>;
  readonly #onError: (reason: unknown) => void;
  #from: string | undefined;
  /** Callers with unreported usage. */
  readonly #changed = new Set<Caller>();
  /** Live reads that wait for permission to open, by caller. The next report asks for it. */
  readonly #wanted = new Map<Caller, Set<Grant>>();
  /** Open connections that count against a limit. While nonzero, the shard keeps reporting. */
  #connections = 0;
  #timer: Timer | undefined;
  #isUrgent = false;
  #isReporting = false;
  #reportedMs = -Infinity;
  #isClosed = false;

  /** @param all returns all callers that the shard knows */
  constructor(
    { clock, random, access }: { clock: Clock; random: Random; access: Pick<GroupAccess, "ask"> },
    all: () => Iterable<Caller>,
    onError: (reason: unknown) => void,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#access = access;
    this.#all = all;
    this.#onError = onError;
  }

  /** Marks a caller as having unreported usage, and schedules a report. */
  note(caller: Caller, isUrgent: boolean, nowMs: number): void {
    if (caller.unreportedSinceMs === undefined) {
      caller.unreportedSinceMs = nowMs;
      this.#changed.add(caller);
    }
    if (this.#timer === undefined || (isUrgent && !this.#isUrgent)) this.#schedule(isUrgent);
  }

  /** Counts a new live read. Returns false if the caller has reached its connection limit. */
  open(caller: Caller, nowMs: number): MaybePromise<boolean> {
    const { connections, elsewhere, heardMs, limits: { connections: most = Infinity } } = caller;
    if (connections >= most) return false;
    const isFarBelow = nowMs - heardMs < 2 * REPORT_MS && connections + elsewhere < most / 2;
    if (most < Infinity && !isFarBelow) return this.#askTwice(caller);
    this.#count(caller, 1);
    return true;
  }

  /** Releases a connection that `open` has counted. */
  leave(caller: Caller): void {
    this.#count(caller, -1);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #count(caller: Caller, change: number): void {
    caller.connections += change;
    if (caller.limits.connections === undefined) return;
    this.#connections += change;
    this.note(caller, true, this.#clock.monotonicMs());
  }

  async #askTwice(caller: Caller): Promise<boolean> {
    if (await this.#ask(caller)) return true;
    await pause(this.#clock, MOVE_MS);
    return await this.#ask(caller);
  }

  #ask(caller: Caller): Promise<boolean> {
    return new Promise((resolve) => {
      let isDecided = false;
      const grant: Grant = (isGranted) => {
        if (isDecided) return;
        isDecided = true;
        timer.cancel();
        this.#wanted.get(caller)?.delete(grant);
        const isOpen = isGranted && caller.connections < (caller.limits.connections ?? Infinity);
        if (isOpen) this.#count(caller, 1);
        resolve(isOpen);
      };
      // Allow the connection if the cluster doesn't reply in time: the caller's other
      // connections may have been on the node that doesn't respond.
      const timer = this.#clock.setTimer(GRANT_MS_MAX, () => grant(true));
      this.#wanted.set(caller, (this.#wanted.get(caller) ?? new Set()).add(grant));
      this.note(caller, true, this.#clock.monotonicMs());
    });
  }

  #schedule(isUrgent: boolean): void {
    this.#isUrgent ||= isUrgent;
    if (this.#isReporting || this.#isClosed) return;
    this.#timer?.cancel();
    const sinceMs = this.#clock.monotonicMs() - this.#reportedMs;
    const delayMs = this.#isUrgent ? Math.max(0, URGENT_MS - sinceMs) : REPORT_MS;
    this.#timer = this.#clock.setTimer(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#isReporting = true;
    this.#isUrgent = false;
    await this.#report().catch(this.#onError);
    this.#isReporting = false;
    this.#timer = undefined;
    if (this.#changed.size + this.#connections > 0) this.#schedule(this.#changed.size > USES_MAX);
  }

  async #report(): Promise<void> {
    const nowMs = this.#reportedMs = this.#clock.monotonicMs();
    // Callers with pending connection requests go first.
    const callers = new Set(this.#wanted.keys().take(USES_MAX));
    for (const caller of this.#changed.values().take(USES_MAX - callers.size)) callers.add(caller);
    const asked = Array.from(callers, (caller) => this.#takeUse(caller, nowMs));
    if (this.#changed.size > 0) this.#isUrgent = true;
    const from = this.#from ??= newId({ random: this.#random });
    const result = await this.#access.ask(0, "usage", { from, uses: asked.map(({ use }) => use) });
    const totals = isUnavailable(result) ? [] : result.totals;
    for (const [at, one] of asked.entries()) this.#learn(one, totals[at]);
    if (isUnavailable(result) || !result.isFirst) return;
    for (const caller of this.#all()) {
      const isCounted = caller.connections > 0 && caller.limits.connections !== undefined;
      if (isCounted) this.note(caller, true, nowMs);
    }
  }

  #takeUse(caller: Caller, nowMs: number): ReportedCaller {
    const grants = [...this.#wanted.get(caller) ?? []];
    const use = {
      id: caller.id,
      requestsUs: caller.requests?.report() ?? 0,
      bytesUs: caller.bytes?.report() ?? 0,
      ageMs: Math.max(0, Math.ceil(nowMs - (caller.unreportedSinceMs ?? nowMs))),
      connections: caller.limits.connections === undefined ? 0 : caller.connections,
      wanted: grants.length,
      most: caller.limits.connections ?? 0,
    };
    caller.unreportedSinceMs = undefined;
    this.#changed.delete(caller);
    this.#wanted.delete(caller);
    return { caller, use, grants };
  }

  /**
   * Updates a caller with its cluster-wide usage, which the reply to a report contains.
   *
   * @param total undefined if the report got no reply
   */
  #learn({ caller, use, grants }: ReportedCaller, total: Total | undefined): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [at, grant] of grants.entries()) grant(at < (total?.granted ?? Infinity));
    // Schedule another report if the cluster's count of this caller's connections may now be
    // wrong: the report got no reply, or the cluster has just granted new connections.
    const isUnsure = total === undefined ? use.most > 0 : total.granted > 0;
    if (isUnsure) this.note(caller, false, nowMs);
    if (total === undefined) return;
    caller.requests?.learn(total.requestsUs, nowMs);
    caller.bytes?.learn(total.bytesUs, nowMs);
    caller.elsewhere = total.elsewhere;
    caller.heardMs = nowMs;
  }
}

/** A caller's entry in a report, with its pending connection requests. */
interface ReportedCaller {
  readonly caller: Caller;
  readonly use: Use;
  readonly grants: readonly Grant[];
}
