import { type Clock, pause, type Random, type Timer } from "../../io/mod.ts";
import { newId } from "../../node/formation/store.ts";
import { isUnavailable } from "../../node/routing/cluster.ts";
import type { GroupAccess, MaybePromise, Total, Use } from "../../shard/mod.ts";
import type { Sender } from "./sender.ts";

/** Time between two reports, if nobody is close to a limit. */
const REPORT_MS = 1_000;
/** The shortest time between two reports. */
const URGENT_MS = 10;
/** Most senders in a report. The others are in the next one. */
const USES_MAX = 1_000;
/** If the cluster takes longer to allow a connection, the shard decides by what it knows. */
const GRANT_MS_MAX = 250;
/** A client may have moved here from another shard, which needs this long to report that. */
const MOVE_MS = 5 * URGENT_MS;

/** Gets whether a connection can be opened. */
type Grant = (isGranted: boolean) => void;

/**
 * Makes limits hold for the whole cluster: reports what senders have used on this shard, and learns
 * what they have used on others. One report is about many senders, and only requests for a live read
 * wait for one. If the cluster doesn't reply, each shard applies the limits by itself.
 */
export class Reports {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #access: Pick<GroupAccess, "ask">;
  readonly #all: () => Iterable<Sender>;
  readonly #onError: (reason: unknown) => void;
  #from: string | undefined;
  /** Senders with something to report. */
  readonly #changed = new Set<Sender>();
  /** Connections that wait for the next report. */
  readonly #wanted = new Map<Sender, Set<Grant>>();
  /** Connections that count against a limit. While there are any, the shard must keep reporting. */
  #connections = 0;
  #timer: Timer | undefined;
  #isUrgent = false;
  #isReporting = false;
  #reportedMs = -Infinity;
  #isClosed = false;

  /** @param all returns all senders of the shard */
  constructor(
    { clock, random, access }: { clock: Clock; random: Random; access: Pick<GroupAccess, "ask"> },
    all: () => Iterable<Sender>,
    onError: (reason: unknown) => void,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#access = access;
    this.#all = all;
    this.#onError = onError;
  }

  /** Notes that a sender has used something. */
  note(sender: Sender, isUrgent: boolean, nowMs: number): void {
    if (sender.unreportedSinceMs === undefined) {
      sender.unreportedSinceMs = nowMs;
      this.#changed.add(sender);
    }
    if (this.#timer === undefined || (isUrgent && !this.#isUrgent)) this.#schedule(isUrgent);
  }

  /** Counts a live read of a sender, unless it has as many as it can have. */
  open(sender: Sender, nowMs: number): MaybePromise<boolean> {
    const { connections, elsewhere, heardMs, limits: { connections: most = Infinity } } = sender;
    if (connections >= most) return false;
    const isFarBelow = nowMs - heardMs < 2 * REPORT_MS && connections + elsewhere < most / 2;
    if (most < Infinity && !isFarBelow) return this.#askTwice(sender);
    this.#count(sender, 1);
    return true;
  }

  /** Ends a live read. */
  leave(sender: Sender): void {
    this.#count(sender, -1);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #count(sender: Sender, change: number): void {
    sender.connections += change;
    if (sender.limits.connections === undefined) return;
    this.#connections += change;
    this.note(sender, true, this.#clock.monotonicMs());
  }

  async #askTwice(sender: Sender): Promise<boolean> {
    if (await this.#ask(sender)) return true;
    await pause(this.#clock, MOVE_MS);
    return await this.#ask(sender);
  }

  #ask(sender: Sender): Promise<boolean> {
    return new Promise((resolve) => {
      let isDecided = false;
      const grant: Grant = (isGranted) => {
        if (isDecided) return;
        isDecided = true;
        timer.cancel();
        this.#wanted.get(sender)?.delete(grant);
        const isOpen = isGranted && sender.connections < (sender.limits.connections ?? Infinity);
        if (isOpen) this.#count(sender, 1);
        resolve(isOpen);
      };
      // Connections that it had elsewhere may have been on the node that doesn't reply.
      const timer = this.#clock.setTimer(GRANT_MS_MAX, () => grant(true));
      this.#wanted.set(sender, (this.#wanted.get(sender) ?? new Set()).add(grant));
      this.note(sender, true, this.#clock.monotonicMs());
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
    // Those that wait come first.
    const senders = new Set(this.#wanted.keys().take(USES_MAX));
    for (const sender of this.#changed.values().take(USES_MAX - senders.size)) senders.add(sender);
    const asked = Array.from(senders, (sender) => this.#takeUse(sender, nowMs));
    if (this.#changed.size > 0) this.#isUrgent = true;
    const from = this.#from ??= newId({ random: this.#random });
    const result = await this.#access.ask(0, "usage", { from, uses: asked.map(({ use }) => use) });
    const totals = isUnavailable(result) ? [] : result.totals;
    for (const [at, one] of asked.entries()) this.#learn(one, totals[at]);
    if (isUnavailable(result) || !result.isFirst) return;
    for (const sender of this.#all()) {
      const isCounted = sender.connections > 0 && sender.limits.connections !== undefined;
      if (isCounted) this.note(sender, true, nowMs);
    }
  }

  #takeUse(sender: Sender, nowMs: number): ReportedSender {
    const grants = [...this.#wanted.get(sender) ?? []];
    const use = {
      id: sender.id,
      requestsUs: sender.requests?.report() ?? 0,
      bytesUs: sender.bytes?.report() ?? 0,
      ageMs: Math.max(0, Math.ceil(nowMs - (sender.unreportedSinceMs ?? nowMs))),
      connections: sender.limits.connections === undefined ? 0 : sender.connections,
      wanted: grants.length,
      most: sender.limits.connections ?? 0,
    };
    sender.unreportedSinceMs = undefined;
    this.#changed.delete(sender);
    this.#wanted.delete(sender);
    return { sender, use, grants };
  }

  /** @param total undefined if the cluster hasn't replied */
  #learn({ sender, use, grants }: ReportedSender, total: Total | undefined): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [at, grant] of grants.entries()) grant(at < (total?.granted ?? Infinity));
    // The cluster may count other connections than there are.
    const isUnsure = total === undefined ? use.most > 0 : total.granted > 0;
    if (isUnsure) this.note(sender, false, nowMs);
    if (total === undefined) return;
    sender.requests?.learn(total.requestsUs, nowMs);
    sender.bytes?.learn(total.bytesUs, nowMs);
    sender.elsewhere = total.elsewhere;
    sender.heardMs = nowMs;
  }
}

/** A sender in a report. */
interface ReportedSender {
  readonly sender: Sender;
  readonly use: Use;
  readonly grants: readonly Grant[];
}
