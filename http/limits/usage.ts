import type { Clock } from "../../io/mod.ts";
import type { Area, BucketSizes, Release } from "../../node/streams/bucket_sizes.ts";
import type { Route } from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { BYTES_PER_COST, type SenderShare, SENT_BYTES_PER_COST } from "./fairness.ts";
import type { Reports } from "./reports.ts";
import type { Sender } from "./sender.ts";
import type { Identity, Senders } from "./senders.ts";
import type { TaskQueue } from "./task_queue.ts";

/** What all requests of a shard count with. */
export interface Counters {
  readonly clock: Clock;
  readonly senders: Senders;
  readonly reports: Reports;
  readonly sizes: BucketSizes;
  readonly queue: TaskQueue;
}

/** Counts what one request uses, until its response is over. */
export class Usage {
  readonly identity: Identity;
  readonly sender: Sender;
  /** Only known for live reads, and while the shard is overloaded. */
  readonly share: SenderShare | undefined;
  /** Whether a live reader has written the response, and has counted that itself. */
  isFollowed = false;
  readonly #counters: Counters;
  /** For a live read: how many of the request and its reader still go on. */
  #holders = 0;
  /** For a request that has waited for its turn: tells its share that its work is done. */
  #finish: (() => void) | undefined;
  /** The room that it has in buckets with a limit. */
  #reserved: Release[] | undefined;

  constructor(
    counters: Counters,
    identity: Identity,
    sender: Sender,
    share: SenderShare | undefined,
  ) {
    this.identity = identity;
    this.#counters = counters;
    this.sender = sender;
    this.share = share;
  }

  /** Counts the request, and the bytes that it has announced. */
  addRequest(bytes: number, nowMs: number): void {
    const { sender } = this;
    const isUrgent = sender.requests?.add(1, nowMs);
    if (isUrgent !== undefined) this.#counters.reports.note(sender, isUrgent, nowMs);
    this.#counters.senders.requests.add(sender.name, 1);
    if (bytes > 0) this.addBytes(bytes, nowMs);
  }

  /** Counts bytes from or to the sender. */
  addBytes(bytes: number, nowMs: number): void {
    const { sender } = this;
    const isUrgent = sender.bytes?.add(bytes, nowMs);
    if (isUrgent !== undefined) this.#counters.reports.note(sender, isUrgent, nowMs);
    this.#counters.senders.bytes.add(sender.name, bytes);
  }

  /** Counts a part of a body whose length wasn't announced. */
  addUnannounced(bytes: number, isReceived: boolean): void {
    const cost = bytes / (isReceived ? BYTES_PER_COST : SENT_BYTES_PER_COST);
    // Parts come in many turns of the event loop anyway, so the queue doesn't pause for them.
    this.#addLate(bytes, cost, this.#counters.clock.monotonicMs())?.owe(cost);
  }

  /** What `bucket_bytes` measures for a write to a stream or bucket: the sender's own folder, or all. */
  areaOf({ bucket, key }: Pick<Route, "bucket" | "key">): Area {
    return this.identity.folders.find((folder) => key.startsWith(folder)) ?? `${bucket}/`;
  }

  /** Keeps room for bytes in an area, until the result is called. Undefined if there is none. */
  roomFor(area: Area, bytes: number, overhead: number = 0): MaybePromise<Release | undefined> {
    const { bucketBytes } = this.identity.limits;
    if (bucketBytes === undefined) return () => {};
    const { clock, sizes } = this.#counters;
    return sizes.reserve(area, bytes, bucketBytes, clock.monotonicMs(), overhead);
  }

  /** Whether the sender can add bytes to an area. If so, they keep their room until the response. */
  reserve(area: Area, bytes: number, overhead: number = 0): MaybePromise<boolean> {
    const keep = (release: Release | undefined): boolean => {
      if (release !== undefined) (this.#reserved ??= []).push(release);
      return release !== undefined;
    };
    const room = this.roomFor(area, bytes, overhead);
    return room instanceof Promise ? room.then(keep) : keep(room);
  }

  /** Says that the size of an area has changed by more than was reserved. */
  forgetSize(area: Area): void {
    this.#counters.sizes.forget(area);
  }

  /** Whether the sender has got more bytes than its limit allows, so that its live reads must end. */
  isOverLimit(nowMs: number): boolean {
    return (this.sender.bytes?.waitMs(0, nowMs) ?? 0) > 0;
  }

  /** The request begins after it has waited for its turn. @param cost 0 if it may take long */
  begin(cost: number): void {
    this.#finish = this.share?.run(cost);
  }

  /** The request has its response, with a body of this length. */
  countReply(bytes: number, nowMs: number): void {
    this.#finish?.();
    this.#reserved?.splice(0).forEach((release) => release());
    const cost = bytes / SENT_BYTES_PER_COST;
    const share = bytes > 0 ? this.#addLate(bytes, cost, nowMs) : undefined;
    if (share !== undefined) this.#counters.queue.charge(share, cost);
    this.release();
  }

  /** The sender's connection goes on until {@linkcode Usage.release} is called as often as this. */
  hold(): void {
    this.#holders++;
  }

  release(): void {
    if (this.#holders > 0 && --this.#holders === 0) this.#counters.reports.leave(this.sender);
  }

  /** Counts bytes that weren't known when the request began. Returns its share if it has waited. */
  #addLate(bytes: number, cost: number, nowMs: number): SenderShare | undefined {
    this.addBytes(bytes, nowMs);
    this.share?.use(cost, nowMs);
    return this.#finish && this.share;
  }
}
