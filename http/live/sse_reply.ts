import {
  CACHE_CONTROL,
  CONTENT_SECURITY_POLICY,
  LAST_EVENT_ID,
  STREAM_FIRST_OFFSET,
  STREAM_INCARNATION,
  STREAM_SSE_DATA_ENCODING,
} from "../../protocol/mod.ts";
import type { Feed } from "../../shard/mod.ts";
import type { ReadPlan, StreamKey } from "../../stream/mod.ts";
import {
  CLIENT_DATA_CSP,
  type HeaderMap,
  NO_TRANSFORM,
  type Reply,
  respond,
  respondError,
} from "../reply.ts";
import type { LiveContext } from "./context.ts";
import { respondEnded, respondNothing } from "./live_replies.ts";
import { offsetText, truncationHeaders } from "../offsets.ts";
import { mustReportStart, type ReadParams } from "../streams/read_request.ts";
import type { HttpRequest } from "../request.ts";
import { dataFormOf, eventHeaders } from "./sse_events.ts";
import { SseReader } from "./sse_reader.ts";
import { charsetOf, hasLongLine } from "./sse_text.ts";

const UNKNOWN_CHARSET =
  "this text can't be sent as events, because the charset in its Content-Type is not known: read it with live=long-poll";

/** `GET` with `live=sse` (protocol §5.8). */
export async function serverSentEvents(
  context: LiveContext,
  request: HttpRequest,
  key: StreamKey,
  params: ReadParams,
  plan: ReadPlan,
): Promise<Reply> {
  const { incarnation, contentType, json } = plan.facts;
  const form = dataFormOf(contentType, json);
  const charset = form === "text" ? charsetOf(contentType) : undefined;
  if (charset === "unknown") return respondError("invalid_live", {}, { message: UNKNOWN_CHARSET });
  // Only 204 stops a browser from reconnecting (HTML, 9.2.3).
  const hasAll = plan.facts.closed && plan.from >= plan.facts.tail;
  if (params.hasEnded && hasAll) return respondNothing(plan, params, undefined);
  if (!context.liveReaders.admits(params.usage)) return respondError("overloaded");
  let feed: Feed | undefined;
  const isWhole = plan.upToDate && plan.facts.closed;
  if (!isWhole || (form === "text" && hasLongLine(plan))) {
    // Get the data now, because it could leave memory while this waits.
    void plan.slices;
    feed = await context.streams.watch(key, incarnation);
    if (feed === undefined) return await respondEnded(context, key, params, incarnation);
    if (!context.liveReaders.admits(params.usage, feed)) return respondError("overloaded");
  }
  const reader = new SseReader({ context, key, params, plan, form, charset, feed });
  const headers: HeaderMap = {
    ...eventHeaders(request.headers),
    [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
    [CACHE_CONTROL]: `${params.since === undefined ? "no-cache" : "no-store"}, ${NO_TRANSFORM}`,
    // The response to the same URL depends on the reader's position.
    vary: LAST_EVENT_ID,
    [STREAM_INCARNATION]: incarnation,
    ...truncationHeaders(plan.facts, params.from),
  };
  if (mustReportStart(params)) headers[STREAM_FIRST_OFFSET] = offsetText(plan.facts, plan.from);
  if (form === "base64") headers[STREAM_SSE_DATA_ENCODING] = "base64";
  return respond(200, headers, reader.body);
}
