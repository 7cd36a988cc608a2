import type { Clock } from "../../io/mod.ts";
import type { Area } from "../../node/streams/bucket_sizes.ts";
import type { Usage } from "../limits/usage.ts";

/** What an answer takes from the moment it is asked for until it ends, and who pays for it. */
export class Place {
  readonly #clock: Clock;
  readonly #usage: Usage | undefined;
  readonly #area: Area;
  readonly #onLeft: () => void;
  /** How many of the request and the copy of its response still go on. */
  #holders = 1;

  /**
   * @param usage of the request; undefined at the admin address
   * @param area the stored answers of its sender
   */
  constructor(clock: Clock, usage: Usage | undefined, area: Area, onLeft: () => void) {
    this.#clock = clock;
    this.#usage = usage;
    this.#area = area;
    this.#onLeft = onLeft;
    usage?.hold();
  }

  /**
   * Counts a part of the answer while `write` stores it. The last part can exceed the sender's limit,
   * so that it is refused when it asks again, and doesn't pay the model for an answer without room.
   *
   * @returns the result of `write`, and whether there is room for more
   */
  async count<T>(bytes: number, write: () => Promise<T>): Promise<[result: T, hasRoom: boolean]> {
    const usage = this.#usage;
    if (usage === undefined) return [await write(), true];
    usage.addBytes(bytes, this.#clock.monotonicMs());
    const release = await usage.roomFor(this.#area, bytes);
    try {
      return [await write(), release !== undefined];
    } finally {
      if (release === undefined) usage.forgetSize(this.#area);
      else release();
    }
  }

  /** Keeps the place until {@linkcode Place.leave} is called once more. */
  keep(): void {
    this.#holders++;
  }

  leave(): void {
    if (--this.#holders > 0) return;
    this.#usage?.release();
    this.#onLeft();
  }
}
