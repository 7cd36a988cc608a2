import type { CommandResult } from "../../group/mod.ts";
import type { Clock, LogLine } from "../../io/mod.ts";
import type { Command } from "../../stream/mod.ts";
import type { BoundFacts } from "../facts.ts";
import { FloodDetector } from "./flood_detector.ts";
import { addsBytes } from "./hot_bytes.ts";
import { Reserve } from "./reserve.ts";

/**
 * The default of `--max-append-wait`. If even the fastest writes wait longer than this, the shard
 * is overloaded and begins to refuse writes.
 */
export const APPEND_WAIT_MS_MAX = 300;
/** A queue that has lasted this long is a standing queue: a sign of overload, not of a burst. */
const STANDING_MS = 150;
/**
 * How many checks in a row must find long waits before the shard counts as overloaded. One isn't
 * enough, because the process may just have been suspended.
 */
const STANDING_CHECKS = 2;
/** How often the queue is checked. */
const CHECK_MS = 50;
/** After this time without refusals, all writes are accepted again. */
const RELEASE_MS = 1_000;
/** Weight of the latest interval in the average rate of finished writes. */
const RATE_SHARE = 1 / 4;
/** The time over which the shard's capacity (finished writes per ms) is averaged. */
const CAPACITY_WINDOW_MS = 1_000;
const CAPACITY_CHECK_MS_MAX = 80;
/**
 * Most writes in progress, whatever they wait for. Each takes about 10 KiB in addition to its body.
 */
export const IN_FLIGHT_MAX = 16_384;
/**
 * This many writes are accepted as long as the event loop is on time. Disks and other nodes take
 * their time even if few writes wait for them. A limit below the number of writes in progress would
 * lower the rate, which would lower the limit again. If the event loop is late, this doesn't apply,
 * and the minimum is lower.
 */
const IN_FLIGHT_MIN = 512;

/**
 * The size of the reserve: how many writes above the limit are accepted per `RESERVE_MS`. Only
 * streams with little traffic can use it.
 */
const RESERVE_WRITES = 1_024;
const RESERVE_MS = 1_000;
/** Forwarded writes above the limit that are accepted while writes wait in queues. */
const FORWARDED_WHILE_QUEUED = 2_048;

/** If a tick is at least this late, the event loop is so busy that requests have to wait for it. */
const BUSY_LATE_MS = 4;

/** The start time that `enter()` returns for a write that isn't timed. */
const UNTIMED = -1;

/** A queue of writes in front of an {@linkcode Admission}. */
export interface WriteQueue {
  readonly size: number;
  /** When the oldest queued write arrived; undefined if the queue is empty. */
  readonly oldestMs: number | undefined;
  /** Called when a write has finished. */
  onFinish(): void;
  /** Called at each tick. @param isCpuBound whether the tick was late */
  onTick(nowMs: number, isCpuBound: boolean): void;
}

/**
 * Accepts writes, or refuses them before any work is done, so that accepted writes finish in
 * time.
 *
 * This depends on how long writes wait, not on their number: a thousand clients that get results
 * within milliseconds are fine. The shortest wait in an interval distinguishes a standing queue
 * from a burst, as in CoDel (RFC 8289). If even the fastest writes have waited too long for several
 * intervals, more writes arrive than are finished. From then on, only as many are accepted as can
 * be finished within the allowed time (Little's law), until no write had to be refused for a while.
 *
 * The wait is measured from the arrival of a write's body to its result, for one write per tick.
 * The others are only counted. Writes also wait before that, while the event loop is busy; this
 * shows in how late ticks are.
 */
