import type { CommandResult, Unavailable } from "../group/mod.ts";
import { isShortage } from "../io/shortage.ts";
import {
  type ErrorCode,
  ERRORS,
  EXPECTED_OFFSET_STATUS,
  formatOffset,
  memoryWords,
  outcomeUnknownStatus,
  PRODUCER_EPOCH,
  PRODUCER_EXPECTED_SEQ,
  PRODUCER_RECEIVED_SEQ,
  renderError,
  RETRY_AFTER,
  STREAM_CLOSED,
  STREAM_EARLIEST_OFFSET,
  STREAM_INCARNATION,
  STREAM_INPUT,
  STREAM_NEXT_OFFSET,
  STREAM_TRUNCATED_OFFSET,
} from "../protocol/mod.ts";
import type { Lack } from "./auth/mod.ts";
import {
  lastCut,
  mediaType,
  type ProducerStamp,
  type Refusal,
  type StreamFacts,
} from "../stream/mod.ts";
import { offsetText, truncationHeaders } from "./offsets.ts";
import type { SharedBody } from "./transport/shared_body.ts";

/** Header names, in lower case, and values. */
export type HeaderMap = Record<string, string>;

/** Seconds after which clients should repeat a request that was refused temporarily. */
const RETRY_AFTER_SECONDS = "1";

/**
 * `Content-Security-Policy` for all data from clients. If a browser displays HTML or SVG from a
 * stream, it can't run scripts or access the server like the server's own pages.
 */
export const CLIENT_DATA_CSP = "sandbox";

/**
 * `Cache-Control` directive for live responses. Without it, proxies such as development servers
 * compress them, and delay events until a block is full.
 */
export const NO_TRANSFORM = "no-transform";

/** A handler's response, before the headers common to all responses are added. */
export interface Reply {
  readonly status: number;
  /** Callers can add headers. */
  readonly headers: HeaderMap;
  readonly body: Uint8Array | SharedBody | ReadableStream<Uint8Array> | string | null;
  /** The code in the body of an error. */
  readonly errorCode?: ErrorCode;
  /** The token or permission that the caller lacks, for the log. */
  readonly denial?: string;
  /** The same as data, to find the claims that explain it. */
  readonly lack?: Lack | undefined;
}

/** Creates a response. It takes ownership of `headers`, which are modified when it is sent. */
export function respond(status: number, headers: HeaderMap, body: Reply["body"] = null): Reply {
  return { status, headers, body };
}

/** Adds a request header to `Vary`. */
export function varyBy(headers: HeaderMap, name: string): void {
  headers["vary"] = headers["vary"] ? `${headers["vary"]}, ${name}` : name;
}

/** Creates a JSON response. */
export function respondJson(status: number, value: unknown): Reply {
  const headers: HeaderMap = { "content-type": "application/json", "cache-control": "no-store" };
  return respond(status, headers, JSON.stringify(value));
}

/** An error in a request or in an item of a batch that doesn't depend on the stream's state. */
export interface RequestProblem {
  readonly error: ErrorCode;
  /** Replaces the default message. */
  readonly message?: string;
}

/** Creates the response for an error code. */
export function respondError(
  code: ErrorCode,
  headers: HeaderMap = {},
  options: { message?: string; status?: number } = {},
): Reply {
  const { status, retryable } = ERRORS[code];
  headers["content-type"] = "application/json";
  headers["cache-control"] = "no-store";
  if (retryable && status >= 429) headers[RETRY_AFTER] = RETRY_AFTER_SECONDS;
  const body = renderError(code, options.message);
  return { status: options.status ?? status, headers, body, errorCode: code };
}

/** Why a command or read failed: the state machine has refused it, or there is no result. */
export type Failure =
  | (Omit<Extract<CommandResult, { refused: unknown }>, "refused"> & {
    readonly refused: Refusal | "bucket_not_empty";
  })
  | Unavailable;

