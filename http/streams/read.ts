import { compactedFacts, cutSlices, joinSlices } from "../../group/mod.ts";
import {
  CACHE_CONTROL,
  ETAG,
  IF_NONE_MATCH,
  type Query,
  type Route,
  STREAM_CURSOR,
} from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { type ReadPlan, sliceOf, type StreamFacts, type StreamKey } from "../../stream/mod.ts";
import { matchesEtag } from "../etag.ts";
import type { Exchange } from "../exchange.ts";
import { findCompacted, planOf } from "../folds/compacted.ts";
import { cursorAfter } from "../live/cursor.ts";
import { longPoll } from "../live/long_poll.ts";
import { serverSentEvents } from "../live/sse_reader.ts";
import { isBeyondTail } from "../offsets.ts";
import {
  type HeaderMap,
  type Reply,
  respond,
  respondBeyondTail,
  respondError,
  respondFailure,
  respondOutlasted,
  varyBy,
} from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { eventsBody, rowsBody } from "../state_events/mod.ts";
import { bodyBytes, clientBytes, clientSlices } from "../transport/client_bytes.ts";
import { acceptsEncoding, encodeBody, mayCompress, negotiate } from "../transport/compress.ts";
import { encode, type Encoding } from "../transport/encoders.ts";
import { copiedBytes, REPLY_BYTES_MIN } from "../transport/outgoing.ts";
import { SharedBody } from "../transport/shared_body.ts";
import { type Found, useInTurn } from "../turns.ts";
import { respondParts } from "./bootstrap.ts";
import type { ReadContext } from "./context.ts";
import {
  cachedForAWhile,
  etagOf,
  isCompactable,
  lastOf,
  planHeaders,
  replyPlanOf,
  respondLong,
  wantsParts,
} from "./read_reply.ts";
import { addsOffsets, paramsAt, parseRead, type ReadParams } from "./read_request.ts";

/** Matches the entity tag of a response that ends before the stream's tail. */
const PART_TAG = /:p"/;

/** How a read was made. */
interface Asked {
  /** Whether it has left out the data, to compare the entity tag first. */
  readonly compares: boolean;
  /** The length up to which its page is compressed however busy the shard is; 0 if none is. */
  readonly encodedBytesMax: number;
  /** Whether its page was read for the second time. */
  readonly isAgain: boolean;
}

/** The known length of a page, and the limit for reading it again. */
interface Page {
  readonly bytes: number;
  readonly bytesMax: number;
}

/** `GET`: catch-up read, long-poll or SSE (protocol §5.6 to §5.8). */
export function read(
  context: ReadContext,
  exchange: Exchange,
  route: Route,
  query: Query,
): void {
  const { headers } = exchange.request;
  const params = parseRead(query, headers, exchange);
  if (typeof params === "string") return exchange.reply(respondError(params));
  // If the client has cached a response that ends before the tail, that is probably still
  // valid. So compare the entity tags before reading any data.
  const hasCachedPart = params.live === undefined && params.since === undefined &&
    PART_TAG.test(headers.get(IF_NONE_MATCH) ?? "");
  find(context, exchange, route, paramsAt(route, params), { compares: hasCachedPart });
}

/**
 * Reads the stream, and responds with the result.
 *
 * @param compares whether to first compare the entity tag with `If-None-Match`, and only read the
 *   data if they differ
 * @param again set if a page is read again, so that it can be compressed
 */
function find(
  context: ReadContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  { compares = false, again }: { compares?: boolean; again?: Page } = {},
): void {
  const { from, incarnation } = params;
  const { outgoing } = context;
  const omitBytes = compares || wantsParts(params, exchange.request.headers);
  const mayEncode = params.live === undefined && !params.isState && !omitBytes &&
    acceptsEncoding(exchange.request);
  const replyBytesMax = again?.bytesMax ?? outgoing.replyBytesMax;
  const maxBytes = Math.min(params.maxBytes, replyBytesMax);
  const reading = context.streams.read({
    key: route.key,
    from,
    isOffset: true,
    last: lastOf(params, maxBytes),
    since: params.since,
    maxBytes: params.live === "sse" ? Math.min(maxBytes, outgoing.shareBytes) : maxBytes,
    incarnation,
    allowPartial: params.live === undefined && again === undefined,
    refuseIfCompacted: isCompactable(params) || undefined,
    omitBytes,
    touch: true,
  });
  // Only count what is known to come. Some clients stop after one page, so it must not end early
  // while there is memory for it.
  const found = again !== undefined && reading instanceof Promise
    ? outgoing.reserveDuring(Math.min(again.bytes, maxBytes), reading)
    : reading;
  const encodedBytesMax = mayEncode ? replyBytesMax : 0;
  const asked = { compares, encodedBytesMax, isAgain: again !== undefined };
  useInTurn(
    context,
    route.key,
    found,
    (result) => respondRead(context, exchange, route, params, result, asked),
    (reason) => exchange.fail(reason),
  );
}

