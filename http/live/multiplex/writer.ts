import type { LiveReader, LiveReaders } from "../live_readers.ts";

/** Where events go: into a response that stays open, or into one response. */
export interface Outlet {
  /** Whether there is space for another event. */
  readonly hasRoom: boolean;
  /** Adds an event, or the next part of one. */
  write(event: Uint8Array, isNew: boolean): void;
  /** Called when nothing is left to write. @param isUpToDate whether all streams were read */
  onIdle(isUpToDate: boolean): void;
  /** Called every 500 ms. @param isWithin whether an event is incomplete */
  onTime(nowMs: number, isWithin: boolean): void;
  /** Ends the response. */
  end(): void;
  /** Closes the connection, because the last event can't be completed. */
  cutOff(): void;
  /** Aborts the response because of an unexpected error. */
  fail(reason: unknown): void;
}

/** Writes events one after the other, also those that are too long to keep them in memory. */
export class EventWriter {
  readonly #outlet: Outlet;
  readonly #liveReaders: LiveReaders;
  readonly #reader: LiveReader;
  /** Whether the last event is incomplete. */
  #isWithin = false;
  /** Whether the last `onTime` came during an event, when the response couldn't end. */
  #hasMissedCheck = false;
  /** Events that wait for the end of this one. */
  #held: Uint8Array[] = [];
  /** Called when there is space again. */
  #goOn: (() => void) | undefined;
  #isOver = false;

  /** @param reader whose `onRoom` calls {@linkcode EventWriter.onRoom} */
  constructor(outlet: Outlet, liveReaders: LiveReaders, reader: LiveReader) {
    this.#outlet = outlet;
    this.#liveReaders = liveReaders;
    this.#reader = reader;
  }

  /** Whether messages can be sent now. Otherwise, their stream has to be read later. */
  get isReady(): boolean {
    return !this.#isWithin && this.#outlet.hasRoom;
  }

  /**
   * Writes a short event: now, or after the present one. Drops it if the reader has left, because a
   * channel that is still opening can't be stopped yet.
   */
  write(event: Uint8Array): void {
    if (this.#isOver) return;
    if (this.#isWithin) this.#held.push(event);
    else this.#outlet.write(event, true);
  }

  /** Writes an event in parts. There must be no other one at the same time. */
  async writeLong(parts: AsyncIterable<Uint8Array>): Promise<void> {
    this.#isWithin = true;
    let isNew = true;
    for await (const part of parts) {
      this.#outlet.write(part, isNew);
      isNew = false;
    }
    if (this.#isOver) return;
    this.#isWithin = false;
    const held = this.#held;
    this.#held = [];
    for (const event of held) this.#outlet.write(event, true);
    // A slow client is nearly always inside an event, so its response could otherwise never end.
    if (this.#hasMissedCheck) this.onTime(this.#liveReaders.nowMs);
  }

  /** Resolves when there is space again, or the reader has left. */
  async room(): Promise<void> {
    while (!this.#outlet.hasRoom && !this.#isOver) {
      this.#liveReaders.whenRoom(this.#reader);
      await new Promise<void>((resolve) => {
        this.#goOn = resolve;
      });
    }
    this.#goOn = undefined;
  }

  onRoom(): void {
    this.#goOn?.();
  }

  onTime(nowMs: number): void {
    this.#hasMissedCheck = this.#isWithin;
    this.#outlet.onTime(nowMs, this.#isWithin);
  }

  /** Called when all streams have been read as far as possible. */
  onIdle(isUpToDate: boolean): void {
    if (!this.#isWithin) this.#outlet.onIdle(isUpToDate);
  }

  /** Nothing will be written any more. */
  leave(): void {
    this.#isOver = true;
    this.#goOn?.();
  }

  /** Ends the response. */
  end(): void {
    // Some clients would treat the start of an event as a complete one.
    if (this.#isWithin) this.#outlet.cutOff();
    else this.#outlet.end();
  }

  /** Aborts the response because of an unexpected error. */
  fail(reason: unknown): void {
    this.#outlet.fail(reason);
  }
}