export class Admission {
  /** How many writes were refused. */
  refused = 0;
  /** Whether requests had to wait at the last tick, for the event loop or for many other writes. */
  isBusy = false;
  /**
   * How many writes finish per millisecond if the shard spends no time on rejections. Long event loop
   * turns hardly count: rejections cause them, and a lower estimate would cause more rejections.
   */
  capacityPerMs = 0;
  /** The writes that wait for capacity, if the shard serves clients. */
  queue: WriteQueue | undefined;
  /** The value of `--max-append-wait`. */
  readonly waitMsMax: number;
  readonly #flood = new FloodDetector();
  readonly #clock: Clock;
  readonly #log: LogLine;
  #inFlight = 0;
  #inFlightMax = IN_FLIGHT_MAX;
  /**
   * How many more writes can be accepted before the next tick calculates this again. Writes whose
   * body is still arriving don't count.
   */
  #room = IN_FLIGHT_MAX;
  /** Whether the next write is timed. Each tick sets this. */
  #wantsTime = true;
  #leastMs = Infinity;
  #completed = 0;
  #perMs = 0;
  #ticks = 0;
  #lateMs = 0;
  #checkedMs: number;
  /** When the current overload began. The next field counts the checks that have confirmed it. */
  #standingSinceMs = 0;
  #standingChecks = 0;
  #isLimiting = false;
  /** Whether the oldest queued write had waited too long at the last tick. */
  #isQueueLate = false;
  /** Writes that have found no room, and were refused or had to wait. */
  #overflows = 0;
  #overflowsAtCheck = 0;
  #overflowLastMs = 0;
  #reserve = new Reserve(RESERVE_WRITES);
  #reserveSinceMs = 0;
  /**
   * URLs whose request body was read in this interval although the shard was full. Further
   * requests for these URLs are refused without reading their bodies.
   */
  readonly #seen = new Set<string>();
  /** Whether other shards or nodes have sent writes in this interval, and in the one before. */
  #forwarded = { now: false, before: false };

  constructor(clock: Clock, log: LogLine, waitMsMax: number = APPEND_WAIT_MS_MAX) {
    this.#clock = clock;
    this.#log = log;
    this.waitMsMax = waitMsMax;
    this.#checkedMs = clock.monotonicMs();
  }

  /** Whether a new write from a client is in excess of the shard's capacity. This check is cheap. */
  get full(): boolean {
    return this.#room <= 0 || this.#isQueueLate;
  }

  /** Whether {@linkcode Admission.admits} would accept a write. */
  get hasRoom(): boolean {
    return this.#room > 0;
  }

  /** The number of writes in progress. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** Whether rejections are so frequent that excess writes should wait instead. */
  get isFlooded(): boolean {
    return this.#flood.isFlooded;
  }

