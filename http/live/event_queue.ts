import type { SharedContext } from "../context.ts";
import { type DirectWrite, type DirectWriter, directWriters } from "../transport/direct_writes.ts";
import { SHARE_BYTES_MIN } from "../transport/outgoing.ts";

/** What a waiting event takes besides its bytes. */
const EVENT_BYTES = 512;

/** An event that is counted as outgoing memory. */
interface Counted {
  /** Size of all events up to its end. */
  readonly end: number;
  readonly letGo: () => void;
}

/**
 * The body of a live response. Its events count as outgoing memory until the client has taken them, and
 * the less of that is left, the fewer may wait.
 *
 * The runtime keeps an event until it is sent, and only then takes the next one. The `pull` of a stream
 * would tell when, but it would cost time for each event of all readers. So this looks when it is used.
 */
export class EventQueue implements DirectWriter {
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
  readonly #context: Pick<SharedContext, "fanOut" | "outgoing" | "stalled">;
  readonly #key: string;
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  /** Set while events can bypass the body. */
  #write: DirectWrite | undefined;
  /** Size of all events so far. */
  #total = 0;
  #lastSize = 0;
  #isCancelled = false;
  /** Oldest first. Most readers never have any. */
  #counted: Counted[] | undefined;

  /**
   * @param key the key under which the response takes its turns
   * @param onCancel called if the client has left
   */
  constructor(
    context: Pick<SharedContext, "fanOut" | "outgoing" | "stalled">,
    key: string,
    onCancel: () => void,
  ) {
    this.#context = context;
    this.#key = key;
    this.body = new ReadableStream<Uint8Array<ArrayBuffer>>({
      start: (controller) => {
        this.#controller = controller;
      },
      cancel: () => {
        this.#isCancelled = true;
        this.#letGoBefore(Infinity);
        onCancel();
      },
    }, { highWaterMark: 0, size: sizeOf });
    directWriters.set(this.body, this);
  }

  offer(write: DirectWrite): void {
    if (this.#controller.desiredSize === 0) this.#write = write;
  }

  /** Whether another event may be added. */
  get hasRoom(): boolean {
    const waiting = this.settle();
    return waiting < SHARE_BYTES_MIN || waiting < this.#context.outgoing.shareBytes;
  }

  /** Stops counting what the client has taken, and returns how much waits. Call this regularly. */
  settle(): number {
    const waiting = -(this.#controller.desiredSize ?? 0);
    // A short event that the runtime has is part of the memory of a reader.
    const isShort = waiting === 0 && this.#lastSize <= SHARE_BYTES_MIN;
    this.#letGoBefore(isShort ? Infinity : this.#total - waiting);
    return waiting;
  }

  /** Adds an event, or a part of one. Readers that get the same array share its memory. */
  add(event: Uint8Array): void {
    this.#context.fanOut.chargeWrite(event.length);
    if (!this.#write?.(event)) {
      this.#write = undefined;
      this.#controller.enqueue(event);
    }
    this.#total += this.#lastSize = sizeOf(event);
    if (this.settle() === 0 && this.#lastSize <= SHARE_BYTES_MIN) return;
    const letGo = this.#context.outgoing.hold(event, EVENT_BYTES);
    (this.#counted ??= []).push({ end: this.#total, letGo });
  }

  /**
   * Ends the response after the events that wait. This takes a turn, because a revoked token can end
   * thousands of responses at once.
   *
   * @param last an event to add before the end
   */
  close(last?: Uint8Array): void {
    this.#context.fanOut.resume(this.#key, () => {
      if (this.#isCancelled) return;
      if (last !== undefined) this.add(last);
      this.settle();
      if (this.#counted !== undefined) this.#context.stalled.handedOver(this.body);
      this.#letGoBefore(Infinity);
      this.#controller.close();
    });
  }

  /** Closes the connection. */
  cutOff(): void {
    // Deno would log the reason of a body that has failed.
    const fail = () => this.fail(new Error("the client stopped reading, or an event broke off"));
    this.#context.stalled.cutOff(this.body, fail);
  }

  /** Aborts the response because of an error. */
  fail(reason: unknown): void {
    this.#letGoBefore(Infinity);
    this.#controller.error(reason);
  }

  #letGoBefore(position: number): void {
    const counted = this.#counted;
    if (counted === undefined) return;
    while (counted[0] !== undefined && counted[0].end < position) counted.shift()?.letGo();
    if (counted.length === 0) this.#counted = undefined;
  }
}

function sizeOf(event: Uint8Array | undefined): number {
  return EVENT_BYTES + (event?.length ?? 0);
}
