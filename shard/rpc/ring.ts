/**
 * A ring buffer in shared memory that carries bytes from one thread to another.
 *
 * @module
 */

/**
 * Indexes of the words that precede the bytes: the bytes written so far, those read so far, and
 * whether the sender waits for room. The receiver's counter is on its own cache line.
 */
const WRITTEN = 0, READ = 16, WANTS_ROOM = 1;
const CONTROL_BYTES = 128;

/** Creates the memory of a ring. @param bytes a power of two */
export function newRing(bytes: number): SharedArrayBuffer {
  return new SharedArrayBuffer(CONTROL_BYTES + bytes);
}

/** One thread's end of a ring. */
export class Ring {
  readonly #control: Int32Array;
  readonly #bytes: Uint8Array;
  /** Masks a byte counter to an index in the ring. */
  readonly #mask: number;
  /** Bytes written and read so far, modulo 2³², as known to this thread. */
  #written = 0;
  #read = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#control = new Int32Array(memory, 0, CONTROL_BYTES / Int32Array.BYTES_PER_ELEMENT);
    this.#bytes = new Uint8Array(memory, CONTROL_BYTES);
    this.#mask = this.#bytes.length - 1;
  }

  /** Bytes that can be written. */
  get room(): number {
    this.#read = Atomics.load(this.#control, READ);
    return this.#bytes.length - ((this.#written - this.#read) | 0);
  }

  /** Bytes that can be read. */
  get filled(): number {
    this.#written = Atomics.load(this.#control, WRITTEN);
    return (this.#written - this.#read) | 0;
  }

  put(part: Uint8Array): void {
    const at = this.#written & this.#mask;
    const first = Math.min(part.length, this.#bytes.length - at);
    if (first === part.length) {
      this.#bytes.set(part, at);
    } else {
      this.#bytes.set(part.subarray(0, first), at);
      this.#bytes.set(part.subarray(first), 0);
    }
    this.#written = (this.#written + part.length) | 0;
  }

  /** Writes as much of `part` as there is room for. Returns how many bytes that was. */
  fill(part: Uint8Array): number {
    const piece = part.subarray(0, this.room);
    this.put(piece);
    return piece.length;
  }

  /** Lets the receiver read the written bytes. This doesn't wake it. */
  publish(): void {
    Atomics.store(this.#control, WRITTEN, this.#written);
  }

  /** Fills `into` from `from` on with the available bytes. Returns how many there were. */
  take(into: Uint8Array, from: number): number {
    const length = Math.min(into.length - from, (this.#written - this.#read) | 0);
    const at = this.#read & this.#mask;
    const first = Math.min(length, this.#bytes.length - at);
    into.set(this.#bytes.subarray(at, at + first), from);
    if (first < length) into.set(this.#bytes.subarray(0, length - first), from + first);
    this.#read = (this.#read + length) | 0;
    return length;
  }

  /** Lets the sender reuse the space of the bytes that have been read. */
  release(): void {
    Atomics.store(this.#control, READ, this.#read);
    // Each notification takes a lock that all threads share.
    if (Atomics.load(this.#control, WANTS_ROOM) === 1) this.wakeSender();
  }

  /** Resolves when the receiver has read more than when `room` was last checked. */
  async released(): Promise<void> {
    Atomics.store(this.#control, WANTS_ROOM, 1);
    await Atomics.waitAsync(this.#control, READ, this.#read).value;
    Atomics.store(this.#control, WANTS_ROOM, 0);
  }

  /** Ends a wait in {@linkcode Ring.released}. */
  wakeSender(): void {
    Atomics.notify(this.#control, READ);
  }
}
