import type { Clock, LogLine } from "../io/mod.ts";
import { ClockSkew, WALL_OFFSET_MS_MAX } from "../peer/mod.ts";
import { duration } from "../protocol/mod.ts";
import type { Peers } from "./rpc/peers.ts";

/** A clock with the time in ms since the Unix epoch; undefined if it can't be trusted. */
export interface Wall {
  /** Returns the time. @param voters the group's voter count, if the caller is its leader */
  nowMs(voters?: number): number | undefined;
}

/** How often the log reports a wrong clock. */
const TELL_MS = 60_000;
/**
 * After this time, all running nodes can be assumed to have connected, and a leader that is cut
 * off from its majority to have stepped down.
 */
const CONNECT_MS = 5_000;

/**
 * The time that a majority of the cluster's clocks agrees on. This is this node's own clock if it
 * is one of them, or the only one.
 *
 * A group can keep working while half of all nodes are down, if they aren't its voters. Its leader
 * then uses only the clocks of the remaining nodes.
 */
export class AgreedClock implements Wall {
  readonly #clock: Clock;
  readonly #peers: Peers;
  readonly #others: () => readonly number[];
  readonly #log: LogLine;
  readonly #own: Wall;
  readonly #skew = new ClockSkew();
  #toldMs = -Infinity;
  /** Since when fewer than a majority of nodes have been connected, on the monotonic clock. */
  #fewSinceMs: number | undefined;

  /**
   * @param others returns the ids of all other nodes of the cluster, which can change
   * @param own the time while there are no others
   */
  constructor(
    clock: Clock,
    peers: Peers,
    others: () => readonly number[],
    log: LogLine,
    own: Wall = { nowMs: () => clock.wallMs() },
  ) {
    this.#clock = clock;
    this.#peers = peers;
    this.#others = others;
    this.#log = log;
    this.#own = own;
  }

