/**
 * Decides how many of a stream's events the next call gets, and when other streams have their turn.
 *
 * After a batch has failed, events come singly, to find the one at fault. A later attempt also
 * acknowledges each event at once, so that a crash counts for the event that has caused it.
 *
 * @module
 */

import { toOffset } from "../encoding/offsets.ts";
import type { ClaimedStream, HeldClaim } from "./claim.ts";
import type { EventPage } from "./event_page.ts";
import { type PageSlice, type Processor, READ_AHEAD_BYTES } from "./processor.ts";

/**
 * How many events come singly in a later attempt. The failure may have concerned any of them, and each
 * further try of a batch would begin with another backoff.
 */
const SINGLES = 100;

/** A turn lasts this many times as long as it took to claim and read, within these limits. */
const TURN_FACTOR = 4;
const TURN_MS_MIN = 100;
const TURN_MS_MAX = 1_000;

/** The pace of one stream within a claim. */
export class Pacing {
  readonly #held: HeldClaim;
  readonly #processor: Processor;
  readonly #takesTurns: boolean;
  /** Events come singly until this many have succeeded, and up to this offset. */
  #singles: { count: number; readonly until: string } | undefined;
  #acksLeft: number;
  /** Undefined before the first call. */
  #turnEndsMs: number | undefined;

  constructor(held: HeldClaim, processor: Processor, pending: ClaimedStream) {
    const { attempt = 1, retry, last_error, tail_offset } = pending;
    this.#held = held;
    this.#processor = processor;
    // Without `concurrency`, the claim has all streams.
    this.#takesTurns = !!held.takesTurns && pending.attempt !== undefined && !retry;
    this.#acksLeft = attempt > 1 ? SINGLES : 0;
    if (retry || attempt > 1 || last_error) {
      this.#singles = { count: SINGLES, until: retry ? tail_offset : "" };
    }
  }

  /** How much to read. */
  get maxBytes(): number | undefined {
    return this.#singles ? READ_AHEAD_BYTES : this.#processor.maxBytes;
  }

  get acksEachCall(): boolean {
    return this.#acksLeft > 0;
  }

  /** Returns the events for the next call. */
  slice(page: EventPage, from: number): PageSlice {
    const { messages, starts } = page;
    this.#turnEndsMs ??= Date.now() + this.#turnMs();
    // Programs without a `batchSize` expect all bytes of a call in `messages[0]`.
    const { batchSize = messages[0] instanceof Uint8Array ? 1 : Infinity } = this.#processor;
    const to = Math.min(from + (this.#singles ? 1 : batchSize), messages.length);
    const next = starts[to];
    return { page, from, to, offset: next === undefined ? page.offset : toOffset(next) };
  }

  noteSuccess({ offset }: PageSlice): void {
    const singles = this.#singles;
    this.#acksLeft--;
    if (singles && --singles.count <= 0 && offset >= singles.until) this.#singles = undefined;
  }

  /** The events of this batch come again, singly. */
  noteFailure({ offset }: PageSlice): void {
    this.#singles = { count: 0, until: offset };
  }

  /** Acks after each call don't use up the turn, or it would end before the event at fault. */
  noteAck(tookMs: number): void {
    if (this.acksEachCall && this.#turnEndsMs !== undefined) this.#turnEndsMs += tookMs;
  }

  /** Whether to give the stream back after these events. */
  endsTurn({ page, to }: PageSlice): boolean {
    const { batchSize } = this.#processor;
    // The next claim would try the failed batch again, or read a large page again.
    const mustContinue = (this.#singles && batchSize !== 1) ||
      (!batchSize && to < page.messages.length);
    return this.#takesTurns && !mustContinue && Date.now() >= (this.#turnEndsMs ?? Infinity);
  }

  /** A webhook has no `sentMs`, and gets the longest turn. */
  #turnMs(): number {
    const overheadMs = Date.now() - (this.#held.claim.sentMs ?? 0);
    return Math.min(Math.max(TURN_FACTOR * overheadMs, TURN_MS_MIN), TURN_MS_MAX);
  }
}
