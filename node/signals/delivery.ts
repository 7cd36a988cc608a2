import type { Clock, Timer } from "../../io/mod.ts";
import type { Signal } from "./outlet.ts";
import type { Room } from "./room.ts";

/** Writing to a client costs more than a signal. Above this rate, signals wait for each other. */
const WRITES_PER_MS = 20;
/** After so many, other requests have their turn. The listeners of a stream all get theirs at once. */
const TURN_WRITES = 100;
/** Longest pause between two turns. */
const PAUSE_MS_MAX = 250;

/**
 * Passes signals on to the listeners of a shard: at once if there are few, otherwise those of a moment
 * together.
 */
export class SignalDelivery {
  readonly #clock: Clock;
  readonly #rooms = new Set<Room>();
  #timer: Timer | undefined;
  /** When the next signals may be passed on, by the monotonic clock. */
  #nextMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(room: Room, signal: Signal): void {
    if (!room.enqueue(signal)) return;
    this.#rooms.add(room);
    if (this.#timer !== undefined) return;
    const waitMs = this.#nextMs - this.#clock.monotonicMs();
    if (waitMs <= 0) this.#deliver();
    else this.#timer = this.#clock.setTimer(waitMs, () => this.#deliver());
  }

  close(): void {
    this.#timer?.cancel();
  }

  #deliver(): void {
    this.#timer = undefined;
    let writes = 0;
    for (const room of this.#rooms) {
      this.#rooms.delete(room);
      writes += room.deliver();
      if (writes >= TURN_WRITES) break;
    }
    const pauseMs = Math.min(PAUSE_MS_MAX, writes / WRITES_PER_MS);
    this.#nextMs = this.#clock.monotonicMs() + pauseMs;
    if (this.#rooms.size > 0) this.#timer = this.#clock.setTimer(pauseMs, () => this.#deliver());
  }
}