async function readCompacted(
  context: ReadContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  facts: StreamFacts,
): Promise<void> {
  const { clock, settings } = context;
  const { request } = exchange;
  const found = await findCompacted(context, route.key, facts, settings.longPollTimeoutMs);
  if (found === undefined) {
    return find(context, exchange, route, { ...params, wantsMessages: true });
  }
  if ("status" in found) return exchange.reply(found);
  // Yield to the scheduler, because all readers that waited for the fold wake up at once.
  await context.fanOut.turn(route.key, found.body.length);
  const plan = planOf(found);
  if (params.live === "sse") {
    return exchange.replyWith(serverSentEvents(context, request, route.key, params, plan));
  }
  const headers = planHeaders(plan, params, request);
  // The response has a compacted stream's rows, and the client continues with the messages after
  // them. Those may get deleted, so caches must always revalidate the rows.
  headers[CACHE_CONTROL] = "no-cache";
  const etag = headers[ETAG] = etagOf(plan, params).replace(":0:", ":rows:");
  if (params.live !== undefined && !plan.facts.closed) {
    headers[STREAM_CURSOR] = String(cursorAfter(params.cursor, clock.wallMs()));
  }
  if (matchesEtag(request.headers.get(IF_NONE_MATCH), etag)) {
    return exchange.reply(respond(304, headers));
  }
  if (addsOffsets(params, facts)) {
    const rows = found.body instanceof SharedBody ? found.body.bytes : found.body;
    return exchange.reply(respond(200, headers, rowsBody(context, plan, rows)));
  }
  exchange.replyWith(respondData(context, request, facts.contentType, headers, found.body));
}

function respondRead(
  context: ReadContext,
  exchange: Exchange,
  route: Route,
  params: ReadParams,
  result: Found,
  asked: Asked,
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
  // Check the token here: a live read only starts to monitor it once the response has begun.
  if (params.live !== undefined && exchange.hasTokenEnded) {
    return exchange.reply(respondOutlasted());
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
    if (
      asked.compares && !matchesEtag(request.headers.get(IF_NONE_MATCH), etagOf(replyPlan, params))
    ) {
      return find(context, exchange, route, params);
    }
    const reply = catchUp(context, key, plan, params, request, asked);
    if (reply !== undefined) return exchange.replyWith(reply);
    const { outgoing } = context;
    const bytes = plan.next - plan.from;
    const bytesMax = outgoing.hasRoomFor(bytes) ? asked.encodedBytesMax : outgoing.replyBytesMax;
    return find(context, exchange, route, params, { again: { bytes, bytesMax } });
  }
  respondParts(context, key, replyPlan, planHeaders(replyPlan, params, request)).then((reply) => {
    if (reply !== undefined) exchange.reply(reply);
    else find(context, exchange, route, params);
  }).catch((reason) => exchange.fail(reason));
}

/**
 * Returns undefined if the page must be read again before it is compressed: another shard has cut
 * it, or the memory for it was used up while it was on its way.
 */
