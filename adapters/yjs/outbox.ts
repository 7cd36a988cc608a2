/**
 * Sends the updates that the server lacks, in order, each until it is stored.
 *
 * After a refusal for size, it tries them without deleted content, and leaves out the largest first.
 * The queue keeps the originals, so the history only loses what stood in the way of saving.
 *
 * @module
 */

import { hasCode, type Stream } from "@ursula/client";
import type * as Y from "yjs";
import { asUrsulaError } from "../errors.ts";
import { pause } from "../pause.ts";
import { retryDelayMs } from "../retry.ts";
import { framed } from "./frames.ts";
import { ErasableUpdate, halvesOf } from "./updates.ts";

/** Most bytes of updates in one request, unless it only has one or a quota was reached. */
const REQUEST_BYTES = 256 * 1024;
/** Browsers send 64 KiB for a closed page, which also has to say goodbye. */
const CLOSING_BYTES = 48 * 1024;
/** Less than this is neither split, nor erased for a rate limit, which passes by itself. */
const SMALL_BYTES = 1024;
/** A smaller request that gets no response isn't suspected of being too large. */
const LARGE_BYTES = 64 * 1024;
/** How often a backoff checks whether refused content has been deleted. */
const CHECK_MS = 500;
/** Refused updates have to shrink to this share to end a backoff, or each backspace would. */
const SHRUNK_SHARE = 0.9;

/** What a request was too large for. */
type Limit = "body" | "quota" | "rate";

interface Refusal {
  readonly limit: Limit;
  /** The size of the updates that the limit applies to, as they were sent. */
  readonly bytes: number;
}

/** What an {@linkcode Outbox} needs. */
export interface OutboxOptions {
  readonly doc: Y.Doc;
  /** Returns a new object, whose appends don't wait for those of others. */
  readonly openStream: () => Stream<Uint8Array, Uint8Array>;
  readonly onEmpty: () => void;
  /** The request is repeated, unless this stops the outbox. */
  readonly onError: (error: Error) => void;
}

/** The updates of a document that aren't stored yet. */
export class Outbox {
  readonly #options: OutboxOptions;
  readonly #stream: Stream<Uint8Array, Uint8Array>;
  readonly #stopped = new AbortController();
  readonly #signal = this.#stopped.signal;
  readonly #updates: Uint8Array[] = [];
  /** The updates that may be split. A single edit isn't, as half a paste could fill a quota. */
  readonly #divisible = new WeakSet<Uint8Array>();
  /** Lowered by a body limit, until the queue is empty. */
  #bytesMax = Infinity;
  /** What the next request has to stay below. */
  #refusal: Refusal | undefined;

  constructor(options: OutboxOptions) {
    this.#options = options;
    this.#stream = options.openStream();
  }

  get isEmpty(): boolean {
    return this.#updates.length === 0;
  }

