/**
 * Tells complete responses of the server from those that broke off or came from somewhere else.
 *
 * @module
 */

import { onAbort, raceWithTimeout } from "../abort.ts";
import type { ServerRequest } from "./connection.ts";
import { alteredResponseError, isTypeError, UrsulaError } from "../errors.ts";

/** Timers stop while a machine sleeps. Short timers show how long it was awake. */
export const TICK_MS = 5_000;
/** If a proxy requests a longer pause, readers try again anyway. */
const RETRY_AFTER_MS_MAX = 60_000;
/** The server or a slow connection can pause for 10 seconds during a response. */
const SILENT_TICKS_MAX = 2;
/** If a response takes longer, it is requested again, and later ones are monitored. */
export const BODY_MS_MAX = 10_000;
/** Message of the error for an incomplete response. */
export const BROKEN = "the response broke off";
/** URLs whose responses always have the end of the stream. */
const STREAM_URL = /\/v1\/stream\/(?!__ds\/)|\/(bootstrap|state)(\?|$)/;
/** Errors if there was no connection. Browsers don't have such messages. */
const NOT_SENT =
  /\(Connect\)|^connect |ECONNREFUSED|ENOTFOUND|EAI_AGAIN|Connect Timeout|^Unable to connect/;
/** Methods that change nothing. */
export const READS: RegExp = /^(GET|HEAD)$/;
/** Codes after which the request may have been applied. */
const UNKNOWN = /^(internal|outcome_unknown)$/;

/** A request to one node. */
export interface Attempt {
  readonly node: number;
  readonly url: string;
  readonly control: AbortController;
  readonly outcome: Promise<Outcome>;
  /** false while the user's function for the token runs, or it waits for other writes. */
  isSent: boolean;
  /** Whether that function has returned something that looks like the text of an error page. */
  hasOddToken?: boolean;
  /** Whether nobody needs its response any more, and whom to tell that. */
  isDropped: boolean;
  onDrop?: () => unknown;
  /** Whether it was in a multi-write with an unknown outcome, before it was sent by itself. */
  maybeApplied: boolean;
}

/** A response whose body may still be incomplete, or the reason why there is none. */
export interface Outcome {
  readonly attempt: Attempt;
  readonly response?: Response;
  readonly reason?: unknown;
}

/**
 * Returns a successful response of the server, or the error. It has a `cause` if the response is
 * missing or incomplete.
 *
 * @param lastStatus that of the attempt before
 */
export async function resultOf(
  { attempt, response, reason }: Outcome,
  { method = "GET", headers, streams, signal, retryMs }: ServerRequest,
  isSlow: boolean,
  lastStatus: number,
): Promise<Response | UrsulaError> {
  const { control, isSent } = attempt;
  // After a redirect, this is the final URL.
  const url = response?.url || attempt.url;
  // The user's function has failed, but not because of the network.
  if (reason && !isSent && !isTypeError(reason) && retryMs !== Infinity) throw reason;
  let received = response;
  // Chromium accepts a response that ends within its headers.
  const isCut = received?.ok && !!headers?.["producer-id"] && !offsetOf(received);
  if (received?.ok && !isCut && isFromServer(received, method, url)) {
    try {
      // An abort just after the arrival has no event any more.
      signal?.throwIfAborted();
      if (isSlow || streams) received = withSilenceTimeout(received, control, signal);
      if (streams || !received.body) return received;
      const whole = received.arrayBuffer();
      const bytes = isSlow ? await whole : await raceWithTimeout(BODY_MS_MAX, [whole], signal);
      if (!bytes) throw new TypeError(BROKEN);
      // Some responses can't have a body, not even an empty one.
      return new Response(bytes.byteLength ? bytes : null, received);
    } catch (error) {
      control.abort();
      signal?.throwIfAborted();
      received = undefined;
      reason = error;
    }
  }
  const status = received?.status ?? 0;
  let error;
  // Without a response, the attempt continues.
  if (received) {
    const text = await raceWithTimeout(BODY_MS_MAX, [received.text().catch(() => {})], signal)
      .finally(() => control.abort());
    // An empty error may have ended within its headers, unless it comes twice.
    const isEmpty = text === "" && status >= 400 && status !== lastStatus && method !== "HEAD";
    if (text === undefined || isEmpty || (isCut && !text)) reason = new TypeError(BROKEN);
    try {
      ({ error } = JSON.parse(`${text}`));
    } catch {
      // It isn't from the server.
    }
  }
  // The login page of a network has no offset either, but another type.
  if (received?.ok && !offsetOf(received) && !/html|^$/.test(typeOf(received))) {
    throw alteredResponseError("Stream-Next-Offset", !READS.test(method));
  }
  const isOurs = typeof error?.code === "string";
  const why = status
    ? `unexpected response with status ${status}`
    : causeOf(reason ?? (isSent ? "no response" : "no token"));
  const isUnknown = isOurs
    ? UNKNOWN.test(error.code)
    : status >= 500 || isCut || (!status && isSent && !NOT_SENT.test(why));
  return new UrsulaError(
    isOurs ? error.code : status ? "unexpected_response" : "unreachable",
    isOurs ? error.message : `${method} ${url}: ${why}`,
    {
      status,
      offset: received && offsetOf(received) || undefined,
      incarnation: received?.headers.get("stream-incarnation") ?? undefined,
      maybeApplied: isUnknown && !READS.test(method),
      url: !status && isSent ? url : undefined,
      cause: reason,
    },
  );
}