/** Creates the response for a {@linkcode Failure}. @param requested values for the message */
export function respondFailure(failure: Failure, requested: RequestValues = {}): Reply {
  const { producer } = requested;
  if ("unavailable" in failure) return respondUnavailable(failure, producer !== undefined);
  const headers = failure.facts === undefined ? {} : tailHeaders(failure.facts);
  if (failure.refused === "offset_trimmed" && failure.facts !== undefined) {
    headers[STREAM_EARLIEST_OFFSET] = offsetText(failure.facts, failure.facts.earliest);
  }
  if (failure.producerEpoch !== undefined) {
    headers[PRODUCER_EPOCH] = String(failure.producerEpoch);
  }
  if (failure.expectedSeq !== undefined) {
    headers[PRODUCER_EXPECTED_SEQ] = String(failure.expectedSeq);
    headers[PRODUCER_RECEIVED_SEQ] = String(producer?.seq);
  }
  if (failure.facts !== undefined) {
    const { gaps } = failure.facts;
    const cut = failure.recovered === true ? lastCut(gaps) : undefined;
    if (cut !== undefined) headers[STREAM_TRUNCATED_OFFSET] = formatOffset(cut);
    else Object.assign(headers, truncationHeaders(failure.facts, requested.ifMatch));
    if (failure.facts.input !== undefined) headers[STREAM_INPUT] = failure.facts.input;
  }
  // A writer that can't read learns from this whether a closed stream is its own.
  const seq = failure.refused === "stream_closed"
    ? failure.facts?.streamSeq
    : failure.lastStreamSeq;
  if (seq !== undefined) headers["stream-seq"] = headerSafe(seq);
  const isLostRace = failure.refused === "offset_mismatch" && requested.byExpectedOffset === true;
  return respondError(failure.refused, headers, {
    status: isLostRace ? EXPECTED_OFFSET_STATUS : undefined,
    message: refusalMessage(failure, requested),
  });
}

const APPENDS_LOST_HINT =
  "the cluster was recovered from a backup, so appends may be lost: send them again from that number on";

const REPEAT_APPEND_HINT =
  "the server does not know whether the append was applied; repeat it with the same producer headers";

function respondUnavailable(
  { unavailable: reason, object, isDiskFull, isDirectoryGone, isDamaged, fullMemory }: Unavailable,
  hasProducer: boolean,
): Reply {
  if (isDiskFull) return respondError("disk_full");
  if (isDirectoryGone) return respondError("directory_gone");
  if (isDamaged) return respondError("table_damaged");
  if (fullMemory !== undefined) {
    const { what, help } = memoryWords(fullMemory.use);
    const message = `the memory of node ${fullMemory.node} is full, mostly with ${what}: ${help}`;
    return respondError("memory_full", {}, { message });
  }
  if (reason === "stopping") return respondError("shutting_down");
  if (reason === "not_leader") return respondError("no_leader");
  if (reason === "cold_damaged" && object !== undefined) {
    return respondError(reason, {}, { message: `${ERRORS[reason].message}: ${object}` });
  }
  if (reason !== "outcome_unknown") return respondError(reason);
  const status = outcomeUnknownStatus(hasProducer);
  if (!hasProducer) return respondError(reason, {}, { status });
  const headers: HeaderMap = { [RETRY_AFTER]: RETRY_AFTER_SECONDS };
  return respondError(reason, headers, { status, message: REPEAT_APPEND_HINT });
}

/**
 * Returns the headers that every response about an existing stream has: its tail offset, its
 * incarnation, and whether it is closed.
 */
export function tailHeaders(facts: StreamFacts): HeaderMap {
  const headers: HeaderMap = {
    [STREAM_NEXT_OFFSET]: offsetText(facts, facts.tail),
    [STREAM_INCARNATION]: facts.incarnation,
  };
  if (facts.closed) headers[STREAM_CLOSED] = "true";
  return headers;
}

/**
 * Creates the response for a read beyond the tail. Reads are never stale, so this proves that the
 * server has lost data that the client has seen.
 */
export function respondBeyondTail(facts: StreamFacts): Reply {
  return respondError("offset_beyond_tail", tailHeaders(facts));
}

/** Replaces characters that are not in Latin-1, which is what headers can contain. */
export function headerSafe(value: string): string {
  return value.replace(/[^\x20-\x7e\x80-\xff]/g, "?");
}

/** Values of a request that error messages can quote. */
export interface RequestValues {
  readonly contentType?: string | undefined;
  readonly closed?: boolean;
  readonly producer?: ProducerStamp | undefined;
  readonly ifMatch?: number | undefined;
  /** Whether only `Stream-Expected-Offset` has named the expected end. */
  readonly byExpectedOffset?: boolean;
}

/** Details of a rejection that error messages can quote. */
export interface RefusalDetails {
  readonly refused: ErrorCode;
  readonly facts?: StreamFacts;
  readonly producerEpoch?: number | undefined;
  readonly expectedSeq?: number | undefined;
  readonly recovered?: boolean | undefined;
}