  /** Adds the update of one edit. */
  add(update: Uint8Array): void {
    if (this.#updates.push(update) === 1) void this.#sendAll();
  }

  /** Adds an update with any number of edits. */
  addDifference(update: Uint8Array): void {
    this.#divisible.add(update);
    this.add(update);
  }

  /** Ends its requests for good. */
  stop(): void {
    this.#stopped.abort();
  }

  /** A closing page can't wait for the request in flight. Updates may be stored twice. */
  readonly #onPageHide = (): void => {
    const updates = framed(firstOf(this.#updates, CLOSING_BYTES));
    // If the page comes back, the queue still has them.
    this.#options.openStream().append(updates, { signal: this.#signal }).catch(() => {});
  };

  async #sendAll(): Promise<void> {
    globalThis.addEventListener?.("pagehide", this.#onPageHide);
    this.#bytesMax = Infinity;
    for (let failures = 0; !this.isEmpty && !this.#signal.aborted;) {
      try {
        this.#updates.splice(0, await this.#sendSome());
        this.#refusal = undefined;
        failures = 0;
      } catch (error) {
        if (this.#signal.aborted) break;
        this.#options.onError(error as Error);
        await this.#backOff(retryDelayMs(error, this.#stream.access, failures++));
      }
    }
    globalThis.removeEventListener?.("pagehide", this.#onPageHide);
    if (!this.#signal.aborted) this.#options.onEmpty();
  }

  /** Tries ever smaller requests, and returns how many updates were stored. */
  async #sendSome(): Promise<number> {
    let updates = this.#refusal && this.#smallerThan(this.#refusal) || this.#updates;
    for (;;) {
      // All or nothing for a quota, or deleted content could take the room that later edits need.
      const bytesMax = this.#refusal?.limit === "quota" ? Infinity : REQUEST_BYTES;
      const part = firstOf(updates, Math.min(bytesMax, this.#bytesMax));
      try {
        await this.#stream.append(framed(part), { signal: this.#signal });
        return part.length;
      } catch (error) {
        const limit = await this.#limitOf(error, bytesOf(part));
        if (limit === undefined) throw error;
        if (limit === "body" && part.length > 1) {
          this.#bytesMax = bytesOf(part) / 2;
          continue;
        }
        const refusal = { limit, bytes: bytesOf(subjectTo(limit, updates)) };
        // Refused requests count towards a rate, so forgetting the lasting limit would never end.
        if (limit !== "rate" || !this.#refusal || this.#refusal.limit === "rate") {
          this.#refusal = refusal;
        }
        const smaller = this.#smallerThan(refusal);
        if (smaller) updates = smaller;
        else if (limit === "body" && this.#splitFirst()) return 0;
        else throw error;
      }
    }
  }

  async #limitOf(error: unknown, bytes: number): Promise<Limit | undefined> {
    if (hasCode(error, "bucket_full")) return "quota";
    if (hasCode(error, "byte_limit")) return "rate";
    // The 413 of a proxy has no code.
    if (asUrsulaError(error).status === 413) return "body";
    if (!hasCode(error, "unreachable") || bytes < LARGE_BYTES) return undefined;
    // A 413 without CORS headers, or one that cuts off the upload, looks like an outage. An update
    // without changes tells them apart.
    await this.#stream.append(framed([Uint8Array.of(0, 0)]), { signal: this.#signal });
    return "body";
  }

  /** Returns the queue with just enough erased to be smaller than what was refused, if possible. */
  #smallerThan({ limit, bytes }: Refusal): Uint8Array[] | undefined {
    const originals = subjectTo(limit, this.#updates);
    const erasables = originals.map((update) => new ErasableUpdate(this.#options.doc, update));
    const floor = limit === "rate" ? SMALL_BYTES : 1;
    const smallest = erasables.map((update) => update.erased(floor));
    if (bytesOf(smallest) >= bytes) return undefined;
    const rest = this.#updates.slice(originals.length);
    for (let bytesMin = bytesOf(originals); bytesMin > floor; bytesMin /= 2) {
      const erased = erasables.map((update) => update.erased(bytesMin));
      if (bytesOf(erased) < bytes) return [...erased, ...rest];
    }
    return [...smallest, ...rest];
  }

  /** Splits the first update if it has many edits, or mostly tombstones. Returns whether it did. */
  #splitFirst(): boolean {
    const [first] = this.#updates;
    if (first === undefined || first.length < SMALL_BYTES) return false;
    const erasable = new ErasableUpdate(this.#options.doc, first);
    const isMostlyTombstones = erasable.liveBytes < erasable.erased(0).length / 2;
    const halves = (this.#divisible.has(first) || isMostlyTombstones) && halvesOf(first);
    if (!halves) return false;
    for (const half of halves) this.#divisible.add(half);
    this.#updates.splice(0, 1, ...halves);
    return true;
  }

  /** Waits for this time, or until an edit has deleted much of what was refused. */
  async #backOff(ms: number): Promise<void> {
    if (this.#refusal === undefined) return await pause(ms, this.#signal);
    const { limit, bytes } = this.#refusal;
    const hasShrunk = (): boolean => !!this.#smallerThan({ limit, bytes: bytes * SHRUNK_SHARE });
    // If the smaller request has failed for another reason, that needs the whole backoff.
    if (hasShrunk()) return await pause(ms, this.#signal);
    for (let left = ms; left > 0 && !this.#signal.aborted; left -= CHECK_MS) {
      const count = this.#updates.length;
      await pause(Math.min(left, CHECK_MS), this.#signal);
      if (this.#updates.length > count && hasShrunk()) return;
    }
    // The limit may have been raised, so that the whole history fits.
    this.#refusal = undefined;
  }
}

/** Returns the updates whose size decides whether a queue gets past a limit. */
function subjectTo(limit: Limit, updates: Uint8Array[]): Uint8Array[] {
  return limit === "body" ? updates.slice(0, 1) : updates;
}

/** Returns as many updates as fit, and at least one. */
function firstOf(updates: readonly Uint8Array[], bytesMax: number): Uint8Array[] {
  let bytes = 0;
  const end = updates.findIndex(({ length }, at) => {
    bytes += length;
    return bytes > bytesMax && at > 0;
  });
  return updates.slice(0, end < 0 ? undefined : end);
}

function bytesOf(updates: readonly Uint8Array[]): number {
  return updates.reduce((sum, { length }) => sum + length, 0);
}
