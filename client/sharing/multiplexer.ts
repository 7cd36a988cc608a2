/**
 * Serves many readers with a few open responses.
 *
 * A response can't be changed, because the next request may reach another node. So new streams get a
 * new response, which also replaces those that are small for their age. On average, a new stream then
 * costs about the same however many are open, and there are three or four responses for a thousand.
 *
 * Each reader has its own offset, and only takes an event that begins exactly there. Whenever its
 * response has anything else for it, the reader sends a request of its own.
 *
 * @module
 */

import { onPageReturn, sleep } from "../abort.ts";
import { eventsOf, LIVE_PATH, type LiveEvent } from "../encoding/events.ts";
import { hasCode, malformedResponseError, noEventsError, type UrsulaError } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { Chunks, Reply } from "../transport/reply.ts";
import type { OnWait } from "../transport/request.ts";
import { admissionOf } from "./admission.ts";
import { Member } from "./member.ts";
import type { Pool } from "./pools.ts";
import { SharedResponse } from "./shared_response.ts";

/** What is known about the way to the server. */
export interface Network {
  /** Whether the last shared response has had events (`proven`), or has led to a fallback. */
  state: "unknown" | "proven" | "failed";
}

/** How readers share responses. */
export interface MultiplexerOptions {
  /** So many readers use long-polls, until a shared response is known to get through. */
  readonly aloneMax?: number;
  /** Lets several multiplexers of one client learn from each other. */
  readonly network?: Network;
}

const ALONE_MAX = 2;
/**
 * After a fallback, so many readers keep polling while a shared response is tried with one attempt.
 * That leaves one of a browser's six connections free.
 */
const POLLING_MAX = 4;
/** A reader that uses long-polls tries a shared response after so many of them had news. */
const BUSY_POLLS = 3;
/** Streams that are added within this time share a new response. */
const GATHER_MS = 20;
/** How long to wait for the first response. Some proxies hold it back until it is complete. */
const TRY_MS = 5_000;
/** How long to use long-polls after a shared response has failed. A proxy may block it. */
const PAUSE_MS = 60_000;

/** A pool whose readers all use the same connection. */
export class Multiplexer implements Pool {
  readonly #connection: Connection;
  readonly #aloneMax: number;
  readonly #network: Network;
  readonly #members = new Set<Member>();
  readonly #membersByStream = new Map<string, Set<Member>>();
  /** The members that need a new response. */
  readonly #joining = new Set<Member>();
  /** Oldest first. The last one may still be opening. */
  readonly #responses = new Set<SharedResponse>();
  #isOpening = false;
  /** Like `proven`, but only since there have been members. The network may have changed. */
  #isFlowing = false;
  #pausedUntilMs = 0;

  constructor(connection: Connection, options: MultiplexerOptions = {}) {
    this.#connection = connection;
    this.#aloneMax = options.aloneMax ?? ALONE_MAX;
    this.#network = options.network ?? { state: "unknown" };
  }

  /** @param mayStay see `Member.mayStay` */
  join(name: string, mayStay?: () => Promise<boolean>): Member {
    const member = new Member(this, name, mayStay);
    const namesakes = this.#membersByStream.get(name) ?? new Set();
    this.#membersByStream.set(name, namesakes.add(member));
    this.#members.add(member);
    return member;
  }

