import type { MemberId } from "./types.ts";

/** The result of {@linkcode Raft.readIndex}. */
export interface ReadIndexResult {
  /** The caller's id for the read, as passed to `readIndex`. */
  readonly context: number;
  /**
   * The read can be served once everything up to here is applied. Undefined if the leader has
   * changed before it could answer. Then ask again.
   */
  readonly index: number | undefined;
}

/** A read index request. `from` is the follower that sent it, or undefined for a local read. */
interface ReadRequest {
  readonly from: MemberId | undefined;
  readonly context: number;
}

/** The read index requests that one heartbeat round confirms. */
interface Round {
  readonly round: number;
  readonly index: number;
  readonly requests: readonly ReadRequest[];
}

/** Sends a result to the follower that asked. */
export type ReplyToFollower = (to: MemberId, id: number, index: number) => void;

/** Pending read index requests (dissertation §6.4), on both leaders and followers. */
export class ReadQueue {
  /** Leader: requests that wait for the next heartbeat round. */
  asked: ReadRequest[] = [];
  /** Leader: rounds that a majority hasn't acknowledged yet, oldest first. */
  #rounds: Round[] = [];
  /** Results of local reads, until {@linkcode take} returns them. */
  results: ReadIndexResult[] = [];

  /** Number of the last heartbeat round that was sent, in any term. */
  round = 0;

  /** Follower: the caller's ids (contexts) of reads that aren't forwarded to the leader yet. */
  #unsent: number[] = [];
  /** Follower: requests to the leader that have no reply yet, by ascending id. */
  #sent: { readonly id: number; readonly contexts: readonly number[] }[] = [];
  #nextId: number;
  /** Follower: when to retry, because the request or its reply may have been lost. */
  resendDueMs = Infinity;

  /**
   * @param firstId id of the first request to the leader. It must differ after each restart,
   * so that a stale reply matches no new request.
   */
  constructor(firstId: number) {
    this.#nextId = firstId;
  }

  /** Leader: whether a heartbeat round with reads is in flight. */
  get asking(): boolean {
    return this.#rounds.length > 0;
  }

  /** Follower: whether there are reads to forward to the leader. */
  get unsent(): boolean {
    return this.#unsent.length > 0;
  }

  take(): ReadIndexResult[] {
    if (this.results.length === 0) return this.results;
    const results = this.results;
    this.results = [];
    return results;
  }

  /** Queues the result of a local read. */
  resolve(context: number, index: number | undefined): void {
    this.results.push({ context, index });
  }

  /** Leader: adds a request to the next heartbeat round. */
  ask(from: MemberId | undefined, context: number): void {
    this.asked.push({ from, context });
  }

  /**
   * Leader: starts a heartbeat round, which resolves all waiting requests with `index`. If
   * `index` isn't known yet, they wait for the next round. Returns the round's number.
   */
  startRound(index: number | undefined): number {
    this.round++;
    if (index !== undefined && this.asked.length > 0) {
      this.#rounds.push({ round: this.round, index, requests: this.asked });
      this.asked = [];
    }
    return this.round;
  }

  /** Leader: resolves the requests of all rounds up to `round`, which a majority acknowledged. */
  confirm(round: number, replyToFollower: ReplyToFollower): void {
    let done = 0;
    for (const { round: asked, index, requests } of this.#rounds) {
      if (asked > round) break;
      this.#resolveAll(requests, index, replyToFollower);
      done++;
    }
    if (done > 0) this.#rounds.splice(0, done);
  }

  /** Leader: resolves all requests that are not in a round yet with `index`. */
  resolveAsked(index: number, replyToFollower: ReplyToFollower): void {
    const requests = this.asked;
    this.asked = [];
    this.#resolveAll(requests, index, replyToFollower);
  }

  #resolveAll(
    requests: readonly ReadRequest[],
    index: number,
    replyToFollower: ReplyToFollower,
  ): void {
    for (const { from, context } of requests) {
      if (from === undefined) this.resolve(context, index);
      else replyToFollower(from, context, index);
    }
  }

  /** Leader: fails local reads on stepping down. Followers detect the leader change themselves. */
  refuseAsked(): void {
    for (const { requests } of this.#rounds) this.#refuse(requests);
    this.#refuse(this.asked);
    this.#rounds = [];
    this.asked = [];
  }

  #refuse(requests: readonly ReadRequest[]): void {
    for (const { from, context } of requests) {
      if (from === undefined) this.resolve(context, undefined);
    }
  }

  /** Follower: queues a local read, to be forwarded with the next `Ready`. */
  forward(context: number): void {
    this.#unsent.push(context);
  }

  /** Follower: marks all queued reads as sent. Returns the id of their shared request. */
  sendForwarded(resendDueMs: number): number {
    const id = this.#nextId++;
    this.#sent.push({ id, contexts: this.#unsent });
    this.#unsent = [];
    this.resendDueMs = Math.min(this.resendDueMs, resendDueMs);
    return id;
  }

  /** Follower: returns the id to retry. That is the newest, whose reply also covers older ids. */
  resend(resendDueMs: number): number | undefined {
    const newest = this.#sent.at(-1);
    this.resendDueMs = newest === undefined ? Infinity : resendDueMs;
    return newest?.id;
  }

  /** Follower: resolves the reads of request `id`, and of all older requests, with `index`. */
  resolveForwarded(id: number, index: number): void {
    const newest = this.#sent.at(-1);
    if (newest === undefined || id > newest.id) return;
    let done = 0;
    for (const sent of this.#sent) {
      if (sent.id > id) break;
      for (const context of sent.contexts) this.resolve(context, index);
      done++;
    }
    if (done > 0) this.#sent.splice(0, done);
    if (this.#sent.length === 0) this.resendDueMs = Infinity;
  }

  /** Follower: fails all pending reads, because the leader has changed. */
  refuseForwarded(): void {
    for (const { contexts } of this.#sent) {
      for (const context of contexts) this.resolve(context, undefined);
    }
    for (const context of this.#unsent) this.resolve(context, undefined);
    this.#sent = [];
    this.#unsent = [];
    this.resendDueMs = Infinity;
  }
}
