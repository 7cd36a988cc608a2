/**
 * Which dead letters of a subscription are open, in the group of their events.
 *
 * A letter that is marked `tracked` is open as long as its event is in this table, so resolved
 * letters need no memory. Letters from before command version 14 aren't marked, so their absence
 * proves nothing. They are open until the table _adopts_ them, at their first retry or discard.
 *
 * @module
 */

import type { LetterEvent, LetterLocation } from "../commands.ts";
import type { Stream } from "../stream.ts";
import { copyText } from "../text.ts";
import type { StreamKey } from "../types.ts";

/**
 * A fold that trims its stream keeps an event with an unresolved dead letter for this long, in ms
 * of group time.
 */
export const LETTER_RETENTION_MS: number = 7 * 24 * 3_600_000;

/** How many discarded letters a subscription remembers in each group. */
export const DISCARDS_MAX = 1_000;

/**
 * How many failed retries a subscription remembers in each group. Neither a retry nor its result
 * may be refused for lack of memory, so only this bounds them.
 */
export const RETRY_FAILURES_MAX = 1_000;
/** The error of a failed retry is shortened to this many characters. */
export const RETRY_ERROR_LENGTH_MAX = 200;

/** Why the last retry of an open dead letter has failed. */
export interface RetryFailure {
  /** The stream of its event. */
  readonly key: StreamKey;
  readonly error: string;
  /** In group time. */
  readonly atMs: number;
}

/** An event whose dead letter is open, which means that it hasn't been resolved yet. */
export interface OpenLetter {
  /** Positions where the event's unprocessed part begins and ends. */
  from: number;
  readonly to: number;
  /** Group time when the dead letter was recorded as unresolved. */
  readonly sinceMs: number;
  place: LetterLocation;
  /** Whether a retry of the event is queued or running. */
  isRetried: boolean;
  /** Whether the dead letter had been resolved, and was reopened to process its event again. */
  readonly isReplay: boolean;
}

/**
 * The unresolved dead letters of one subscription in one group, by stream and by the end position
 * of the failed event.
 */
export class Letters {
  readonly open = new Map<Stream, Map<number, OpenLetter>>();
  readonly adopted = new Map<Stream, Set<number>>();
  /**
   * The events of the last discarded letters, oldest first. They are named by text, so that their
   * streams can be parked.
   */
  discarded: Set<string> | undefined = undefined;
  /**
   * The open letters whose retries have failed last, oldest first. An error can quote its event, so
   * it ends with its letter. Since command version 25.
   */
  failures: Map<OpenLetter, RetryFailure> | undefined = undefined;
  openCount = 0;
  retriedCount = 0;
  adoptedCount = 0;

  get(stream: Stream, to: number): OpenLetter | undefined {
    return this.open.get(stream)?.get(to);
  }

  of(stream: Stream): Iterable<OpenLetter> {
    return this.open.get(stream)?.values() ?? [];
  }

  /** Records a dead letter as unresolved. If it already is, returns the existing record. */
  add(stream: Stream, letter: OpenLetter): OpenLetter {
    const known = this.get(stream, letter.to);
    if (known !== undefined) return known;
    this.open.set(stream, (this.open.get(stream) ?? new Map()).set(letter.to, letter));
    this.openCount++;
    if (letter.isRetried) this.retriedCount++;
    return letter;
  }

  setRetried(letter: OpenLetter, isRetried: boolean): void {
    if (letter.isRetried) this.retriedCount--;
    if (isRetried) this.retriedCount++;
    letter.isRetried = isRetried;
  }

  /** Replaces what is known about the last failed retry of an open letter. */
  setFailure(letter: OpenLetter, { key, error, atMs }: RetryFailure): void {
    const failures = this.failures ??= new Map();
    failures.delete(letter);
    failures.set(letter, { key, error: copyText(shortened(error)), atMs });
    const [oldest = letter] = failures.keys();
    if (failures.size > RETRY_FAILURES_MAX) failures.delete(oldest);
  }

  resolve(stream: Stream, to: number): void {
    const letters = this.open.get(stream), letter = letters?.get(to);
    if (letters === undefined || letter === undefined) return;
    this.setRetried(letter, false);
    if (this.failures?.delete(letter) && this.failures.size === 0) this.failures = undefined;
    this.openCount--;
    letters.delete(to);
    if (letters.size === 0) this.open.delete(stream);
  }

  /** Resolves all dead letters, except those with a retry that is queued or running. */
  resolveIdle(onResolved: (stream: Stream) => void): void {
    for (const [stream, letters] of this.open) {
      for (const { to, isRetried } of letters.values()) {
        if (isRetried) continue;
        this.resolve(stream, to);
        onResolved(stream);
      }
    }
  }

  isDiscarded(event: LetterEvent): boolean {
    return this.discarded?.has(nameOf(event)) ?? false;
  }

  setDiscarded(event: LetterEvent, isDiscarded: boolean): void {
    const names = this.discarded ?? new Set();
    if (isDiscarded) names.add(copyText(nameOf(event)));
    else names.delete(nameOf(event));
    const [oldest = ""] = names;
    if (names.size > DISCARDS_MAX) names.delete(oldest);
    this.discarded = names.size > 0 ? names : undefined;
  }

  isAdopted(stream: Stream, to: number): boolean {
    return this.adopted.get(stream)?.has(to) ?? false;
  }

  adopt(stream: Stream, to: number): void {
    if (this.isAdopted(stream, to)) return;
    this.adopted.set(stream, (this.adopted.get(stream) ?? new Set<number>()).add(to));
    this.adoptedCount++;
  }

  /** Drops the dead letters of a stream's events that end at or before `position`. */
  forget(stream: Stream, position: number): void {
    for (const letter of this.of(stream)) {
      if (letter.to <= position) this.resolve(stream, letter.to);
      else letter.from = Math.max(letter.from, position);
    }
    const ends = this.adopted.get(stream);
    if (ends === undefined) return;
    for (const to of ends) if (to <= position && ends.delete(to)) this.adoptedCount--;
    if (ends.size === 0) this.adopted.delete(stream);
  }

  /**
   * Returns the start of a stream's first event that must be kept for its unresolved dead letter,
   * or Infinity. A fold that trims the stream must not delete from there on.
   */
  retainedFrom(stream: Stream, nowMs: number): number {
    let first = Infinity;
    for (const { from, sinceMs } of this.of(stream)) {
      if (from < first && nowMs < sinceMs + LETTER_RETENTION_MS) first = from;
    }
    return first;
  }
}

function shortened(error: string): string {
  if (error.length <= RETRY_ERROR_LENGTH_MAX) return error;
  // Don't keep half of a surrogate pair.
  return `${error.slice(0, RETRY_ERROR_LENGTH_MAX - 1).replace(/[\ud800-\udbff]$/, "")}…`;
}

function nameOf({ incarnation, until }: LetterEvent): string {
  return `${incarnation} ${until}`;
}
