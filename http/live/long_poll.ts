import type { Timer } from "../../io/mod.ts";
import { CACHE_CONTROL, ETAG, STREAM_CURSOR, STREAM_TRUNCATED_OFFSET } from "../../protocol/mod.ts";
import {
  type Feed,
  type FeedBatch,
  type FeedReader,
  REQUEST_COST,
  type Seat,
} from "../../shard/mod.ts";
import type { ReadPlan, StreamFacts, StreamKey } from "../../stream/mod.ts";
import type { Exchange } from "../exchange.ts";
import { truncationHeaders } from "../offsets.ts";
import {
  type HeaderMap,
  NO_TRANSFORM,
  type Reply,
  respond,
  respondError,
  respondFailure,
} from "../reply.ts";
import { eventOffsetsOf, eventsBody, STATE_PART_BYTES } from "../state_events/mod.ts";
import {
  cachedForAWhile,
  etagOf,
  planHeaders,
  replyPlanOf,
  respondLong,
} from "../streams/read_reply.ts";
import {
  addsOffsets,
  isRevoked,
  msUntilTokenExpires,
  mustReportStart,
  type ReadParams,
} from "../streams/read_request.ts";
import { clientBytes, jsonArray } from "../transport/client_bytes.ts";
import { SharedBody } from "../transport/shared_body.ts";
import { readInTurn } from "../turns.ts";
import type { LiveContext } from "./context.ts";
import { type Cursor, isMarked, markedCursorAfter, markOf } from "./cursor.ts";
import type { LiveReader } from "./live_readers.ts";
import { respondEnded, respondNothing } from "./live_replies.ts";

/**
 * A wait counts as long after this many periodic checks, which is 0.5 to 1 s. Shorter waits don't
 * create the request's `AbortSignal`, which costs as much as a whole request.
 */
const LONG_WAIT_CHECKS = 2;
/**
 * A long-poll with less than this time left sets its own timer at once. One with more time
 * leaves that to a later periodic check.
 */
const SHORT_WAIT_MS = 2_000;

/** GET with `live=long-poll` (protocol §5.7): returns data immediately or waits for more. */
export function longPoll(
  context: LiveContext,
  exchange: Exchange,
  key: StreamKey,
  params: ReadParams,
  plan: ReadPlan,
): void {
  new LongPoll(context, exchange, key, params, plan).replyOrWait(plan);
}

/**
 * A long-poll. It waits until its feed passes an offset or ends, or until the timeout.
 *
 * Thousands can wait at the same time, mostly for a moment, so each must be cheap. Only long waits
 * set a timer and listen for a disconnect, because those two cost more than everything else.
 */
class LongPoll implements FeedReader, LiveReader {
  readonly usage: ReadParams["usage"];
  readonly #context: LiveContext;
  readonly #exchange: Exchange;
  readonly #key: StreamKey;
  readonly #params: ReadParams;
  readonly #deadlineMs: number;
  /** The result of the last read. */
  #plan: ReadPlan;
  /** The feed that delivers the stream's new data; undefined while the request isn't waiting. */
  #feed: Feed | undefined;
  #feedSeat: Seat<FeedReader> | undefined;
  #liveSeat: Seat<LiveReader> | undefined;
  #checks = 0;
  #timer: Timer | undefined;
  #onAbort: (() => void) | undefined;

  constructor(
    context: LiveContext,
    exchange: Exchange,
    key: StreamKey,
    params: ReadParams,
    plan: ReadPlan,
  ) {
    const { clock, settings } = context;
    this.#context = context;
    this.#exchange = exchange;
    this.usage = params.usage;
    this.#key = key;
    this.#params = params;
    this.#plan = plan;
    const waitMs = params.timeoutMs ?? settings.longPollTimeoutMs;
    this.#deadlineMs = clock.monotonicMs() + Math.min(waitMs, msUntilTokenExpires(params, clock));
  }

