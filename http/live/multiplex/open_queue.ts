import type { FanOut } from "../../../shard/mod.ts";
import type { FollowedStream } from "./followed.ts";

/** How many streams a response opens at a time. */
const OPENS_MAX = 256;
/**
 * While this many reads wait in the shard, each response opens one stream at a time. The shard
 * refuses requests if a few times as many wait (`turns.ts`).
 */
const CROWDED_READS = 1_024;

/** Opens the streams of a response in order, so that they don't fill the shard's queue of reads. */
export class OpenQueue {
  readonly #fanOut: Pick<FanOut, "waiting">;
  readonly #open: (stream: FollowedStream) => Promise<void>;
  readonly #waiting = new Set<FollowedStream>();
  #running = 0;

  /** @param open must not reject */
  constructor(fanOut: Pick<FanOut, "waiting">, open: (stream: FollowedStream) => Promise<void>) {
    this.#fanOut = fanOut;
    this.#open = open;
  }

  /** Opens a stream now, or when it is its turn. */
  add(stream: FollowedStream): void {
    this.#waiting.add(stream);
    this.advance();
  }

  /** Opens as many streams as there is room for. Call it regularly, because some may hang. */
  advance(): void {
    for (const stream of this.#waiting) {
      if (this.#running >= (this.#fanOut.waiting < CROWDED_READS ? OPENS_MAX : 1)) return;
      this.#waiting.delete(stream);
      this.#running++;
      void this.#open(stream).then(() => {
        this.#running--;
        this.advance();
      });
    }
  }

  /** Takes a stream out of the queue. */
  delete(stream: FollowedStream): void {
    this.#waiting.delete(stream);
  }

  /** Drops all streams that wait. */
  clear(): void {
    this.#waiting.clear();
  }
}