/** Returns the same response, but reading it fails after an abort, or without data for a while. */
function withSilenceTimeout(
  response: Response,
  control: AbortController,
  signal: AbortSignal | undefined,
): Response {
  // In Chromium, these responses have a body, but can't be created with one.
  const isEmpty = /204|205|304/.test(`${response.status}`);
  const reader = isEmpty ? undefined : response.body?.getReader();
  if (!reader) return response;
  let silentTicks = 0;
  let end = () => {};
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      const fail = (reason: unknown) => {
        end();
        control.abort();
        reader.cancel(reason).catch(() => {});
        controller.error(reason);
      };
      // One timer for all chunks, since there can be thousands.
      const timer = setInterval(() => {
        if (silentTicks++ === SILENT_TICKS_MAX) fail(new TypeError(BROKEN));
      }, TICK_MS);
      const forget = onAbort(signal, () => fail(signal?.reason));
      end = () => {
        clearInterval(timer);
        forget();
      };
    },
    async pull(controller) {
      try {
        const { done, value } = await reader.read();
        silentTicks = 0;
        if (!done) return controller.enqueue(value);
        end();
        controller.close();
      } catch (reason) {
        end();
        throw reason;
      }
    },
    cancel(reason) {
      end();
      control.abort();
      return reader.cancel(reason).catch(() => {});
    },
  }, { highWaterMark: 0 });
  return new Response(body, response);
}

/** Whether the response isn't from a proxy or the login page of a network. */
function isFromServer(response: Response, method: string, url: string): boolean {
  const { status, headers, redirected } = response;
  // After some redirects, fetch() sends a GET instead of a POST.
  if (redirected && method === "POST" && headers.has("etag")) return false;
  return headers.has("stream-next-offset") || (status === 204 && method !== "GET") ||
    (!STREAM_URL.test(url) && !/html/.test(typeOf(response)));
}

/** Whether `fetch` has failed before there was a connection. */
export function wasNotSent(reason: unknown): boolean {
  return NOT_SENT.test(causeOf(reason));
}

/** Returns a message such as `connect ECONNREFUSED 127.0.0.1:4437` in any runtime. */
function causeOf(reason: unknown): string {
  const { cause, message } = Object(reason);
  const why = cause?.message || cause?.code || message || reason;
  return `${why}`.replace(/^error sending request for url \(.*?\): /, "");
}

/** Closes a response that nobody reads. It makes no difference if its connection has broken. */
export function discard(response: Response | undefined): void {
  response?.body?.cancel().catch(() => {});
}

/** How long the response asks to wait before the next attempt. */
export function retryAfterMs(response: Response | undefined): number {
  const value = response?.headers.get("retry-after") ?? "";
  const ms = Number(value) * 1000 || Date.parse(value) - Date.now() || 0;
  return Math.min(ms, RETRY_AFTER_MS_MAX);
}

/** Returns the end of the stream, or of the data in the response. */
export function offsetOf({ headers }: Response): string {
  return headers.get("stream-next-offset") ?? "";
}

/** Returns the content type, or an empty string without one. */
export function typeOf({ headers }: Response): string {
  return headers.get("content-type") ?? "";
}
