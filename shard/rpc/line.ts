/**
 * Sends bytes between two threads of a node. Each direction has a ring buffer in shared memory,
 * which the sender fills and the receiver empties. Messages that are longer than the ring are sent
 * in pieces. Other messages overtake bulk messages, to avoid head-of-line blocking.
 *
 * @module
 */

import { joinBytes } from "../../stream/mod.ts";
import { type Bell, type Doorbell, newBell, ring } from "./doorbell.ts";
import { newRing, Ring } from "./ring.ts";

/**
 * Sizes in bytes of the ring buffers between two threads, for a busy and for a rarely used
 * connection. Must be powers of two.
 */
const BUSY_BYTES = 256 * 1024, QUIET_BYTES = 4 * 1024;
/** Size of a message's length, which comes before it. */
const LENGTH_BYTES = 4;

/** One end of a connection, as it is sent to a thread. */
export interface LineEnd {
  readonly incoming: SharedArrayBuffer;
  readonly outgoing: SharedArrayBuffer;
  /** The bell of this end's thread. All its lines have the same one. */
  readonly ownBell: Bell;
  readonly otherBell: Bell;
}

/**
 * Connects each pair of threads. `lines[a][b]` is the end with which thread a reaches thread b.
 *
 * @param busyCount the lines of this many threads, from the first, carry client requests
 */
export function connectThreads(count: number, busyCount: number): (LineEnd | undefined)[][] {
  const threads = Array.from({ length: count }, () => ({
    bell: newBell(),
    ends: new Array<LineEnd | undefined>(count).fill(undefined),
  }));
  for (const [a, near] of threads.entries()) {
    for (const [b, far] of threads.entries().drop(a + 1)) {
      const bytes = a < busyCount ? BUSY_BYTES : QUIET_BYTES;
      const [there, back] = [newRing(bytes), newRing(bytes)];
      near.ends[b] = { incoming: back, outgoing: there, ownBell: near.bell, otherBell: far.bell };
      far.ends[a] = { incoming: there, outgoing: back, ownBell: far.bell, otherBell: near.bell };
    }
  }
  return threads.map(({ ends }) => ends);
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0);
}

/** Sends and receives messages at one end of a connection. */
export class Line {
  readonly #incoming: Ring;
  readonly #outgoing: Ring;
  readonly #doorbell: Doorbell;
  readonly #otherBell: Bell;
  #onMessage: ((message: Uint8Array) => void) | undefined;
  /** Messages that didn't fit into the shared ring buffer yet, oldest first. */
  readonly #waiting: Uint8Array[] = [];
  /** Large ("bulk") messages that wait to be sent, oldest first. Each is a list of its parts. */
  readonly #bulk: (readonly Uint8Array[])[] = [];
  #isDraining = false;
  /** The message that is being received, and how many bytes have arrived. */
  #message: Uint8Array | undefined;
  #filled = 0;
  /** Scratch buffer for the length prefix of a message. */
  readonly #length = new Uint8Array(LENGTH_BYTES);
  readonly #lengthView = new DataView(this.#length.buffer);
  #closed = false;

  /** @param doorbell listens to `end.ownBell` */
  constructor(end: LineEnd, doorbell: Doorbell) {
    this.#incoming = new Ring(end.incoming);
    this.#outgoing = new Ring(end.outgoing);
    this.#doorbell = doorbell;
    this.#otherBell = end.otherBell;
  }

  /**
   * Starts to receive in the next iteration of the event loop, so that the caller can first finish
   * what it needs for replies. Each message gets its own buffer.
   */
  receive(onMessage: (message: Uint8Array) => void): void {
    this.#onMessage = onMessage;
    this.#doorbell.add(this.#poll);
  }

  /** Sends the parts as one message. Copies them before it returns. */
  send(parts: readonly Uint8Array[]): void {
    if (this.#closed) return;
    const length = lengthOf(parts);
    const outgoing = this.#outgoing;
    this.#lengthView.setUint32(0, length, true);
    if (!this.#isDraining && outgoing.room >= LENGTH_BYTES + length) {
      outgoing.put(this.#length);
      for (const part of parts) outgoing.put(part);
      return this.#publish();
    }
    this.#waiting.push(joinBytes([this.#length, ...parts]));
    this.#drain();
  }

  /**
   * Sends the parts as one message, which later messages of {@linkcode Line.send} can overtake. The
   * parts are only copied in their turn, so they must not change.
   */
  sendBulk(parts: readonly Uint8Array[]): void {
    if (this.#closed) return;
    this.#lengthView.setUint32(0, lengthOf(parts), true);
    this.#bulk.push([this.#length.slice(), ...parts]);
    this.#drain();
  }

  /** Stops receiving. Messages that have been written to the ring still arrive. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#doorbell.remove(this.#poll);
    this.#outgoing.wakeSender();
  }

  /**
   * Writes the queued messages. It alternates between all normal messages and one bulk message,
   * so that neither kind starves.
   */
  async #drain(): Promise<void> {
    if (this.#isDraining) return;
    this.#isDraining = true;
    const outgoing = this.#outgoing;
    while (this.#waiting.length + this.#bulk.length > 0) {
      for (const part of [...this.#waiting.splice(0), ...this.#bulk.shift() ?? []]) {
        for (
          let at = outgoing.fill(part);
          at < part.length;
          at += outgoing.fill(part.subarray(at))
        ) {
          this.#publish();
          await outgoing.released();
          if (this.#closed) return;
        }
      }
      this.#publish();
    }
    this.#isDraining = false;
  }

  #publish(): void {
    this.#outgoing.publish();
    ring(this.#otherBell);
  }

  /** Receives what has arrived. Returns whether it could take any bytes. */
  readonly #poll = (): boolean => {
    const incoming = this.#incoming;
    // A message's length is only taken whole, and its sender rings again with the rest.
    if (incoming.filled < (this.#message === undefined ? LENGTH_BYTES : 1)) return false;
    const messages = this.#take(incoming);
    incoming.release();
    for (const message of messages) this.#onMessage?.(message);
    return true;
  };

  #take(incoming: Ring): Uint8Array[] {
    const messages: Uint8Array[] = [];
    for (;;) {
      if (this.#message === undefined) {
        if (incoming.filled < LENGTH_BYTES) return messages;
        incoming.take(this.#length, 0);
        this.#message = new Uint8Array(this.#lengthView.getUint32(0, true));
        this.#filled = 0;
      }
      this.#filled += incoming.take(this.#message, this.#filled);
      if (this.#filled < this.#message.length) return messages;
      messages.push(this.#message);
      this.#message = undefined;
    }
  }
}
