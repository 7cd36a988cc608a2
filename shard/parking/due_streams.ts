import type { Group } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { dueInMs, DueScan, type GroupState, LOOKAHEAD_MS, type Stream } from "../../stream/mod.ts";
import { TimeSlices } from "../time_slices.ts";

/**
 * Maximum number of streams per group that were loaded from tables and still wait to be expired,
 * trimmed or folded. A new retention limit can make millions of streams due at once.
 */
const WAITING_MAX = 500;
const WAITING_MAX_IF_SHORT = 50;

/**
 * If the loaded streams make no progress for this long, for example because a fold has failed, they
 * no longer count against `WAITING_MAX`.
 */
const STUCK_MS = 30_000;

/**
 * Above this fraction of the state limit, streams aren't loaded if they would then stay in memory.
 */
const GROWING_PART_MAX = 3 / 4;

/** Longest time for one group, before the others get their turn. */
const TURN_MS = 20;

/** On a leader: loads the parked streams that are about to expire, or have to be trimmed or folded. */
export class DueStreams {
  readonly #group: Group;
  readonly #clock: Clock;
  readonly #scans = new WeakMap<GroupState, DueScan>();
  #waiting: Stream[] = [];
  #progressMs = 0;

  constructor(group: Group, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /**
   * Loads parked streams that need work, and resolves to whether more of them remain. Returns
   * undefined if there is nothing to load.
   */
  load(usedPart: number): Promise<boolean> | undefined {
    const group = this.#group;
    if (group.state.streams.parked > 0 && group.leads && group.ready) {
      return this.#load(group, usedPart < GROWING_PART_MAX);
    }
    this.#waiting.length = 0;
  }

  async #load(group: Group, mayGrow: boolean): Promise<boolean> {
    const { state } = group, clock = this.#clock, nowMs = clock.monotonicMs();
    const time = group.time.asOf(nowMs), slices = new TimeSlices(clock);
    const left = this.#waiting.filter((one) =>
      !one.ended && dueInMs(state, one, time) <= LOOKAHEAD_MS
    );
    if (left.length < this.#waiting.length) this.#progressMs = nowMs;
    const waiting = this.#waiting = nowMs - this.#progressMs < STUCK_MS ? left : [];
    if (waiting.length === 0) this.#progressMs = nowMs;
    const most = group.isMemoryShort ? WAITING_MAX_IF_SHORT : WAITING_MAX;
    if (waiting.length >= most) return false;
    const scan = this.#scans.get(state) ?? new DueScan(state);
    this.#scans.set(state, scan);
    for (const loaded of scan.load(time, mayGrow)) {
      for (const stream of loaded) {
        // mark: a parked stream is loaded because it is due
        waiting.push(stream);
        group.requestTick();
      }
      if (slices.isOver) await slices.yieldToEventLoop();
      if (waiting.length >= most || group.state !== state) break;
      if (clock.monotonicMs() - nowMs > TURN_MS) return true;
    }
    return false;
  }
}