  /**
   * Returns the time that a majority of nodes agree on, in ms since the Unix epoch. Undefined if
   * too few nodes are connected or agree.
   */
  nowMs(voters?: number): number | undefined {
    if (this.#others().length === 0) return this.#own.nowMs();
    // How far each node's clock is ahead of this node's. The 0 stands for this node itself.
    const offsets = [0, ...this.#offsets().values()];
    const majority = Math.floor(this.#counted(offsets.length, voters) / 2) + 1;
    if (offsets.length < majority) return undefined;
    if (majority === 1) return this.#own.nowMs();
    const agreeing = offsets.filter((offsetMs) => Math.abs(offsetMs) <= WALL_OFFSET_MS_MAX);
    const agree = agreeing.length >= majority;
    this.#skew.observe(agree, this.#clock.monotonicMs());
    if (agree) return this.#clock.wallMs();
    const agreedMs = earliestOfMost(offsets, majority);
    if (this.#skew.hasLasted) this.#tell(agreedMs);
    return agreedMs === undefined ? undefined : this.#clock.wallMs() + agreedMs;
  }

  /**
   * Returns the number of nodes of which a majority must agree on the time.
   *
   * @param connected the number of connected nodes, including this one
   */
  #counted(connected: number, voters: number | undefined): number {
    const all = this.#others().length + 1, nowMs = this.#clock.monotonicMs();
    this.#fewSinceMs = 2 * connected > all ? undefined : this.#fewSinceMs ?? nowMs;
    const stayAway = nowMs - (this.#fewSinceMs ?? nowMs) >= CONNECT_MS;
    return stayAway && voters !== undefined ? Math.max(connected, voters) : all;
  }

  /** How far the clocks of connected nodes are ahead of this node's, by node. */
  #offsets(): Map<number, number> {
    const offsets = new Map<number, number>();
    for (const nodeId of this.#others()) {
      const offsetMs = this.#peers.peer(nodeId)?.wallOffsetMs;
      if (offsetMs !== undefined) offsets.set(nodeId, offsetMs);
    }
    return offsets;
  }

  /**
   * @param aheadMs how far the clocks of most nodes are ahead of this one; undefined if they don't
   * agree
   */
  #tell(aheadMs: number | undefined): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#toldMs < TELL_MS) return;
    this.#toldMs = nowMs;
    const what = aheadMs === undefined
      ? `the clocks of the nodes differ by more than ${WALL_OFFSET_MS_MAX / 1_000} s: compared ` +
        `to this node, ${Array.from(this.#offsets(), ofNode).join(", ")}`
      : `the clock of this node is ${duration(Math.abs(aheadMs))} ` +
        `${aheadMs > 0 ? "behind" : "ahead of"} the clocks of most nodes`;
    this.#log(`${what}; check the time synchronization`, "warn");
  }
}

function ofNode([nodeId, aheadMs]: [number, number]): string {
  return `node ${nodeId} is ${duration(Math.abs(aheadMs))} ${aheadMs < 0 ? "behind" : "ahead"}`;
}

/**
 * Finds `count` clocks that agree with each other, and returns the offset of the earliest one.
 * Undefined if there aren't that many.
 */
function earliestOfMost(offsets: number[], count: number): number | undefined {
  offsets.sort((a, b) => a - b);
  return offsets.find((first, at) => {
    const last = offsets[at + count - 1];
    return last !== undefined && last - first <= WALL_OFFSET_MS_MAX;
  });
}

/**
 * At startup, a wall clock that is more than this ahead of the newest stored timestamp isn't
 * trusted at once.
 */
const OFF_MS_MAX = 31 * 24 * 3_600_000;
/** If the wall clock shifts by more than this relative to the monotonic clock, it has been set. */
export const JUMP_MS = 1_000;
/** After the wall clock jumps ahead, it must stay ahead for this long before it is trusted. */
const SETTLE_MS = 5 * 60_000;
/** A warning is logged if the wall clock is more than this behind the newest stored timestamp. */
const BEHIND_MS = 60_000;

/**
 * The clock of a single node, which can't be compared with others.
 *
 * Machines without a battery start in the past. Others are hours or years ahead, and are corrected
 * seconds after the boot. Virtual machines are restored. So a jump ahead only counts after some
 * time. A jump back counts immediately: at worst, streams end late.
 *
 * A machine's sleep looks like a jump ahead if the monotonic clock stops meanwhile. But the uptime
 * goes on, and setting the clock doesn't change it. So that part of a jump counts immediately.
 */
export class OwnClock {
  readonly #clock: Clock;
  readonly #log: LogLine;
  /** How far the trusted time is ahead of the monotonic clock. */
  #offset: number;
  #jumpedMs: number | undefined;
  /** How far the wall clock was ahead of the monotonic clock at the last call. */
  #seenOffset: number;
  /** How far the uptime was ahead of the monotonic clock at the last jump, or at the start. */
  #uptimeOffset: number | undefined;

  /** @param lastStampMs the latest time in the data; 0 if there is none */
  constructor(clock: Clock, lastStampMs: number, log: LogLine) {
    this.#clock = clock;
    this.#log = log;
    const wallMs = clock.wallMs();
    const isDoubtful = lastStampMs > 0 && wallMs - lastStampMs > OFF_MS_MAX;
    this.#offset = (isDoubtful ? lastStampMs : wallMs) - clock.monotonicMs();
    this.#seenOffset = wallMs - clock.monotonicMs();
    this.#uptimeOffset = uptimeOffsetOf(clock);
    if (wallMs < lastStampMs - BEHIND_MS) {
      log(
        `the clock says ${nameOf(wallMs)}, which is ${duration(lastStampMs - wallMs)} before the ` +
          `newest data (${nameOf(lastStampMs)}): it is wrong now, or was wrong then`,
        "warn",
      );
    }
  }

  /** Returns the trusted time, in ms since the Unix epoch. */
  nowMs(): number {
    const monotonicMs = this.#clock.monotonicMs();
    const wallMs = this.#clock.wallMs();
    const offset = wallMs - monotonicMs;
    if (Math.abs(offset - this.#seenOffset) > JUMP_MS) this.#offset += this.#takeSleptMs();
    this.#seenOffset = offset;
    if (offset - this.#offset > JUMP_MS) {
      if (this.#jumpedMs === undefined) this.#tell(wallMs, offset - this.#offset);
      this.#jumpedMs ??= monotonicMs;
      if (monotonicMs - this.#jumpedMs < SETTLE_MS) return monotonicMs + this.#offset;
    }
    this.#jumpedMs = undefined;
    this.#offset = offset;
    return wallMs;
  }

  /** Returns how long the machine has slept since the last jump; 0 if that is unknown. */
  #takeSleptMs(): number {
    const before = this.#uptimeOffset, now = uptimeOffsetOf(this.#clock);
    this.#uptimeOffset = now;
    if (before === undefined || now === undefined) return 0;
    // Deno's uptime has whole seconds, so a smaller gain proves nothing.
    return now - before > JUMP_MS ? now - before : 0;
  }

  #tell(wallMs: number, aheadMs: number): void {
    this.#log(
      `the clock says ${nameOf(wallMs)}, which is ${duration(aheadMs)} later than expected; the ` +
        `node follows it in ${SETTLE_MS / 60_000} min unless it is corrected`,
      "warn",
    );
  }
}

function uptimeOffsetOf(clock: Clock): number | undefined {
  const uptimeMs = clock.uptimeMs?.();
  return uptimeMs === undefined ? undefined : uptimeMs - clock.monotonicMs();
}

function nameOf(ms: number): string {
  return new Date(ms).toISOString();
}
