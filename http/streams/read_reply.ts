/**
 * The range, headers and entity tag of a response with data of a stream. Catch-up reads, long-polls
 * and `HEAD` share this, because they must describe the same data in the same way.
 *
 * @module
 */

import {
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  LINK,
  STREAM_CLOSED,
  STREAM_FIRST_OFFSET,
  STREAM_INCARNATION,
  STREAM_NEXT_OFFSET,
  STREAM_UP_TO_DATE,
} from "../../protocol/mod.ts";
import { offsetAt, type ReadPlan, type StreamFacts, type StreamKey } from "../../stream/mod.ts";
import { accepts } from "../accept.ts";
import type { SharedContext } from "../context.ts";
import { offsetText, truncationHeaders } from "../offsets.ts";
import { CLIENT_DATA_CSP, type HeaderMap, type Reply, respond, varyBy } from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { bodyBytes, stretchBody } from "../transport/client_bytes.ts";
import { PARTS_TYPE } from "./bootstrap.ts";
import { mustReportStart, type ReadParams } from "./read_request.ts";

/** `Cache-Control` for immutable data (protocol §10.1). */
const CACHE_FOR_A_WHILE = "public, max-age=60, stale-while-revalidate=300";

/**
 * `Cache-Control` for data that never changes.
 *
 * @param isNamed whether the URL contains the incarnation. Otherwise, caches must revalidate,
 * because a new stream at the same path could have other data at the same offsets
 */
export function cachedForAWhile(isNamed: boolean): string {
  return isNamed ? CACHE_FOR_A_WHILE : "no-cache";
}

/**
 * Whether this read may be served with a compacted stream's current rows instead of its original
 * messages. Only a plain read from the start may.
 */
export function isCompactable({ from, since, all, wantsMessages }: ReadParams): boolean {
  return from === "start" && since === undefined && !all && !wantsMessages;
}

/** Whether to send `Stream-First-Offset`, because the client can't know where the data begins. */
export function needsFirstOffset(params: ReadParams, from: number): boolean {
  return mustReportStart(params) || (params.from === "start" && from > 0);
}

/** Whether the client wants each message in a part of its own. */
export function wantsParts(params: ReadParams, headers: HttpHeaders): boolean {
  return mustReportStart(params) && params.live === undefined &&
    accepts(headers.get("accept"), PARTS_TYPE);
}

/** Creates a response that continues beyond the data already read (`plan`), up to `to`. */
export function respondLong(
  context: SharedContext,
  key: StreamKey,
  plan: ReadPlan,
  to: number,
  headers: HeaderMap,
): Reply {
  headers["content-length"] = String(bodyBytes(plan, to));
  return respond(200, headers, stretchBody(context, key, plan, to));
}

/**
 * Extends a read's range to what the response must contain: up to the tail for
 * `max_bytes=all`, and otherwise to the end of a message that was only partly read.
 */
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
 * Returns the entity tag: the incarnation, the range, and whether the response is partial, up to
 * date or closed (protocol §5.6, §10.1). After a 304, a cache keeps its old headers, so different
 * headers need a different tag. So do responses below `/v1/state/`, which have different bytes.
 */
export function etagOf({ facts, from, next, upToDate }: ReadPlan, { isState }: ReadParams): string {
  const end = !upToDate ? "p" : facts.closed ? "c" : "u";
  const { incarnation, gaps } = facts;
  const form = isState ? "state:" : "";
  return `"${form}${incarnation}:${offsetAt(gaps, from)}:${offsetAt(gaps, next)}:${end}"`;
}
