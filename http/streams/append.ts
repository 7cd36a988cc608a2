import {
  type ErrorCode,
  PRODUCER_EPOCH,
  PRODUCER_SEQ,
  type Query,
  type Route,
  STREAM_CLOSED,
  STREAM_INCARNATION,
  STREAM_NEXT_OFFSET,
} from "../../protocol/mod.ts";
import type { CommandResult } from "../../group/mod.ts";
import { type AppendStream, type Body, offsetAt, type StreamFacts } from "../../stream/mod.ts";
import { type HeaderMap, type Reply, respondError, respondFailure } from "../reply.ts";
import { missingWritePermission, respondForbidden } from "../auth/mod.ts";
import type { HttpContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { offsetText } from "../offsets.ts";
import {
  type AppendParams,
  contentTypeProblem,
  headerProblem,
  isMediaType,
  parseAppend,
  storedBody,
} from "./write_request.ts";

/**
 * Handles `POST`, which appends data, closes the stream, or does both (protocol §5.2, §5.3).
 *
 * This is the most frequent request, so it uses callbacks. Promises would take more memory and
 * time.
 */
export function append(
  context: HttpContext,
  exchange: Exchange,
  route: Route,
  query: Query,
): Reply | void {
  const { fields, request } = exchange;
  const { settings } = context;
  if (!context.admission.admits()) return respondError("overloaded");
  const params = parseAppend(fields, settings);
  if (typeof params === "string") {
    return respondError(params, {}, headerProblem(params, fields, settings));
  }
  context.bodies.readThen(request, settings.appendBytesMax, (bytes) => {
    try {
      const command = commandOf(bytes, params, route, query, settings.appendBytesMax);
      if ("status" in command) return exchange.reply(command);
      const { body, closed } = command;
      const appends = body !== undefined || command.input !== undefined;
      const missing = missingWritePermission(exchange.credentials, route.key, appends, closed);
      if (missing !== undefined) exchange.reply(respondForbidden(missing));
      else submit(context, exchange, command, bytes.length);
    } catch (reason) {
      exchange.fail(reason);
    }
  });
}

function commandOf(
  bytes: Uint8Array | ErrorCode,
  params: AppendParams,
  route: Route,
  query: Query,
  bytesMax: number,
): AppendStream | Reply {
  if (typeof bytes === "string") return respondBodyError(bytes, bytesMax);
  const { contentType, closed, producer, streamSeq, ifMatch, input } = params;
  let body: Body | undefined;
  if (bytes.length > 0) {
    if (contentType === undefined) return respondError("missing_content_type");
    // `parseAppend()` doesn't check it if the request closes the stream.
    if (closed && !isMediaType(contentType)) {
      return respondError("invalid_content_type", {}, contentTypeProblem(contentType));
    }
    const stored = storedBody(bytes, contentType);
    if (stored === undefined) return respondError("empty_json_array");
    if ("error" in stored) return respondError(stored.error, {}, stored);
    body = stored;
  } else if (!closed && input === undefined) {
    return respondError("empty_body");
  }
  return {
    type: "append",
    key: route.key,
    contentType: body && contentType,
    body,
    closed,
    producer,
    streamSeq,
    ifMatch,
    incarnation: query.incarnation ?? params.incarnation,
    input,
  };
}

function submit(
  { admission, bodies, streams }: HttpContext,
  exchange: Exchange,
  command: AppendStream,
  bodyBytes: number,
): void {
  bodies.bytesInFlight += bodyBytes;
  const entered = admission.enter();
  streams.append(command).then(
    (result) => {
      bodies.bytesInFlight -= bodyBytes;
      admission.leave(entered, !("unavailable" in result));
      if (!("ok" in result)) return exchange.reply(respondFailure(result, command));
      if (result.ok === "repeated" && isClosedElsewhere(result.facts, command)) {
        const failure = { refused: "offset_mismatch", facts: result.facts } as const;
        return exchange.reply(respondFailure(failure, command));
      }
      const isOurs = result.ok === "appended" || result.ok === "repeated";
      if (isOurs) exchange.reply(respondAppended(result, command));
      else exchange.fail(unexpected(result.ok));
    },
    (reason) => {
      bodies.bytesInFlight -= bodyBytes;
      admission.leave(entered, false);
      exchange.fail(reason);
    },
  );
}

/**
 * Whether a request only repeats the close of a stream, which ends at another offset than its
 * `If-Match`. The state machine doesn't compare them, but a closed stream keeps its end.
 */
function isClosedElsewhere(
  { gaps, tail }: StreamFacts,
  { ifMatch, producer, input }: AppendStream,
): boolean {
  // A repeated request of a producer, or with an input, was successful before.
  if (ifMatch === undefined || producer !== undefined || input !== undefined) return false;
  return ifMatch !== offsetAt(gaps, tail);
}

/** Creates the response for a successful append. */
export function respondAppended(
  { ok, facts, producer }: Extract<CommandResult, { ok: "appended" | "repeated" }>,
  command: AppendStream,
): Reply {
  const headers: HeaderMap = {
    [STREAM_NEXT_OFFSET]: offsetText(facts, facts.tail),
    [STREAM_INCARNATION]: facts.incarnation,
  };
  if (facts.closed) headers[STREAM_CLOSED] = "true";
  if (producer === undefined) return { status: 204, headers, body: null };
  headers[PRODUCER_EPOCH] = String(producer.epoch);
  headers[PRODUCER_SEQ] = String(producer.seq);
  // 200 distinguishes new data from a duplicate. Closing without data always has 204 (protocol
  // §5.2.1).
  const isNew = ok === "appended" && command.body !== undefined;
  return { status: isNew ? 200 : 204, headers, body: null };
}

/** Creates the response if the body couldn't be read. */
export function respondBodyError(
  code: ErrorCode,
  bytesMax: number,
  what: "append" | "snapshot" | "module" | "signal" = "append",
): Reply {
  // Don't read the rest of the body.
  const headers: HeaderMap = { "connection": "close" };
  if (code === "body_encoded") headers["accept-encoding"] = "identity";
  if (code !== "payload_too_large") return respondError(code, headers);
  if (what === "module" || what === "signal") {
    const message = `a ${what} can have up to ${bytesMax} bytes`;
    return respondError(code, headers, { message });
  }
  const wayOut = what === "append" ? "send it in several appends, or raise" : "raise";
  const message = `the body is too large: one ${what} can have up to ${bytesMax} bytes; ` +
    `${wayOut} --max-${what}-bytes on every node`;
  return respondError(code, headers, { message });
}

/** A command has the result of another type of command. */
export function unexpected(ok: string): Error {
  return new Error(`invariant: unexpected outcome ${ok}`);
}
