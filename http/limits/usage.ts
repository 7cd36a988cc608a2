import type { Clock } from "../../io/mod.ts";
import type { Area, BucketSizes, Release } from "../../node/streams/bucket_sizes.ts";
import type { Route } from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import type { Caller } from "./caller.ts";
import type { Callers, Identity } from "./callers.ts";
import { BYTES_PER_COST, type Fairness, SENT_BYTES_PER_COST, type Share } from "./fairness.ts";
import type { Reports } from "./reports.ts";

/** The accounting state that all requests of a shard share. */
export interface Counters {
  readonly clock: Clock;
  readonly callers: Callers;
  readonly reports: Reports;
  readonly sizes: BucketSizes;
  readonly fairness: Fairness;
}

/** Tracks the resources that one request uses, until its response ends. */
export class Usage {
  readonly identity: Identity;
  readonly caller: Caller;
  /** The caller's account for fair queueing. Only set for live reads, or during overload. */
  readonly share: Share | undefined;
  /** Whether a live reader writes the response, and counts the bytes itself. */
  isCountedByReader = false;
  /** Whether the request has waited as that of a heavy caller. */
  hasHadTurn = false;
  readonly #counters: Counters;
  /**
   * The number of references to a live read's connection: one from the request, and one from
   * the live reader that serves it.
   */
  #refCount = 0;
  /** Callbacks that release the bucket quota that this request has reserved. */
  #reserved: Release[] | undefined;

  constructor(
    counters: Counters,
    identity: Identity,
    caller: Caller,
    share: Share | undefined,
  ) {
    this.identity = identity;
    this.#counters = counters;
    this.caller = caller;
    this.share = share;
  }

  /** Counts the request and its declared body size against the rate limits. */
  addRequest(bytes: number, nowMs: number): void {
    const { caller } = this;
    const isUrgent = caller.requests?.add(1, nowMs);
    if (isUrgent !== undefined) this.#counters.reports.note(caller, isUrgent, nowMs);
    this.#counters.callers.requests.add(caller.name, 1);
    if (bytes > 0) this.addBytes(bytes, nowMs);
  }

  /** Counts bytes received from or sent to the caller. */
  addBytes(bytes: number, nowMs: number): void {
    const { caller } = this;
    const isUrgent = caller.bytes?.add(bytes, nowMs);
    if (isUrgent !== undefined) this.#counters.reports.note(caller, isUrgent, nowMs);
    this.#counters.callers.bytes.add(caller.name, bytes);
  }

  /** Counts a chunk of a body that has no `Content-Length`. */
  addUnannounced(bytes: number, isReceived: boolean): void {
    const cost = bytes / (isReceived ? BYTES_PER_COST : SENT_BYTES_PER_COST);
    this.#addLate(bytes, cost, this.#counters.clock.monotonicMs());
  }

  /**
   * Returns the area whose size counts against the quota `bucket_bytes`: the caller's own
   * folder if the stream is in it, and otherwise the bucket.
   */
  areaOf({ bucket, key }: Pick<Route, "bucket" | "key">): Area {
    return this.identity.folders.find((folder) => key.startsWith(folder)) ?? `${bucket}/`;
  }

  /** Reserves quota in a bucket or folder. Returns a release callback, or undefined if full. */
  roomFor(area: Area, bytes: number, overhead: number = 0): MaybePromise<Release | undefined> {
    const { bucketBytes } = this.identity.limits;
    if (bucketBytes === undefined) return () => {};
    const { clock, sizes } = this.#counters;
    return sizes.reserve(area, bytes, bucketBytes, clock.monotonicMs(), overhead);
  }

  /** Reserves quota in a bucket or folder until the response is sent. Returns false if full. */
  reserve(area: Area, bytes: number, overhead: number = 0): MaybePromise<boolean> {
    const keep = (release: Release | undefined): boolean => {
      if (release !== undefined) (this.#reserved ??= []).push(release);
      return release !== undefined;
    };
    const room = this.roomFor(area, bytes, overhead);
    return room instanceof Promise ? room.then(keep) : keep(room);
  }

  /**
   * Drops the cached size of a bucket or folder, so that it is measured again. Use this when
   * the size has changed by more than the request has reserved.
   */
  forgetSize(area: Area): void {
    this.#counters.sizes.forget(area);
  }

  /** Whether the caller has exceeded its byte rate limit, so that its live reads must end. */
  isOverLimit(nowMs: number): boolean {
    return (this.caller.bytes?.waitMs(0, nowMs) ?? 0) > 0;
  }

  /** Counts a response with a body of `bytes`, and releases the request's reservations. */
  countReply(bytes: number, nowMs: number): void {
    this.#reserved?.splice(0).forEach((release) => release());
    if (bytes > 0) this.#addLate(bytes, bytes / SENT_BYTES_PER_COST, nowMs);
    this.release();
  }

  /** Adds a reference to the live read's connection. Pair it with {@linkcode Usage.release}. */
  retain(): void {
    this.#refCount++;
  }

  release(): void {
    if (this.#refCount === 0) return;
    this.#refCount--;
    if (this.#refCount === 0) this.#counters.reports.leave(this.caller);
  }

  /** Counts bytes that were unknown when the request was admitted. */
  #addLate(bytes: number, cost: number, nowMs: number): void {
    this.addBytes(bytes, nowMs);
    if (this.share !== undefined) this.#counters.fairness.charge(this.share, cost, nowMs);
  }
}