  /**
   * Whether to reject a write before reading its body, which is much cheaper. Returns false if the
   * write may come from a client that hasn't caused the overload.
   */
  refusesUnread(url: string): boolean {
    if (!this.full || this.#forwarded.now || this.#forwarded.before) return false;
    if (this.#seen.has(url) || this.#seen.size >= RESERVE_WRITES) return !this.reject();
    this.#seen.add(url);
    return false;
  }

  /**
   * Accepts a write to a stream, or counts it as refused. Streams with little traffic can use the
   * reserve while others flood the shard. Their writes count against the limit for the others.
   *
   * @param more how many writes above the limit are accepted in any case
   */
  admitsTo(key: string, more = 0): boolean {
    return this.admits(this.#room + more <= 0 && this.takeFromReserve(key) ? Infinity : more);
  }

  /**
   * Accepts a write above the limit if its stream has little traffic. If this returns false, the
   * write isn't counted as rejected.
   */
  admitsFromReserve(key: string): boolean {
    return this.takeFromReserve(key) && this.admits(Infinity);
  }

  /** Counts a write against the reserve. Returns false if its stream has used up its share. */
  takeFromReserve(key: string): boolean {
    return this.#inFlight < IN_FLIGHT_MAX + RESERVE_WRITES && this.#reserve.take(key, 1);
  }

  /**
   * Accepts another write, or counts it as refused.
   *
   * @param more how many writes above the limit are accepted
   */
  admits(more = 0): boolean {
    if (this.#room + more <= 0) return this.reject();
    this.#room--;
    return true;
  }

  /** Counts a rejected write. */
  reject(): false {
    this.refused++;
    this.countRejection();
    return false;
  }

  /** Counts a rejection toward a flood. Call it for writes that are rejected before they get here. */
  countRejection(): void {
    this.#overflows++;
    this.#flood.countRejection();
  }

  /**
   * Whether to accept a write that another shard or node has forwarded. Refusing it here
   * costs more than refusing it there, so twice as many are accepted.
   */
  admitsForwarded(key?: string): boolean {
    this.#forwarded.now = true;
    // If writes queue here, they probably do at the origin too, so a rejection would come late.
    const hasWaited = Boolean(this.queue?.size);
    const wanted = Math.max(this.#inFlightMax, hasWaited ? FORWARDED_WHILE_QUEUED : 0);
    const more = Math.min(wanted, IN_FLIGHT_MAX - this.#inFlightMax);
    return key === undefined ? this.admits(more) : this.admitsTo(key, more);
  }

  /** Counts a write whose body has arrived. Pass the result to {@linkcode Admission.leave}. */
  enter(): number {
    this.#inFlight++;
    if (!this.#wantsTime) return UNTIMED;
    this.#wantsTime = false;
    return this.#clock.monotonicMs();
  }

  /**
   * Records the end of a write.
   *
   * @param decided whether the group decided the write. If not, its latency is ignored
   * @param isForwarded whether the write came from another shard or node
   */
  leave(enteredMs: number, decided: boolean, isForwarded = false): void {
    this.#inFlight--;
    this.#room++;
    this.queue?.onFinish();
    if (!decided) return;
    this.#completed++;
    if (!isForwarded) this.#flood.countSuccess();
    if (enteredMs === UNTIMED) return;
    const waitedMs = this.#clock.monotonicMs() - enteredMs;
    if (waitedMs < this.#leastMs) this.#leastMs = waitedMs;
  }

  /** Figures for operators. */
  facts(): BoundFacts {
    return { now: this.#inFlight, max: this.#inFlightMax, refused: this.refused };
  }

  /** Call this on each tick. @param lateMs how late the tick is */
  tick(nowMs: number, lateMs: number): void {
    this.#wantsTime = true;
    this.#ticks++;
    this.isBusy = lateMs >= BUSY_LATE_MS || this.#isLimiting || this.#inFlight >= IN_FLIGHT_MIN;
    this.#lateMs += Math.max(0, lateMs);
    // Subtract this tick's lateness from the wait of the oldest write, because the process may have
    // been suspended rather than overloaded.
    this.#isQueueLate = nowMs - lateMs - (this.queue?.oldestMs ?? Infinity) > this.waitMsMax;
    const isRejectingMany = this.isFlooded && this.#overflows > this.#overflowsAtCheck;
    if ((this.#isQueueLate || isRejectingMany) && !this.#isLimiting) this.#startLimiting(nowMs);
    if (nowMs - this.#checkedMs >= CHECK_MS) this.#check(nowMs);
    this.#room = this.#inFlightMax - this.#inFlight;
    this.#flood.tick(nowMs, this.queue?.size ?? 0);
    this.queue?.onTick(nowMs, lateMs >= BUSY_LATE_MS);
    if (nowMs - this.#reserveSinceMs < RESERVE_MS) return;
    this.#reserveSinceMs = nowMs;
    this.#reserve = new Reserve(RESERVE_WRITES);
    this.#seen.clear();
    this.#forwarded = { now: false, before: this.#forwarded.now };
  }

  #check(nowMs: number): void {
    const elapsedMs = nowMs - this.#checkedMs;
    const meanLateMs = this.#lateMs / this.#ticks;
    this.#perMs += RATE_SHARE * (this.#completed / elapsedMs - this.#perMs);
    const countedMs = Math.min(elapsedMs, CAPACITY_CHECK_MS_MAX);
    this.capacityPerMs += (this.#completed - this.capacityPerMs * countedMs) / CAPACITY_WINDOW_MS;
    const inTime = this.#completedInTime(meanLateMs);
    if (this.#hasStandingQueue(meanLateMs) && !this.#isLimiting) {
      const standing = nowMs - this.#standingSinceMs >= STANDING_MS;
      // Require several checks. If the process was only interrupted once, the writes that this
      // delayed have finished by the last of them.
      const isOverloaded = standing && this.#standingChecks >= STANDING_CHECKS;
      if (isOverloaded && this.#inFlight > inTime) this.#startLimiting(nowMs);
    }
    if (this.#isLimiting) this.#adjust(nowMs, inTime);
    this.#overflowsAtCheck = this.#overflows;
    this.#checkedMs = nowMs;
    this.#leastMs = Infinity;
    this.#completed = this.#ticks = this.#lateMs = 0;
  }

  /** Whether even the fastest writes have waited too long, which is the sign of overload. */
  #hasStandingQueue(lateMs: number): boolean {
    // No write has finished in this interval, so no wait was measured. Keep the last verdict.
    if (this.#leastMs === Infinity && this.#inFlight > 0) {
      if (this.#standingChecks > 0) this.#standingChecks++;
      return this.#standingChecks > 0;
    }
    if (this.#leastMs === Infinity || this.#leastMs + lateMs <= this.waitMsMax) {
      this.#standingChecks = 0;
      return false;
    }
    if (this.#standingChecks === 0) this.#standingSinceMs = this.#checkedMs;
    this.#standingChecks++;
    return true;
  }

  #startLimiting(nowMs: number): void {
    this.#isLimiting = true;
    this.#overflowLastMs = nowMs;
    const perSecond = Math.round(this.#perMs * 1000);
    this.#log(
      `overloaded: at ${perSecond} writes per second, writes wait longer than ${this.waitMsMax} ms; ` +
        "the node refuses some of them",
      "warn",
    );
  }

  /**
   * Estimates how many writes the shard can finish within the allowed waiting time. That many
   * writes are always accepted.
   */
  #completedInTime(lateMs: number): number {
    const finished = this.#perMs * (this.waitMsMax - lateMs);
    const least = IN_FLIGHT_MIN * Math.min(1, this.waitMsMax / lateMs);
    return Math.floor(Math.min(IN_FLIGHT_MAX, Math.max(least, finished)));
  }

  #adjust(nowMs: number, inTime: number): void {
    const hasExcess = this.#overflows > this.#overflowsAtCheck || this.#isQueueLate;
    if (hasExcess) this.#overflowLastMs = nowMs;
    if (nowMs - this.#overflowLastMs >= RELEASE_MS) {
      this.#isLimiting = false;
      this.#standingChecks = 0;
      this.#inFlightMax = IN_FLIGHT_MAX;
      this.#log(
        `no longer overloaded: this core has refused ${this.refused} writes since the node started, ` +
          "not counting those over a caller's fair share",
      );
      return;
    }
    this.#inFlightMax = inTime;
  }
}

/** Proposes commands to groups. `GroupAccess` is one implementation. */
export interface Proposer {
  propose(group: number, command: Command, done: (result: CommandResult) => void): void;
}

/**
 * Proposes a command from another shard or node if there is room. Commands that add no data are
 * always accepted, because they may free memory.
 */
export function proposeAdmitted(
  groups: Proposer,
  admission: Admission,
  group: number,
  command: Command,
  done: (result: CommandResult) => void,
): void {
  if (!addsBytes(command)) return groups.propose(group, command, done);
  const key = command.type === "append" || command.type === "create" ? command.key : undefined;
  if (!admission.admitsForwarded(key)) return done({ unavailable: "overloaded" });
  const entered = admission.enter();
  groups.propose(group, command, (result) => {
    admission.leave(entered, !("unavailable" in result), true);
    done(result);
  });
}