/**
 * Returns a message with the values that differ, because many people only see the body of a
 * response and not its headers. It contains offsets, numbers and content types, but never stored
 * data. Undefined if the default message is enough.
 */
export function refusalMessage(why: RefusalDetails, requested: RequestValues): string | undefined {
  const { facts } = why;
  switch (why.refused) {
    case "producer_gap":
    case "producer_epoch_stale":
      return producerMessage(why, requested.producer);
    case "bucket_full":
      return "the folder of this stream has reached its quota: delete something there";
    case "forbidden":
      return "the scheduled message is another caller's, and the access token lacks the " +
        "permission delete for this stream";
    case "stream_exists":
      return facts === undefined
        ? "a deleted stream holds this path until its last fork is deleted"
        : existingStreamMessage(facts, requested);
    case "content_type_mismatch":
      if (facts === undefined) {
        return "a fork has the content type of its source: leave Content-Type out, or send that one";
      }
      return `Content-Type is ${requested.contentType}, but the stream has ${facts.contentType}`;
  }
  if (facts === undefined) return undefined;
  const tail = offsetText(facts, facts.tail);
  switch (why.refused) {
    case "offset_mismatch": {
      const header = requested.byExpectedOffset ? "Stream-Expected-Offset" : "If-Match";
      return `the stream ends at offset ${tail}, which ${header} does not match`;
    }
    case "offset_trimmed":
      return `data before offset ${offsetText(facts, facts.earliest)} is no longer available`;
    case "snapshot_beyond_tail":
      return `the stream ends at ${tail}, before the offset of the snapshot` +
        (facts.gaps === undefined ? "" : ", or a recovery has lost messages before that offset");
  }
}

function producerMessage(
  { refused, producerEpoch, expectedSeq, recovered }: RefusalDetails,
  producer: ProducerStamp | undefined,
): string | undefined {
  if (producer === undefined) return undefined;
  if (refused === "producer_gap") {
    const next =
      `Producer-Seq is ${producer.seq}, but this producer's next number is ${expectedSeq}`;
    return recovered === true ? `${next}; ${APPENDS_LOST_HINT}` : next;
  }
  return `Producer-Epoch is ${producer.epoch}, but this producer already uses ${producerEpoch}`;
}

function existingStreamMessage(
  facts: StreamFacts,
  { contentType, closed }: RequestValues,
): string | undefined {
  if (contentType !== undefined && mediaType(contentType) !== mediaType(facts.contentType)) {
    return `a stream already exists at this path, with content type ${facts.contentType} ` +
      `instead of ${contentType}`;
  }
  if (facts.closed && closed === false) return "a closed stream already exists at this path";
}

/**
 * Creates the response if the body couldn't be read.
 *
 * @param flag the option that sets `bytesMax`
 */
export function respondBodyError(
  code: ErrorCode,
  bytesMax: number,
  what: "append" | "snapshot" | "module" | "fold" | "signal" = "append",
  flag: string = `--max-${what}-bytes`,
): Reply {
  // Don't read the rest of the body.
  const headers: HeaderMap = { "connection": "close" };
  if (code === "unauthorized") return respondOutlasted(headers);
  if (code === "body_encoded") headers["accept-encoding"] = "identity";
  if (code !== "payload_too_large") return respondError(code, headers);
  if (what === "module" || what === "fold" || what === "signal") {
    const message = `a ${what} can have up to ${bytesMax} bytes`;
    return respondError(code, headers, { message });
  }
  const wayOut = what === "append" ? "send it in several appends, or raise" : "raise";
  const message = `the body is too large: one ${what} can have up to ${bytesMax} bytes; ` +
    `${wayOut} ${flag} on every node`;
  return respondError(code, headers, { message });
}

/** Creates the response for an unexpected exception. */
export function respondUnexpected(reason: unknown): Reply {
  return respondError(isShortage(reason) ? "overloaded" : "internal");
}

/**
 * Rejects a request whose token was valid when it began. This isn't a 401, because the entry in the
 * auth file may only have changed, or the client may have a new token. The retry will show which.
 */
export function respondOutlasted(headers: HeaderMap = {}): Reply {
  const message = "the access token has expired or changed while the request waited: send it again";
  return respondError("overloaded", headers, { message });
}
