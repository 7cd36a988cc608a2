/** A body keeps the turn as long as `PROGRESS_BYTES` of it arrive every `PROGRESS_MS`. */
const PROGRESS_MS = 500;
const PROGRESS_BYTES = 512 * 1024;

/** A request body that is arriving. */
export interface ArrivingBody {
  /** How many of its bytes the budget counts. */
  readonly heldBytes: number;
}

interface Holder {
  readonly body: ArrivingBody;
  /** The id of its turn. */
  readonly id: number;
  /** The body's `heldBytes` when that turn began. */
  readonly startBytes: number;
}

/**
 * The turn to exceed the memory limit for bodies, as one shard sees it. Partly read bodies can fill
 * the limit so that none of them can finish. One body of the node then gets this turn.
 *
 * All shards share a counter. It is odd while a body has the turn, and its value is then the turn's
 * id. A body that makes progress renews its turn, which changes the id. If the id stays the same
 * for `PROGRESS_MS`, any shard may give the turn to another body.
 */
export class ExceedTurn {
  readonly #counter: Int32Array;
  /** The last body of this shard that got the turn. Another shard may have taken it since. */
  #holder: Holder | undefined;
  /** The id that `isAvailable()` saw last, and when it first saw it. */
  #seenId: number | undefined;
  #seenSinceMs = 0;

  /** @param counter one cell that all shards of the node share */
  constructor(counter: Int32Array) {
    this.#counter = counter;
  }

  /** Identifies the node's current turn; undefined if no body has the turn. */
  get id(): number | undefined {
    const count = Atomics.load(this.#counter, 0);
    return count & 1 ? count : undefined;
  }

  isHeldBy(body: ArrivingBody): boolean {
    return this.#holder?.body === body && this.#holder.id === this.id;
  }

  /** Whether no body has the turn, or its holder is too slow. Poll this while bodies are blocked. */
  isAvailable(nowMs: number): boolean {
    const { id } = this;
    if (id !== this.#seenId) {
      this.#seenId = id;
      this.#seenSinceMs = nowMs;
    }
    return id === undefined || nowMs - this.#seenSinceMs >= PROGRESS_MS;
  }

  /** Gives the turn to a body. Whichever body of the node had it loses it. */
  giveTo(body: ArrivingBody): void {
    // Make the counter odd, and then go to the next odd number. `| 0` overflows like the counter.
    Atomics.or(this.#counter, 0, 1);
    const id = (Atomics.add(this.#counter, 0, 2) + 2) | 0;
    this.#holder = { body, id, startBytes: body.heldBytes };
  }

  /** Renews a body's turn if it has the turn, and enough of it has arrived since the last time. */
  noteProgress(body: ArrivingBody): void {
    if (this.#holder === undefined || !this.isHeldBy(body)) return;
    if (body.heldBytes - this.#holder.startBytes >= PROGRESS_BYTES) this.giveTo(body);
  }

  /** Frees the turn if this body still has it. */
  release(body: ArrivingBody): void {
    if (this.#holder?.body !== body) return;
    const { id } = this.#holder;
    Atomics.compareExchange(this.#counter, 0, id, id + 1);
    this.#holder = undefined;
  }
}