  /** Forgets a member for good. */
  remove(member: Member): void {
    this.move(member, "alone");
    const namesakes = this.#membersByStream.get(member.name);
    namesakes?.delete(member);
    if (namesakes?.size === 0) this.#membersByStream.delete(member.name);
    this.#members.delete(member);
    if (this.#members.size === 0) this.#isFlowing = false;
  }

  /** Gives a member a response if that is worthwhile, and says how it gets its next update. */
  admit(member: Member): "wait" | "poll" {
    const admission = admissionOf({
      isForSignals: member.isForSignals,
      isShared: member.source !== "alone",
      hasIncarnation: Boolean(member.incarnation),
      isBusy: member.ownReads > BUSY_POLLS,
      isPaused: Date.now() < Math.max(this.#pausedUntilMs, member.aloneUntilMs),
      isProven: this.#network.state === "proven",
      isCrowded: this.#isCrowded,
      isWary: this.#isWary,
      hasOpenResponse: !this.#isOpening && this.#responses.size > 0,
    });
    if (admission === "try" || admission === "join") this.assign(member);
    return admission === "poll" || admission === "try" ? "poll" : "wait";
  }

  /** Gives a member the newest response that has all it needs, or else a new one. */
  assign(member: Member): void {
    const found = [...this.#responses].findLast((response) => response.covers(member));
    this.move(member, found ?? "joining");
    if (!found) this.#openResponses();
    else if (!this.#isOpening) this.#tell(member);
  }

  /** Changes the source of a member, and closes the responses that nobody needs any more. */
  move(member: Member, to: Member["source"]): void {
    const left = this.#membersOf(member.source);
    left?.delete(member);
    member.source = to;
    this.#membersOf(to)?.add(member);
    if (left?.size !== 0) return;
    const responses = [...this.#responses];
    const isIdle = !this.#joining.size && responses.every(({ members }) => !members.size);
    for (const response of responses) {
      if (isIdle || response.members === left) this.#close(response);
    }
  }

  #membersOf(source: Member["source"]): Set<Member> | undefined {
    if (source === "alone") return undefined;
    return source === "joining" ? this.#joining : source.members;
  }

  /** Whether there are too many members for a long-poll each. */
  get #isCrowded(): boolean {
    return this.#members.size > this.#aloneMax;
  }

  /** Whether the last response has failed, and long-polls can go on beside the next one. */
  get #isWary(): boolean {
    if (this.#network.state !== "failed") return false;
    let polling = 0;
    for (const { isForSignals } of this.#members) {
      if (!isForSignals && ++polling > POLLING_MAX) return false;
    }
    return polling > 0;
  }

  /** Tells a member why it waits, or that its response has begun. */
  #tell(member: Member, reason?: UrsulaError): void {
    // After a fallback, only an event shows that signals get through.
    if (reason || !member.isForSignals || this.#network.state !== "failed") member.onWait?.(reason);
  }

  #close(response: SharedResponse): void {
    this.#responses.delete(response);
    response.close();
  }

  /** Opens responses, one at a time, until each member has a good one. */
  async #openResponses(): Promise<void> {
    if (this.#isOpening) return;
    this.#isOpening = true;
    while (this.#joining.size || [...this.#responses].some(({ isStale }) => isStale)) {
      await this.#openOne();
    }
    this.#isOpening = false;
  }

  async #openOne(): Promise<void> {
    const next = new SharedResponse();
    let absorbed: SharedResponse[] = [];
    this.#responses.add(next);
    try {
      await sleep(GATHER_MS, next.signal);
      this.#takeJoining(next);
      absorbed = this.#absorbOlder(next);
      await releaseStrangers([next, ...absorbed]);
      const { query } = next;
      if (!query) return this.#close(next);
      const { chunks } = await this.#request(next, query);
      this.#serve(next, chunks);
      if (!next.signal.aborted) this.#takeOver(next, absorbed);
    } catch (error) {
      if (next.signal.aborted) return;
      if (!this.#isWorthWaiting(error)) {
        return this.#fallBack([next, ...absorbed.filter(({ isStale }) => isStale)], error);
      }
      // Long-polls would keep the connections that the response needs.
      if (this.#isWary) this.#network.state = "unknown";
      this.#close(next);
      for (const member of next.members) this.assign(member);
    }
  }

  #takeJoining(next: SharedResponse): void {
    for (const member of this.#joining) {
      if (next.isFull) break;
      next.include(member);
      if (next.covers(member)) this.move(member, next);
    }
  }

  /** Adds the streams of the responses that a new one should replace, and returns these. */
  #absorbOlder(next: SharedResponse): SharedResponse[] {
    const absorbed: SharedResponse[] = [];
    for (const older of [...this.#responses].reverse()) {
      if (older === next) continue;
      older.joins += next.members.size;
      if (!next.shouldAbsorb(older)) continue;
      absorbed.push(older);
      for (const member of older.members) {
        next.include(member);
        if (!next.covers(member)) member.release();
      }
    }
    return absorbed;
  }

  #request({ members, signal }: SharedResponse, body: string): Promise<Reply> {
    const persistent = this.#isFlowing && this.#isCrowded;
    const onWait: OnWait = (reason) => {
      // If the request gives up soon, the members find the reason with their own.
      if (reason && !persistent && !this.#isWorthWaiting(reason)) return;
      for (const member of [...members, ...reason ? this.#joining : []]) this.#tell(member, reason);
    };
    const request = {
      method: "POST",
      body,
      streams: true,
      staysOpen: true,
      signal,
      persistent,
      once: !persistent && this.#isWary,
      onWait,
    };
    return this.#connection.send(LIVE_PATH, { ...request, readOnly: true, retryMs: TRY_MS });
  }

  /** Whether a response was refused for a limit that long-polls would exceed even more. */
  #isWorthWaiting(error: unknown): boolean {
    return hasCode(error, "connection_limit") && this.#isCrowded;
  }

  #takeOver(next: SharedResponse, absorbed: readonly SharedResponse[]): void {
    for (const older of absorbed) {
      this.#responses.delete(older);
      next.replace(older);
    }
    for (const member of absorbed.flatMap(({ members }) => [...members])) this.assign(member);
    if (next.members.size === 0) this.#close(next);
  }

  /** Lets the members of failed responses send their own requests, which show any refusal. */
  #fallBack(failed: readonly SharedResponse[], reason: unknown): void {
    this.#network.state = "failed";
    this.#isFlowing = false;
    this.#pausedUntilMs = Date.now() + PAUSE_MS;
    for (const response of failed) this.#close(response);
    for (const members of [this.#joining, ...failed.map(({ members }) => members)]) {
      for (const member of members) {
        // Signals have no long-polls, so their own requests don't show what blocks a response.
        if (member.isForSignals && hasCode(reason, "unreachable", "unexpected_response")) {
          this.#tell(member, reason);
        }
        member.release();
      }
    }
  }

  /** Delivers all events of a response, and then gives its members another one. */
  async #serve(response: SharedResponse, chunks: Chunks): Promise<void> {
    // After a sleep, the connection may be dead without an error.
    const forget = onPageReturn(() => {
      response.isStale = true;
      this.#openResponses();
    });
    const failure = await this.#deliverAll(response, chunks).then(
      (hasEvents) => hasEvents ? undefined : noEventsError(),
      malformedResponseError,
    );
    forget();
    if (!this.#responses.has(response)) return;
    if (failure) return this.#fallBack([response], failure);
    this.#close(response);
    for (const member of response.members) {
      // A program may have dropped its reader without ending it. All others come back.
      if (member.isWaiting || member.isForSignals) this.assign(member);
      else this.move(member, "alone");
    }
  }