function catchUp(
  context: ReadContext,
  key: StreamKey,
  plan: ReadPlan,
  params: ReadParams,
  request: HttpRequest,
  { encodedBytesMax, isAgain }: Asked,
): MaybePromise<Reply> | undefined {
  const replyPlan = replyPlanOf(plan, params);
  const headers = planHeaders(replyPlan, params, request);
  if (params.from === "now" && params.last === undefined) {
    headers[CACHE_CONTROL] = "no-store";
    return respond(200, headers, clientBytes(plan));
  }
  const etag = params.since === undefined ? etagOf(replyPlan, params) : undefined;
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
  const length = bodyBytes(plan, plan.next);
  const isCached = etag !== undefined && matchesEtag(request.headers.get(IF_NONE_MATCH), etag);
  if (addsOffsets(params, plan.facts)) {
    if (isCached) return respond(304, headers);
    return respond(200, headers, eventsBody(context, key, plan, replyPlan.next));
  }
  if (isCached) {
    if (!isLong) negotiate(request, contentType, headers, length);
    return respond(304, headers);
  }
  if (isLong) return respondLong(context, key, plan, replyPlan.next, headers);
  const { incarnation } = plan.facts;
  const name = `${incarnation}:${plan.from}:${plan.next}`;
  const isEncoded = mayCompress(contentType, length) && plan.next - plan.from <= encodedBytesMax;
  const isKept = context.recentReads.get(name) !== undefined;
  const fits = length <= REPLY_BYTES_MIN || context.outgoing.hasRoomFor(length);
  if (isEncoded && !isKept && !isAgain && !(fits && isWhole(plan))) return undefined;
  if (!isEncoded && !isKept && !canBufferWhole(context, plan)) {
    if (mayCompress(contentType, length)) varyBy(headers, "accept-encoding");
    return respondLong(context, key, beginningOf(plan), replyPlan.next, headers);
  }
  if (context.recentReads.isRepeated(name, length)) {
    const body = context.recentReads.body(name, () => clientBytes(plan));
    return respondData(context, request, contentType, headers, body);
  }
  const encoding = negotiate(request, contentType, headers, length);
  const slices = clientSlices(plan);
  if (encoding !== undefined) {
    return respondEncoded(
      headers,
      encoding,
      context.outgoing.reserve(length),
      encode(encoding, slices),
    );
  }
  if (slices.length <= 1 || length <= REPLY_BYTES_MIN) {
    return respond(200, headers, joinSlices(slices));
  }
  headers["content-length"] = String(length);
  return respond(200, headers, context.outgoing.slicesBody(slices));
}

/** Sends data that is in memory, compressed if the client accepts that. */
function respondData(
  context: ReadContext,
  request: HttpRequest,
  contentType: string,
  headers: HeaderMap,
  body: Uint8Array | SharedBody,
): MaybePromise<Reply> {
  const encoding = negotiate(request, contentType, headers, body.length);
  if (encoding === undefined) return respond(200, headers, body);
  const release = context.outgoing.reserveShared(body instanceof SharedBody ? body.bytes : body);
  return respondEncoded(headers, encoding, release, encodeBody(encoding, body));
}

/** @param release stops counting the bytes that stay in memory until `body` is compressed */
async function respondEncoded(
  headers: HeaderMap,
  encoding: Encoding,
  release: () => void,
  body: Promise<Uint8Array | SharedBody>,
): Promise<Reply> {
  headers["content-encoding"] = encoding;
  return respond(200, headers, await body.finally(release));
}

/**
 * Whether the complete response is in memory, and may stay there until the client has read it.
 * Otherwise, it is streamed at the client's pace. Without this check, hundreds of clients would
 * wait for each other's copies.
 */
function canBufferWhole({ fanOut, outgoing }: ReadContext, plan: ReadPlan): boolean {
  const length = plan.next - plan.from;
  if (length <= REPLY_BYTES_MIN) return true;
  if (length > outgoing.replyBytesMax) return false;
  if (fanOut.isBusy && copiedBytes(plan.slices) > REPLY_BYTES_MIN) return false;
  return isWhole(plan);
}

function isWhole({ slices, from, next }: ReadPlan): boolean {
  return slices.reduce((bytes, { start, end }) => bytes + end - start, 0) === next - from;
}

/** Truncates a plan to `REPLY_BYTES_MIN`, a size that any response may always keep in memory. */
function beginningOf(plan: ReadPlan): ReadPlan {
  // Copy the bytes, because a view would keep the whole buffer in memory.
  const bytes = joinSlices(cutSlices(plan.slices, REPLY_BYTES_MIN)).slice();
  const { facts, from, upToDate, snapshot } = plan;
  const next = from + bytes.length;
  return { facts, from, next, upToDate, snapshot, slices: [sliceOf(bytes)] };
}
