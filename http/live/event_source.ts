/**
 * Replaces errors for `EventSource` in browsers. If the status isn't 200, it gives up forever and
 * tells the page neither status nor body (HTML, 9.2.3). So it gets an event with the error, and
 * reconnects later to check whether it is over.
 *
 * @module
 */

import {
  CACHE_CONTROL,
  type ErrorCode,
  ERRORS,
  formatEventId,
  LAST_EVENT_ID,
  parseEventId,
  parseOffset,
  STREAM_EARLIEST_OFFSET,
} from "../../protocol/mod.ts";
import { NO_TRANSFORM, type Reply, respond } from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { errorEvent, eventHeaders, KEEP_ALIVE } from "./sse_events.ts";

/** No stream has this incarnation. Every stream that is created later is a different one. */
const NO_INCARNATION = "0";

/** Errors that are over when somebody creates the stream. */
export const ABSENT: readonly string[] = [
  "stream_not_found",
  "stream_gone",
  "bucket_not_found",
] satisfies ErrorCode[];

/**
 * Whether a request comes from an `EventSource` that hides statuses. Libraries that use `fetch`,
 * and those of other languages, send the same `Accept`, but need the status.
 */
export function isEventSource(headers: HttpHeaders): boolean {
  if (headers.get("accept") !== "text/event-stream") return false;
  // Deno's `fetch` always sends a language, and its `EventSource` never does.
  const agent = headers.get("user-agent") ?? "";
  if (/^deno\//i.test(agent)) return !headers.has("accept-language");
  // An `EventSource` never uses a cache (HTML, 9.2.2), and sends this header (Fetch, 4.5).
  return isBrowser(headers) && /\bno-cache\b/.test(headers.get(CACHE_CONTROL) ?? "");
}

/** Node's `EventSource` is the same as that of browsers, and sends the same header. */
function isBrowser(headers: HttpHeaders): boolean {
  return headers.has("sec-fetch-mode") || /^Mozilla\//.test(headers.get("user-agent") ?? "");
}

/**
 * Returns an error in a form that its client can see.
 *
 * @param retryMs how long an `EventSource` waits before it reconnects
 */
export function visibleError({ headers, url }: HttpRequest, reply: Reply, retryMs: number): Reply {
  if (isEventSource(headers)) {
    return asEvent(headers, url, reply, retryMs);
  }
  // Other clients that reconnect treat this as the end of the events, and try again.
  const isReconnect = headers.has(LAST_EVENT_ID) || idIn(url, "lastEventId") !== "";
  const comesBack = reply.status === 503 && isReconnect && !isBrowser(headers);
  return comesBack ? asEvents(headers, reply, KEEP_ALIVE) : reply;
}

function asEvent(request: HttpHeaders, url: string, reply: Reply, retryMs: number): Reply {
  const known = request.get(LAST_EVENT_ID) ??
    (idIn(url, "lastEventId") || idIn(url, "offset").replace("!", ""));
  const { error } = JSON.parse(String(reply.body)) as { error: { code: string; message: string } };
  const entry = ERRORS[error.code as ErrorCode];
  const isAbsent = ABSENT.includes(error.code);
  const canChange = isAbsent || reply.status >= 500 || entry?.retryable === true;
  const { offset, incarnation, isLast } = parseEventId(known);
  // It already knows the error. Only this status makes it stop (HTML, 9.2.3).
  if (isLast && !canChange) return respond(204, { ...reply.headers, [CACHE_CONTROL]: "no-store" });
  const given = incarnation === undefined ? offset : `${offset}~${incarnation}`;
  let id: string | undefined;
  if (!canChange) id = `${given}!`;
  else if (isAbsent && incarnation === undefined) {
    // It may miss the first messages of the new stream. After `now`, this would be all of them.
    const isPlaced = typeof parseOffset(offset) === "number";
    id = isPlaced ? formatEventId(offset, NO_INCARNATION) : "-1";
  }
  const earliest = reply.headers[STREAM_EARLIEST_OFFSET];
  return asEvents(
    request,
    reply,
    errorEvent({ id, retryMs, error: { status: reply.status, ...error }, earliest }),
  );
}

function asEvents(request: HttpHeaders, { headers }: Reply, events: Uint8Array): Reply {
  Object.assign(headers, eventHeaders(request));
  headers[CACHE_CONTROL] = `no-store, ${NO_TRANSFORM}`;
  return respond(200, headers, events);
}

/** The part of a parameter that can be an id. A line break would let a URL forge events. */
function idIn(url: string, name: string): string {
  return /^[\w~.-]*!?/.exec(new URL(url).searchParams.get(name) ?? "")?.[0] ?? "";
}