  /** Responds with the data that a read has found, or waits for new data. */
  replyOrWait(plan: ReadPlan): void {
    this.#plan = plan;
    if (plan.next > plan.from) {
      const replyPlan = replyPlanOf(plan, this.#params);
      const headers = this.#headersOf(replyPlan, this.#cursorAt(replyPlan.next));
      if (addsOffsets(this.#params, plan.facts)) {
        const body = eventsBody(this.#context, this.#key, plan, replyPlan.next);
        return this.#reply(respond(200, headers, body));
      }
      if (replyPlan.next === plan.next) {
        return this.#reply(respond(200, headers, clientBytes(plan)));
      }
      return this.#reply(respondLong(this.#context, this.#key, plan, replyPlan.next, headers));
    }
    if (plan.facts.closed) return this.#reply(respondNothing(plan, this.#params, undefined));
    const { liveReaders, streams } = this.#context;
    if (!liveReaders.admits(this.usage)) return this.#reply(respondError("overloaded"));
    const feed = streams.watch(this.#key, plan.facts.incarnation);
    if (feed instanceof Promise) this.#soon(feed.then((opened) => this.#wait(opened)));
    else this.#wait(feed);
  }

  #wait(feed: Feed | undefined): void {
    if (feed === undefined) return this.#soon(this.#replyEnded());
    const { liveReaders, clock } = this.#context;
    if (!liveReaders.admits(this.usage, feed)) return this.#reply(respondError("overloaded"));
    this.#feed = feed;
    this.#checks = 0;
    this.#feedSeat = feed.add(this);
    if (this.#hasNews) return this.onTurn();
    if (feed.ended) return this.onEnd();
    this.#liveSeat = liveReaders.add(this);
    const leftMs = this.#deadlineMs - clock.monotonicMs();
    if (leftMs < SHORT_WAIT_MS) this.#setTimer(leftMs);
  }

  #setTimer(leftMs: number): void {
    this.#timer = this.#context.clock.setTimer(Math.max(0, leftMs), () => {
      // If data has already arrived, ignore the timeout: `onTurn()` is about to deliver it.
      if (!this.#hasNews) this.#timeIsUp();
    });
  }

  /** Whether the feed has new data for this reader, or the stream was closed. */
  get #hasNews(): boolean {
    const feed = this.#feed;
    return feed !== undefined && (feed.position > this.#plan.from || feed.closed);
  }

  onTurn(): void {
    const feed = this.#feed;
    if (feed === undefined || !this.#hasNews) return;
    const { from, facts } = this.#plan;
    const hasOffsets = addsOffsets(this.#params, facts);
    const bytesMax = Math.min(this.#params.maxBytes, hasOffsets ? STATE_PART_BYTES : Infinity);
    const batch = feed.batchFrom(from, Math.min(bytesMax, this.#context.outgoing.replyBytesMax));
    // Use the response that all waiting readers share only if it reaches the tail. Otherwise,
    // it needs a `Link` header with this reader's own URL, so read the stream separately.
    if (!batch?.upToDate || batch.bytes.length > bytesMax) {
      return this.#leaveAndRead();
    }
    const { bytes } = batch;
    const form = this.#params.isState ? "state long-poll" : "long-poll";
    const isShared = feed.size > 1;
    this.#leave();
    this.#context.fanOut.charge(REQUEST_COST);
    this.#context.fanOut.chargeBytes(bytes.length);
    if (bytes.length === 0) {
      return this.#reply(respondNothing(planOf(facts, batch), this.#params, undefined));
    }
    try {
      const body = batch.rendering(form, () => {
        const messages = hasOffsets ? eventOffsetsOf(this.#plan).add(bytes) : bytes;
        return new SharedBody(facts.json ? jsonArray(messages) : messages, isShared);
      });
      const cursor = this.#cursorAt(batch.to);
      const { from } = this.#params;
      const cut = truncationHeaders(facts, from)[STREAM_TRUNCATED_OFFSET];
      const headers = batch.rendering(
        `${form} ${this.#cacheControl()} ${mustReportStart(this.#params)} ${cursor} ${cut}`,
        () => this.#headersOf(planOf(facts, batch), cursor),
      );
      this.#reply(respond(200, { ...headers }, body));
    } catch (reason) {
      // Fail only this request, because other readers are waiting for the same batch.
      this.#exchange.fail(reason);
    }
  }

  onEnd(): void {
    const lost = this.#feed?.lost;
    if (!this.#leave()) return;
    // `lost` means that this node is no longer the leader. Reply with an error, because waiting
    // here for a new leader would only delay the reader.
    if (lost) this.#replyInTurn(() => respondError("no_leader"));
    else this.#soon(this.#replyEnded());
  }

  onShutdown(reason: "shutting_down" | "overloaded"): void {
    if (this.#leave()) this.#reply(respondError(reason));
  }

  onTime(nowMs: number): void {
    if (isRevoked(this.#params, nowMs)) return this.#timeIsUp();
    if (++this.#checks !== LONG_WAIT_CHECKS) return;
    if (this.#timer === undefined) this.#setTimer(this.#deadlineMs - nowMs);
    const { signal } = this.#exchange.request;
    // Check `aborted` first: no `abort` event fires if the client has already disconnected.
    if (signal.aborted) return this.#timeIsUp();
    this.#onAbort ??= () => this.#timeIsUp();
    signal.addEventListener("abort", this.#onAbort, { once: true });
  }

  onRoom(): void {}

  #timeIsUp(): void {
    if (!this.#leave()) return;
    this.#replyInTurn(() => this.#nothing());
  }

  #nothing(): Reply {
    return respondNothing(this.#plan, this.#params, this.#cursorAt(this.#plan.from));
  }

  /** Replies through the scheduler, because thousands of long-polls can end at the same time. */
  #replyInTurn(reply: () => Reply): void {
    this.#context.fanOut.start(this.#key, () => this.#reply(reply()));
  }

  /** Stops waiting. Returns whether it was waiting. */
  #leave(): boolean {
    const feed = this.#feed;
    if (feed === undefined) return false;
    this.#feed = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#liveSeat !== undefined) this.#context.liveReaders.remove(this.#liveSeat);
    if (this.#feedSeat !== undefined) feed.remove(this.#feedSeat);
    this.#liveSeat = this.#feedSeat = undefined;
    return true;
  }

  /** Stops waiting and reads from the stream, because the live feed lacks some of the new data. */
  #leaveAndRead(): void {
    if (this.#leave()) this.#soon(this.#readAgain());
  }

  async #readAgain(): Promise<void> {
    const { from, facts } = this.#plan;
    const { streams, outgoing } = this.#context;
    const result = await readInTurn(this.#context, this.#key, () =>
      streams.read({
        key: this.#key,
        from,
        maxBytes: Math.min(this.#params.maxBytes, outgoing.replyBytesMax),
        incarnation: facts.incarnation,
        touch: false,
      }));
    // If the token has expired or been revoked meanwhile, send no data: the result could contain
    // messages that were appended after the token ended.
    if (this.#exchange.hasTokenEnded) return this.#reply(this.#nothing());
    if ("plan" in result) return this.replyOrWait(result.plan);
    // With these errors the stream still exists, so report them as they are.
    const goesOn = "unavailable" in result || result.refused === "offset_trimmed";
    if (goesOn) this.#reply(respondFailure(result));
    else await this.#replyEnded();
  }

  async #replyEnded(): Promise<void> {
    const { incarnation } = this.#plan.facts;
    this.#reply(await respondEnded(this.#context, this.#key, this.#params, incarnation));
  }

  #reply(reply: Reply): void {
    this.#exchange.reply(reply);
  }

  #soon(work: Promise<void>): void {
    work.catch((reason) => this.#exchange.fail(reason));
  }

  #cursorAt(position: number): Cursor {
    const mark = markOf(this.#plan.facts.incarnation);
    return markedCursorAfter(this.#params.cursor, mark, this.#context.clock.wallMs(), position);
  }

  #cacheControl(): string {
    const { from, since, isNamed, cursor } = this.#params;
    if (from === "now" || since !== undefined) return `no-store, ${NO_TRANSFORM}`;
    const isOwn = isNamed === true || isMarked(cursor, markOf(this.#plan.facts.incarnation));
    return `${cachedForAWhile(isOwn)}, ${NO_TRANSFORM}`;
  }

  #headersOf(plan: ReadPlan, cursor: Cursor): HeaderMap {
    const headers = planHeaders(plan, this.#params, this.#exchange.request);
    headers[STREAM_CURSOR] = String(cursor);
    headers[ETAG] = etagOf(plan, this.#params);
    headers[CACHE_CONTROL] = this.#cacheControl();
    return headers;
  }
}

/** Converts a batch of new messages to a read plan that all waiting long-polls can share. */
function planOf(facts: StreamFacts, { from, to, closed }: FeedBatch): ReadPlan {
  return {
    facts: { ...facts, tail: to, closed },
    from,
    next: to,
    slices: [],
    upToDate: true,
    snapshot: undefined,
  };
}