  /** Returns whether there were any events. @throws if one is malformed */
  async #deliverAll(response: SharedResponse, chunks: Chunks): Promise<boolean> {
    let hasEvents = false;
    for await (const events of eventsOf(chunks)) {
      for (const event of events) {
        if (response.signal.aborted) return hasEvents;
        this.#network.state = "proven";
        this.#isFlowing = true;
        for (const member of hasEvents ? [] : response.members) {
          if (member.isForSignals) this.#tell(member);
        }
        hasEvents = true;
        // An event without a stream says that the response has caught up.
        if (event.fields.stream) this.#deliver(response, event.fields.stream, event);
        else response.closeReplaced();
      }
    }
    return hasEvents;
  }

  #deliver(response: SharedResponse, stream: string, event: LiveEvent): void {
    const from = response.advance(stream, event);
    let isWanted = false;
    for (const member of this.#membersByStream.get(stream) ?? []) {
      if (member.source === response) {
        isWanted = true;
        const delivery = member.offer(event, from);
        if (delivery !== "unusable") continue;
        // If the stream exists, the token of the response doesn't cover it.
        if (event.fields.error?.status === 404) member.aloneUntilMs = Date.now() + PAUSE_MS;
        member.release();
      } else if (member.source !== "alone" && !member.isForSignals) {
        // Its own response may be slower. Signals have no offsets that would show duplicates.
        member.offer(event, from);
      }
    }
    if (isWanted) return;
    response.waste(event);
    if (response.isStale) this.#openResponses();
  }
}

/** Releases the members that no longer belong with the others. */
async function releaseStrangers(responses: readonly SharedResponse[]): Promise<void> {
  const asked = responses.flatMap(({ members }) => [...members]).filter(({ mayStay }) => mayStay);
  await Promise.all(asked.map(async (member) => {
    if (!await member.mayStay?.()) member.release();
  }));
}
