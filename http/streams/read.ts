import {
  CACHE_CONTROL,
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  ETAG,
  IF_NONE_MATCH,
  LINK,
  type Query,
  type Route,
  STREAM_CLOSED,
  STREAM_CURSOR,
  STREAM_FIRST_OFFSET,
  STREAM_INCARNATION,
  STREAM_NEXT_OFFSET,
  STREAM_UP_TO_DATE,
} from "../../protocol/mod.ts";
import { accepts } from "../accept.ts";
import { compactedFacts, cutSlices, joinSlices } from "../../group/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import {
  type LastMessages,
  offsetAt,
  type ReadPlan,
  sliceOf,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import {
  CLIENT_DATA_CSP,
  type HeaderMap,
  type Reply,
  respond,
  respondBeyondTail,
  respondError,
  respondFailure,
  varyBy,
} from "../reply.ts";
import { PARTS_TYPE, respondParts } from "./bootstrap.ts";
import { findCompacted, planOf } from "../folds/compacted.ts";
import { compressed, mayCompress } from "../transport/compress.ts";
import type { HttpContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { longPoll } from "../live/long_poll.ts";
import { isBeyondTail, offsetText, truncationHeaders } from "../offsets.ts";
import { REPLY_BYTES_MIN } from "../transport/outgoing.ts";
import { cursorAfter, mustReportStart, parseRead, type ReadParams } from "./read_request.ts";
import { serverSentEvents } from "../live/sse_reply.ts";
import { CATCH_UP_BYTES } from "../live/sse_reader.ts";
import { SharedBody } from "../transport/shared_body.ts";
import { bodyBytes, clientBytes, stretchBody } from "../transport/client_bytes.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";

/** For data that never changes (protocol §10.1). */
const CACHE_FOR_A_WHILE = "public, max-age=60, stale-while-revalidate=300";
/** The same if reading needs a token. */
const CACHE_PRIVATELY = "private, max-age=60, stale-while-revalidate=300";
/** Entity tag of a response that ends before the end of the stream, see {@linkcode etagOf}. */
const PART_TAG = /:p"/;

/**
 * `Cache-Control` for data that never changes.
 *
 * @param isNamed whether the URL contains the incarnation. Otherwise, caches must always ask,
 * because a new stream at the same path could have other data at the same offsets
 */
export function cachedForAWhile({ gate }: HttpContext, isNamed: boolean): string {
  if (!isNamed) return "no-cache";
  return gate === undefined ? CACHE_FOR_A_WHILE : CACHE_PRIVATELY;
}

/** `GET`: catch-up read, long-poll or SSE (protocol §5.6 to §5.8). */
export function read(
  context: HttpContext,
  exchange: Exchange,
  route: Route,
  query: Query,
): void {
  const { headers } = exchange.request;
  const params = parseRead(query, headers, exchange);
  if (typeof params === "string") return exchange.reply(respondError(params));
  // The response has probably not changed, so only read the data if it has.
  const holdsPart = params.live === undefined && params.since === undefined &&
    PART_TAG.test(headers.get(IF_NONE_MATCH) ?? "");
  find(context, exchange, route, params, holdsPart);
}

/** @param compares whether to first compare the entity tag, without reading data */
function find(
  context: HttpContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  compares = false,
): void {
  const { from, incarnation } = params;
  const maxBytes = Math.min(params.maxBytes, context.outgoing.replyBytesMax);
  const found = context.streams.read({
    key: route.key,
    from,
    isOffset: true,
    last: lastOf(params, maxBytes),
    since: params.since,
    maxBytes: params.live === "sse" ? Math.min(maxBytes, CATCH_UP_BYTES) : maxBytes,
    incarnation,
    allowPartial: params.live === undefined,
    refuseIfCompacted: isCompactable(params) || undefined,
    omitBytes: compares || wantsParts(params, exchange.request.headers),
    touch: true,
  });
  if (!(found instanceof Promise)) {
    return respondRead(context, exchange, route, params, found, compares);
  }
  found.then((result) => respondRead(context, exchange, route, params, result, compares))
    .catch((reason) => exchange.fail(reason));
}

/** Whether a read of a compacted stream gets its rows. All other reads get real messages. */
export function isCompactable({ from, since, all, wantsMessages }: ReadParams): boolean {
  return from === "start" && since === undefined && !all && !wantsMessages;
}

async function readCompacted(
  context: HttpContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  facts: StreamFacts,
): Promise<void> {
  const { clock, random, settings } = context;
  const { request } = exchange;
  const found = await findCompacted(context, route.key, facts, settings.longPollTimeoutMs);
  if (found === undefined) {
    return find(context, exchange, route, { ...params, wantsMessages: true });
  }
  if ("status" in found) return exchange.reply(found);
  const plan = planOf(found);
  if (params.live === "sse") {
    return exchange.replyWith(serverSentEvents(context, request, route.key, params, plan));
  }
  const headers = planHeaders(plan, params, request);
  // The messages after the rows may be deleted, so caches always have to ask.
  headers[CACHE_CONTROL] = "no-cache";
  const etag = headers[ETAG] = etagOf(plan).replace(":0:", ":rows:");
  if (params.live !== undefined && !plan.facts.closed) {
    headers[STREAM_CURSOR] = String(cursorAfter(params.cursor, clock.wallMs(), random.next()));
  }
  if (matches(request.headers.get(IF_NONE_MATCH), etag)) {
    return exchange.reply(respond(304, headers));
  }
  exchange.replyWith(respondData(context, request, facts.contentType, headers, found.body));
}

/** Limits the newest messages to the current maximum length of a response. */
export function lastOf({ last }: ReadParams, maxBytes: number): LastMessages | undefined {
  if (last?.bytesMax === undefined) return last;
  return { ...last, bytesMax: Math.min(last.bytesMax, maxBytes) };
}

/** Whether the response says where it begins, because the client can't tell from its request. */
export function needsFirstOffset(params: ReadParams, from: number): boolean {
  return mustReportStart(params) || (params.from === "start" && from > 0);
}

/** Whether the client wants each message in a part of its own. */
export function wantsParts(params: ReadParams, headers: HttpHeaders): boolean {
  return mustReportStart(params) && params.live === undefined &&
    accepts(headers.get("accept"), PARTS_TYPE);
}

function respondRead(
  context: HttpContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  result: Awaited<ReturnType<HttpContext["streams"]["read"]>>,
  compares: boolean,
): void {
  if (!("plan" in result)) {
    const facts = compactedFacts(result);
    if (facts !== undefined) {
      const reading = readCompacted(context, exchange, route, params, facts);
      return void reading.catch((reason) => exchange.fail(reason));
    }
    const isOver = "refused" in result && result.refused === "incarnation_mismatch";
    if (!isOver || !params.follows) return exchange.reply(respondFailure(result));
    const renewed = { from: "start", incarnation: undefined } as const;
    return find(context, exchange, route, { ...params, ...renewed, isRenewed: true });
  }
  const { plan } = result;
  if (params.last === undefined && isBeyondTail(plan.facts, params.from)) {
    return exchange.reply(respondBeyondTail(plan.facts));
  }
  const { request } = exchange;
  const { key } = route;
  if (params.live === "long-poll") return longPoll(context, exchange, key, params, plan);
  if (params.live === "sse") {
    return exchange.replyWith(serverSentEvents(context, request, key, params, plan));
  }
  const replyPlan = replyPlanOf(plan, params);
  if (!wantsParts(params, request.headers)) {
    if (compares && !matches(request.headers.get(IF_NONE_MATCH), etagOf(replyPlan))) {
      return find(context, exchange, route, params);
    }
    return exchange.replyWith(catchUp(context, key, plan, params, request));
  }
  respondParts(context, key, replyPlan, planHeaders(replyPlan, params, request)).then((reply) => {
    if (reply !== undefined) exchange.reply(reply);
    else find(context, exchange, route, params);
  }).catch((reason) => exchange.fail(reason));
}

function catchUp(
  context: HttpContext,
  key: StreamKey,
  plan: ReadPlan,
  params: ReadParams,
  request: HttpRequest,
): MaybePromise<Reply> {
  const replyPlan = replyPlanOf(plan, params);
  const headers = planHeaders(replyPlan, params, request);
  if (params.from === "now" && params.last === undefined) {
    headers[CACHE_CONTROL] = "no-store";
    return respond(200, headers, clientBytes(plan));
  }
  const etag = params.since === undefined ? etagOf(replyPlan) : undefined;
  if (etag === undefined) {
    headers[CACHE_CONTROL] = "no-store";
  } else {
    headers[ETAG] = etag;
    headers[CACHE_CONTROL] = cachedForAWhile(
      context,
      !replyPlan.upToDate && params.isNamed === true,
    );
  }
  const { contentType } = plan.facts;
  const isLong = replyPlan.next > plan.next;
  if (etag !== undefined && matches(request.headers.get(IF_NONE_MATCH), etag)) {
    if (!isLong && mayCompress(contentType, plan.next - plan.from)) {
      varyBy(headers, "accept-encoding");
    }
    return respond(304, headers);
  }
  if (isLong) return respondLong(context, key, plan, replyPlan.next, headers);
  const { incarnation } = plan.facts;
  const name = `${incarnation}:${plan.from}:${plan.next}`;
  if (context.recentReads.get(name) === undefined && !isForNow(context, plan)) {
    if (mayCompress(contentType, plan.next - plan.from)) varyBy(headers, "accept-encoding");
    return respondLong(context, key, beginningOf(plan), replyPlan.next, headers);
  }
  const body = context.recentReads.body(name, () => clientBytes(plan));
  return respondData(context, request, contentType, headers, body);
}

/** Sends data that is in memory: compressed, or when it is the turn of a large response. */
function respondData(
  context: HttpContext,
  request: HttpRequest,
  contentType: string,
  headers: HeaderMap,
  body: Uint8Array | SharedBody,
): MaybePromise<Reply> {
  const packed = compressed(request, contentType, headers, body);
  if (packed instanceof Promise) return packed.then((bytes) => respond(200, headers, bytes));
  const turn = context.largeReplies.turn(body.length);
  if (turn === undefined) return respond(200, headers, body);
  const letGo = context.outgoing.hold(body instanceof SharedBody ? body.bytes : body);
  return turn.then(() => {
    letGo();
    return respond(200, headers, body);
  });
}

/**
 * Whether the complete response is in memory and can stay there until the client has taken it.
 * Otherwise, it is read while the client takes it. Without this, hundreds of clients would wait for
 * each other's copies.
 */
function isForNow({ largeReplies, outgoing }: HttpContext, plan: ReadPlan): boolean {
  const length = plan.next - plan.from;
  if (length <= REPLY_BYTES_MIN) return true;
  if (largeReplies.isFull || length > outgoing.replyBytesMax) return false;
  return plan.slices.reduce((bytes, { start, end }) => bytes + end - start, 0) === length;
}

/** The same plan with less data, which any response can contain. */
function beginningOf(plan: ReadPlan): ReadPlan {
  // A copy, because a view would keep the rest in memory, too.
  const bytes = joinSlices(cutSlices(plan.slices, REPLY_BYTES_MIN)).slice();
  const { facts, from, upToDate, snapshot } = plan;
  const next = from + bytes.length;
  return { facts, from, next, upToDate, snapshot, slices: [sliceOf(bytes)] };
}

/** Creates a response with more data than the plan contains, up to `to`. */
export function respondLong(
  context: HttpContext,
  key: StreamKey,
  plan: ReadPlan,
  to: number,
  headers: HeaderMap,
): Reply {
  headers["content-length"] = String(bodyBytes(plan, to));
  return respond(200, headers, stretchBody(context, key, plan, to));
}

/** What the client gets for a plan: all of the first message if it is too long for the plan. */
export function replyPlanOf(plan: ReadPlan, { all }: Pick<ReadParams, "all">): ReadPlan {
  const { facts, from, messageEnd, snapshot } = plan;
  const next = all ? Math.max(plan.next, facts.tail) : messageEnd ?? plan.next;
  if (next === plan.next) return plan;
  return { facts, from, next, upToDate: next >= facts.tail, snapshot, slices: [] };
}

/** Headers for all responses with data of a stream. */
export function planHeaders(plan: ReadPlan, params: ReadParams, request: HttpRequest): HeaderMap {
  const { facts } = plan;
  const headers: HeaderMap = {
    [CONTENT_TYPE]: facts.contentType,
    [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
    [STREAM_NEXT_OFFSET]: offsetText(facts, plan.next),
    [STREAM_INCARNATION]: facts.incarnation,
    ...truncationHeaders(facts, params.from),
  };
  if (needsFirstOffset(params, plan.from)) {
    headers[STREAM_FIRST_OFFSET] = offsetText(facts, plan.from);
  }
  if (params.last !== undefined && params.live === undefined) {
    varyBy(headers, "accept");
    if (plan.from > facts.earliest) {
      const previous = urlAt(request.url, "until", facts, plan.from, /^until(=|$)/);
      headers[LINK] = `<${previous}>; rel="prev"`;
    }
  }
  if (!plan.upToDate) {
    const others = /^(offset|cursor|last|since|until)(=|$)/;
    const next = `<${urlAt(request.url, "offset", facts, plan.next, others)}>; rel="next"`;
    headers[LINK] = headers[LINK] === undefined ? next : `${headers[LINK]}, ${next}`;
    return headers;
  }
  headers[STREAM_UP_TO_DATE] = "true";
  if (facts.closed) headers[STREAM_CLOSED] = "true";
  return headers;
}

/**
 * URL of the same request for another position of the same incarnation. It is relative, so that it
 * works with all proxies and prefixes.
 */
function urlAt(
  url: string,
  name: string,
  facts: StreamFacts,
  position: number,
  replaced: RegExp,
): string {
  const query = url.indexOf("?");
  const others = query < 0 ? [] : url.slice(query + 1).split("&").filter((part) => {
    return part !== "" && !replaced.test(part) && !part.startsWith("incarnation=");
  });
  const place = `${name}=${offsetText(facts, position)}`;
  return `?${[place, `incarnation=${facts.incarnation}`, ...others].join("&")}`;
}

/**
 * The entity tag contains the incarnation, the range, and what the headers say about its end
 * (protocol §5.6, §10.1). After 304, a cache keeps its old headers, so responses with other headers
 * need another tag.
 */
export function etagOf({ facts, from, next, upToDate }: ReadPlan): string {
  const end = !upToDate ? "p" : facts.closed ? "c" : "u";
  const { incarnation, gaps } = facts;
  return `"${incarnation}:${offsetAt(gaps, from)}:${offsetAt(gaps, next)}:${end}"`;
}

/** Weak comparison with a list of tags, or with `*` (RFC 9110 section 13.1.2). */
export function matches(ifNoneMatch: string | null, etag: string): boolean {
  if (ifNoneMatch === null) return false;
  if (ifNoneMatch.trim() === "*") return true;
  return ifNoneMatch.split(",").some((tag) => tag.trim().replace(/^W\//, "") === etag);
}
