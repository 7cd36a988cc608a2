import { Buffer } from "node:buffer";
import { type Connection, NetworkError } from "../../io/mod.ts";

/** Maximum number of sent bytes that the other end hasn't read, with buffers on both sides. */
const WINDOW_BYTES = 192 << 10;
/** Maximum number of bytes that are delivered together. */
const SEGMENT_BYTES_MAX = 64 << 10;
/** Probability that a write is split at a random position, regardless of its length. */
const PARTED_CHANCE = 0.1;

/** Data or an event on the way to the other end. They arrive in order. */
type Parcel = Uint8Array | "fin" | "reset";

/** What an end needs to know about its network. */
export interface EndSurroundings {
  /** Returns a random delay for the next parcel from this end, in ms. */
  latencyMs(): number;
  /** Whether the direction to the other end is blocked for a parcel of this size. */
  isCut(bytes: number): boolean;
  /** Whether the process of this end is paused, so that it receives nothing. */
  isPaused(): boolean;
  /** Whether the machine has no power, so that it doesn't respond for ended processes. */
  isDown(): boolean;
  /** Calls a function later, even if processes end. */
  after(delayMs: number, callback: () => void): void;
  below(bound: number): number;
  chance(probability: number): boolean;
  /** Something from this end waits until the direction isn't blocked any more. */
  onStall(): void;
  /** This end does nothing any more. */
  onGone(): void;
}

/** One end of a simulated connection. */
export class SimEnd implements Connection {
  readonly remote: string;
  readonly surroundings: EndSurroundings;
  #other: SimEnd | undefined;
  /** Parcels on their way from here. The first `#stalled` ones wait for a blocked direction. */
  #transit: Parcel[] = [];
  #stalled = 0;
  #lastArrivalMs = 0;
  #nowMs: () => number;
  /** Bytes that were sent from here, but not read at the other end. */
  #unreadBytes = 0;
  #received: Uint8Array[] = [];
  #finished = false;
  #broken: NetworkError | undefined;
  #gone = false;
  #killed = false;
  #reader: { into: Uint8Array } & Waiter<number> | undefined;
  #writer: { bytes: Uint8Array; done: number } & Waiter<void> | undefined;

  constructor(
    remote: string,
    surroundings: EndSurroundings,
    nowMs: () => number,
  ) {
    this.remote = remote;
    this.surroundings = surroundings;
    this.#nowMs = nowMs;
  }

  static join(one: SimEnd, other: SimEnd): void {
    one.#other = other;
    other.#other = one;
  }

  read(into: Uint8Array): Promise<number> {
    if (this.#killed) return new Promise(() => {});
    if (this.#broken !== undefined) return Promise.reject(this.#broken);
    return new Promise((resolve, reject) => {
      this.#reader = { into, resolve, reject };
      this.wake();
    });
  }

  write(bytes: Uint8Array): Promise<void> {
    if (this.#killed) return new Promise(() => {});
    if (this.#broken !== undefined) return Promise.reject(this.#broken);
    return new Promise((resolve, reject) => {
      this.#writer = { bytes, done: 0, resolve, reject };
      this.#push();
    });
  }

  close(): void {
    if (this.#gone) return;
    // Systems also send a reset if received data won't be read.
    if (this.#broken === undefined) this.#send(this.#received.length > 0 ? "reset" : "fin");
    this.#leave();
    this.#settle("closed on this side");
  }

  /** The process of this end has died. Its reads and writes never complete. */
  kill(): void {
    if (this.#gone) return;
    if (!this.surroundings.isDown() && this.#broken === undefined) {
      this.#send(this.surroundings.chance(0.5) ? "reset" : "fin");
    }
    this.#leave();
    this.#killed = true;
    this.#reader = this.#writer = undefined;
  }

  /** This end notices that the connection is broken, the other one only when it sends. */
  breakOff(): void {
    this.#transit = [];
    this.#stalled = 0;
    this.#settle("connection reset");
  }

  /** Both ends notice that the connection is broken. */
  breakBoth(): void {
    this.breakOff();
    this.#other?.breakOff();
  }

  /** Continues what has waited because the direction was blocked. */
  heal(): void {
    const stalled = this.#stalled;
    this.#stalled = 0;
    for (let count = 0; count < stalled; count++) this.#travel();
  }

  /** Passes received data to the process, if it is reading. */
  wake(): void {
    const reader = this.#reader;
    if (reader === undefined || this.surroundings.isPaused()) return;
    const chunk = this.#received[0];
    if (chunk === undefined && !this.#finished) return;
    this.#reader = undefined;
    if (chunk === undefined) return reader.resolve(0);
    const taken = chunk.subarray(0, reader.into.length);
    reader.into.set(taken);
    if (taken.length === chunk.length) this.#received.shift();
    else this.#received[0] = chunk.subarray(taken.length);
    this.#other?.wasRead(taken.length);
    reader.resolve(taken.length);
  }

  /** The other end has read this number of bytes, so that there is space for more. */
  wasRead(count: number): void {
    this.#unreadBytes -= count;
    this.#push();
  }

  #push(): void {
    while (this.#writer !== undefined) {
      const { bytes, done, resolve } = this.#writer;
      if (done === bytes.length) {
        this.#writer = undefined;
        return resolve();
      }
      let count = Math.min(SEGMENT_BYTES_MAX, bytes.length - done);
      // Like real systems, don't send tiny segments. They would become smaller and smaller with a
      // full window.
      if (WINDOW_BYTES - this.#unreadBytes < count) return;
      if (this.surroundings.chance(PARTED_CHANCE)) count = 1 + this.surroundings.below(count);
      this.#writer.done += count;
      this.#unreadBytes += count;
      // Small buffers share their memory, which is much cheaper than `slice()`.
      this.#send(Buffer.from(bytes.subarray(done, done + count)));
    }
  }

  #send(parcel: Parcel): void {
    this.#transit.push(parcel);
    this.#travel();
  }

  #travel(): void {
    const nowMs = this.#nowMs();
    const arrivalMs = Math.max(this.#lastArrivalMs, nowMs + this.surroundings.latencyMs());
    this.#lastArrivalMs = arrivalMs;
    this.surroundings.after(arrivalMs - nowMs, () => this.#arrive());
  }

  /** Each timer delivers the first parcel, so that their order never changes. */
  #arrive(): void {
    if (this.#transit.length === this.#stalled) return;
    const [next] = this.#transit;
    if (this.#stalled > 0 || this.surroundings.isCut(typeof next === "object" ? next.length : 0)) {
      this.#stalled++;
      return this.surroundings.onStall();
    }
    const parcel = this.#transit.shift();
    if (parcel !== undefined) this.#other?.take(parcel);
  }

  /** A parcel has arrived from the other end. */
  take(parcel: Parcel): void {
    if (this.#gone || this.#broken !== undefined) {
      if (parcel !== "reset" && !this.surroundings.isDown()) this.#send("reset");
      return;
    }
    if (parcel === "reset") return this.breakOff();
    if (parcel === "fin") this.#finished = true;
    else this.#received.push(parcel);
    this.wake();
  }

  #settle(detail: string): void {
    this.#received = [];
    this.#broken ??= new NetworkError("broken", this.remote, detail);
    const [reader, writer] = [this.#reader, this.#writer];
    this.#reader = this.#writer = undefined;
    reader?.reject(this.#broken);
    writer?.reject(this.#broken);
  }

  #leave(): void {
    this.#gone = true;
    this.surroundings.onGone();
  }
}

interface Waiter<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (reason: NetworkError) => void;
}
