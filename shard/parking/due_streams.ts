import type { Group } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { dueInMs, DueScan, type GroupState, LOOKAHEAD_MS, type Stream } from "../../stream/mod.ts";
import { TimeSlices } from "../time_slices.ts";

/** Most loaded streams of a group that wait for their turn. A new limit can make millions due. */
const WAITING_MAX = 500;
const WAITING_MAX_IF_SHORT = 50;

/** A stream that is still due after this time, such as one with a failed fold, no longer counts. */
const PATIENCE_MS = 30_000;

/** Longest time for one group, before the others get their turn. */
const TURN_MS = 20;

/** On a leader: loads the parked streams that are about to expire, or have to be trimmed or folded. */
export class DueStreams {
  readonly #group: Group;
  readonly #clock: Clock;
  readonly #scans = new WeakMap<GroupState, DueScan>();
  #waiting: { readonly stream: Stream; readonly sinceMs: number }[] = [];

  constructor(group: Group, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  /** Returns whether there is more to do at once; undefined if there is nothing to look at. */
  load(): Promise<boolean> | undefined {
    const group = this.#group;
    if (group.state.streams.parked > 0 && group.leads && group.ready) return this.#load(group);
    this.#waiting.length = 0;
  }

  async #load(group: Group): Promise<boolean> {
    const { state } = group, clock = this.#clock, nowMs = clock.monotonicMs();
    const time = group.time.asOf(nowMs), slices = new TimeSlices(clock);
    const waiting = this.#waiting = this.#waiting.filter(({ stream, sinceMs }) =>
      !stream.ended && nowMs - sinceMs < PATIENCE_MS && dueInMs(state, stream, time) <= LOOKAHEAD_MS
    );
    const most = group.isMemoryShort ? WAITING_MAX_IF_SHORT : WAITING_MAX;
    if (waiting.length >= most) return false;
    const scan = this.#scans.get(state) ?? new DueScan(state);
    this.#scans.set(state, scan);
    for (const loaded of scan.load(time)) {
      for (const stream of loaded) {
        // mark: a parked stream is loaded because it is due
        waiting.push({ stream, sinceMs: nowMs });
        group.tickDueMs = 0;
      }
      if (slices.isOver) await slices.rest();
      if (waiting.length >= most || group.state !== state) break;
      if (clock.monotonicMs() - nowMs > TURN_MS) return true;
    }
    return false;
  }
}
