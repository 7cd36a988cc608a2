import { crc32 } from "node:zlib";
import type { Clock } from "../io/mod.ts";
import type { GroupState, StreamKey } from "../stream/mod.ts";

/** How many deletes a replica remembers. Each takes 16 bytes. */
export const RECENT_DELETES_MAX = 1024;

/**
 * When this replica applied its latest deletes, including expired and replaced streams. A node uses
 * this to prove that a retry goes to the same incarnation as the first attempt.
 *
 * Keys are stored as hashes. A collision only prevents a retry.
 */
export class RecentDeletes {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Two ring buffers with the same indexes. */
  readonly #hashes: number[] = [];
  readonly #timesMs: number[] = [];
  #next = 0;
  /** Deletes up to this time are unknown. */
  #horizonMs: number;

  /** Records the deletes in `state` from now on. */
  constructor(state: Pick<GroupState, "onDelete">, clock: Pick<Clock, "monotonicMs">) {
    state.onDelete = (key) => this.#add(key);
    this.#clock = clock;
    this.#horizonMs = clock.monotonicMs();
  }

  #add(key: StreamKey): void {
    this.#horizonMs = this.#timesMs[this.#next] ?? this.#horizonMs;
    this.#hashes[this.#next] = crc32(key);
    this.#timesMs[this.#next] = this.#clock.monotonicMs();
    this.#next = (this.#next + 1) % RECENT_DELETES_MAX;
  }

  /** A lower bound for the time since a stream with this key was deleted, in whole ms. */
  msSince(key: StreamKey): number {
    const hash = crc32(key);
    const timesMs = this.#timesMs.filter((_, at) => this.#hashes[at] === hash);
    return Math.floor(this.#clock.monotonicMs() - Math.max(this.#horizonMs, ...timesMs));
  }
}
