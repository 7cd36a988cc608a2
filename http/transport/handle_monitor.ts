import type { HandleUse } from "../../io/machine.ts";
import type { Clock } from "../../io/mod.ts";

/** File handles that are reserved for files and other nodes: at most this number, */
const RESERVE_MAX = 256;
/** and at most this part of the limit. */
const RESERVE_PART = 1 / 8;
/** How long and how often a result can be used. Every shard may accept a connection each time. */
const USE_MS = 500;
const USE_CALLS = 4;
/** Maximum part of the time for checks, because some systems have to count the handles. */
const CHECK_PART = 1 / 100;
/**
 * On a busy machine, any check can take long. So the next one comes early if new clients may have
 * taken this part of the handles that were left, and this part of those that it has to count.
 */
const LEFT_PART = 1 / 4;
const OPEN_PART = 1 / 64;

/** Tells whether the process is running out of file handles. Only checks it on request. */
export class FileHandleMonitor {
  readonly #clock: Clock;
  readonly #use: () => HandleUse | undefined;
  #scarce = false;
  #calls = 0;
  /** After how many calls the next check comes early. */
  #callsMax = Infinity;
  /** When the next check is allowed, and when it is necessary. */
  #restedMs = -Infinity;
  #dueMs = -Infinity;

  /** @param use returns undefined if the system doesn't tell; handles are then never scarce */
  constructor(clock: Clock, use: () => HandleUse | undefined) {
    this.#clock = clock;
    this.#use = use;
  }

  /** How many handles the process may open; undefined if the system doesn't tell. */
  get limit(): number | undefined {
    return this.#use()?.max;
  }

  /** Whether there are so few left that clients should not use another one for long. */
  get scarce(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const calls = ++this.#calls;
    const isFresh = nowMs < this.#dueMs && calls < USE_CALLS;
    if (isFresh || (nowMs < this.#restedMs && calls < this.#callsMax)) return this.#scarce;
    const { max, open } = this.#use() ?? { max: Infinity, open: 0 };
    const left = max - open - Math.min(RESERVE_MAX, max * RESERVE_PART);
    this.#scarce = left < 0;
    this.#callsMax = this.#scarce ? Infinity : Math.max(left * LEFT_PART, open * OPEN_PART);
    const endMs = this.#clock.monotonicMs();
    this.#restedMs = endMs + (endMs - nowMs) / CHECK_PART;
    this.#dueMs = endMs + USE_MS;
    this.#calls = 0;
    return this.#scarce;
  }
}
