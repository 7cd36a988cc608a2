import type { Clock } from "../../io/mod.ts";
import {
  agreedIncarnation,
  CONTENT_TYPE,
  type ErrorCode,
  IF_MATCH,
  IF_NONE_MATCH,
  IF_UNMODIFIED_SINCE,
  parseDecimal,
  parseEventId,
  parseIncarnation,
  parseOffset,
  PRODUCER_EPOCH,
  PRODUCER_ID,
  PRODUCER_SEQ,
  STREAM_CLOSED,
  STREAM_DELAY,
  STREAM_DELIVER_AT,
  STREAM_EXPECTED_OFFSET,
  STREAM_HELD,
  STREAM_INCARNATION,
  STREAM_INPUT,
  STREAM_INPUT_OWNER,
  STREAM_INPUT_RECOVERY,
  STREAM_MESSAGE_KEY,
  STREAM_SEQ,
} from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import {
  type AppendStream,
  type Body,
  isJson,
  JSON_PART_BYTES,
  type JsonFault,
  normalizedBytesMax,
  type NormalizedJson,
  normalizeJson,
  normalizeJsonInParts,
  type NormalizeOptions,
  type ProducerStamp,
  sliceOf,
} from "../../stream/mod.ts";
import { type Reply, type RequestProblem, respondError } from "../reply.ts";
import type { HttpHeaders } from "../request.ts";
import { explainJson, markLength } from "./json_cause.ts";
import { isInputOwner, parseInput, parseInputRecovery } from "./stream_input.ts";

/** Maximum length of `Content-Type` in bytes. It is stored and sent with every response. */
export const CONTENT_TYPE_BYTES_MAX = 512;

/** Maximum lengths of headers, in bytes. */
export interface WriteLimits {
  readonly producerIdBytesMax: number;
  readonly streamSeqBytesMax: number;
}

/** Headers of a scheduled message. */
export interface DeliveryFields {
  readonly deliverAt?: string | undefined;
  readonly delay?: string | undefined;
  readonly messageKey?: string | undefined;
  readonly held?: string | undefined;
}

/** Headers of a write. Undefined if they are missing. */
export interface WriteFields {
  contentType: string | undefined;
  closed: string | undefined;
  producerId: string | undefined;
  producerEpoch: string | undefined;
  producerSeq: string | undefined;
  streamSeq: string | undefined;
  ifMatch: string | undefined;
  /** `Stream-Expected-Offset`. If the request has both headers, they must agree. */
  expectedOffset: string | undefined;
  ifNoneMatch: string | undefined;
  incarnation: string | undefined;
  input: string | undefined;
  /** The `Stream-Input-Owner` header. It is only read if the request also has `Stream-Input`. */
  inputOwner: string | undefined;
  /** Likewise, `Stream-Input-Recovery`. */
  inputRecovery: string | undefined;
  delivery: DeliveryFields | undefined;
  /** The name of a precondition header in the request that no write supports, if any. */
  unsupported: string | undefined;
}

/**
 * A precondition header that only another server supports. Writes with it are rejected, so
 * that the precondition isn't silently ignored.
 */
const RECORD_MATCH = "stream-record-match";

/** Reads the headers that writes can have. */
export function readFields(headers: Pick<HttpHeaders, "get">): WriteFields {
  let unsupported: string | undefined;
  if (headers.get(IF_UNMODIFIED_SINCE) !== null) unsupported = IF_UNMODIFIED_SINCE;
  if (headers.get(RECORD_MATCH) !== null) unsupported = RECORD_MATCH;
  const input = headers.get(STREAM_INPUT) ?? undefined;
  return {
    contentType: headers.get(CONTENT_TYPE) || undefined,
    closed: headers.get(STREAM_CLOSED) ?? undefined,
    producerId: headers.get(PRODUCER_ID) ?? undefined,
    producerEpoch: headers.get(PRODUCER_EPOCH) ?? undefined,
    producerSeq: headers.get(PRODUCER_SEQ) ?? undefined,
    streamSeq: headers.get(STREAM_SEQ) ?? undefined,
    ifMatch: headers.get(IF_MATCH) ?? undefined,
    expectedOffset: headers.get(STREAM_EXPECTED_OFFSET) ?? undefined,
    ifNoneMatch: headers.get(IF_NONE_MATCH) ?? undefined,
    incarnation: parseIncarnation(headers.get(STREAM_INCARNATION)),
    input,
    inputOwner: input && (headers.get(STREAM_INPUT_OWNER) ?? undefined),
    inputRecovery: input && (headers.get(STREAM_INPUT_RECOVERY) ?? undefined),
    delivery: readDelivery(headers),
    unsupported,
  };
}

function readDelivery(headers: Pick<HttpHeaders, "get">): DeliveryFields | undefined {
  const deliverAt = headers.get(STREAM_DELIVER_AT) ?? undefined;
  const delay = headers.get(STREAM_DELAY) ?? undefined;
  const messageKey = headers.get(STREAM_MESSAGE_KEY) ?? undefined;
  if ((deliverAt ?? delay ?? messageKey) === undefined) return undefined;
  return { deliverAt, delay, messageKey, held: headers.get(STREAM_HELD) ?? undefined };
}

/** The fields of a request without any write headers. `new Headers()` would load Node's `fetch`. */
export const NO_FIELDS: Readonly<WriteFields> = readFields({ get: () => null });

/** Maximum length of a header name quoted in an error message. */
const NAME_LENGTH_MAX = 64;

/** A precondition that some writes support. */
export type Precondition = typeof IF_MATCH | typeof IF_NONE_MATCH;

/**
 * Refuses a write with a precondition that it doesn't check. If it were ignored, two writers could
 * both believe that they were first.
 *
 * @param checks the precondition that the handler of the request checks
 */
export function refusePrecondition(
  { ifMatch, expectedOffset, ifNoneMatch, unsupported }: WriteFields,
  checks?: Precondition,
): Reply | undefined {
  let refused = unsupported;
  if ((ifMatch ?? expectedOffset) !== undefined && checks !== IF_MATCH) {
    refused = expectedOffset === undefined ? IF_MATCH : STREAM_EXPECTED_OFFSET;
  }
  if (ifNoneMatch !== undefined && checks !== IF_NONE_MATCH) refused = IF_NONE_MATCH;
  if (refused === undefined) return undefined;
  const name = refused.slice(0, NAME_LENGTH_MAX).replace(
    /(^|-)[a-z]/g,
    (start) => start.toUpperCase(),
  );
  const message = `${name} is not supported here, so nothing was changed: to append to a stream ` +
    "or close it only if it ends at a known offset, send If-Match; to create only a new one, " +
    "send If-None-Match: *";
  return respondError("invalid_header", {}, { message });
}

/** Headers of an append. */
export interface AppendParams {
  readonly contentType: string | undefined;
  readonly closed: boolean;
  readonly producer: ProducerStamp | undefined;
  readonly streamSeq: string | undefined;
  readonly ifMatch: number | undefined;
  readonly incarnation: string | undefined;
  readonly input: AppendStream["input"];
  readonly inputOwner: string | undefined;
  readonly inputRecovery: AppendStream["inputRecovery"];
  readonly later?: AppendStream["later"];
}

/** Where a write expects its stream to end. */
interface ExpectedEnd {
  readonly offset: number;
  readonly incarnation: string | undefined;
}

/** Whether a write names its expected end with `Stream-Expected-Offset`, and not with `If-Match`. */
export function hasOnlyExpectedOffset({ ifMatch, expectedOffset }: WriteFields): boolean {
  return expectedOffset !== undefined && ifMatch === undefined;
}

/** Parses `If-Match` and `Stream-Expected-Offset`. Undefined if the request has neither. */
function parseExpectedEnd(
  { ifMatch, expectedOffset }: WriteFields,
): ExpectedEnd | "invalid_if_match" | undefined {
  const matched = ifMatch === undefined ? undefined : parseEnd(ifMatch, false);
  if (expectedOffset === undefined || typeof matched === "string") return matched;
  const expected = parseEnd(expectedOffset, true);
  if (matched === undefined || typeof expected === "string") return expected;
  const agree = matched.offset === expected.offset && matched.incarnation === expected.incarnation;
  return agree ? matched : "invalid_if_match";
}

/** @param allowsStart whether `-1` stands for offset 0 */
function parseEnd(value: string, allowsStart: boolean): ExpectedEnd | "invalid_if_match" {
  const { offset: text, incarnation } = parseEventId(value.replace(/^"(.*)"$/, "$1"));
  const offset = parseOffset(text);
  if (offset === "start" && allowsStart) return { offset: 0, incarnation };
  return typeof offset === "number" ? { offset, incarnation } : "invalid_if_match";
}

export function parseAppend(fields: WriteFields, limits: WriteLimits): AppendParams | ErrorCode {
  const { contentType, streamSeq, incarnation } = fields;
  const closed = isTrue(fields.closed);
  // If the request closes the stream, there may be no body. Then the type doesn't matter.
  if (contentType !== undefined && !closed && !isMediaType(contentType)) {
    return "invalid_content_type";
  }
  const producer = parseProducer(fields, limits);
  if (typeof producer === "string") return producer;
  const inputRecovery = parseInputRecovery(fields.inputRecovery);
  if (fields.inputRecovery !== undefined && !inputRecovery) return "invalid_input";
  const input = fields.input === undefined ? undefined : parseInput(fields.input, inputRecovery);
  // Reject an invalid `Stream-Input`, and one combined with producer headers. The input position in
  // `Stream-Input` already makes retries safe, so a producer isn't needed.
  if (fields.input !== undefined && (!input || producer)) return "invalid_input";
  const { inputOwner } = fields;
  if (inputOwner !== undefined && !isInputOwner(inputOwner)) return "invalid_input";
  const end = parseExpectedEnd(fields);
  if (end === undefined) {
    return {
      contentType,
      closed,
      producer,
      streamSeq,
      ifMatch: undefined,
      incarnation,
      input,
      inputOwner,
      inputRecovery,
    };
  }
  if (typeof end === "string") return end;
  const agreed = agreedIncarnation(incarnation, end.incarnation);
  return {
    contentType,
    closed,
    producer,
    streamSeq,
    ifMatch: end.offset,
    incarnation: agreed,
    input,
    inputOwner,
    inputRecovery,
  };
}

/** Adds a detailed message to an error code from parsing the headers. */
export function headerProblem(
  error: ErrorCode,
  fields: WriteFields,
  limits: WriteLimits,
): RequestProblem {
  if (error === "invalid_content_type") return contentTypeProblem(fields.contentType ?? "");
  if (error !== "header_too_long") return { error };
  const { length = 0 } = fields.producerId ?? "";
  const message = length > limits.producerIdBytesMax
    ? `Producer-Id has ${length} bytes; the most is ${limits.producerIdBytesMax} ` +
      "(--max-producer-id-bytes)"
    : `Stream-Seq has ${fields.streamSeq?.length} bytes; the most is ` +
      `${limits.streamSeqBytesMax} (--max-stream-seq-bytes)`;
  return { error, message };
}

/** Explains why a `Content-Type` isn't valid. */
export function contentTypeProblem({ length }: string): RequestProblem {
  const error = "invalid_content_type";
  if (length <= CONTENT_TYPE_BYTES_MAX) return { error };
  return {
    error,
    message: `Content-Type has ${length} bytes; the most is ${CONTENT_TYPE_BYTES_MAX}`,
  };
}

/** Whether a text is a media type, with or without parameters, and not too long. */
export function isMediaType(text: string): boolean {
  if (knownTypes.has(text)) return true;
  if (!looksLikeMediaType(text)) return false;
  if (knownTypes.size < KNOWN_TYPES_MAX) knownTypes.add(text);
  return true;
}

function looksLikeMediaType(text: string): boolean {
  if (text.length > CONTENT_TYPE_BYTES_MAX) return false;
  const slash = text.indexOf("/");
  const end = text.indexOf(";");
  const essence = end < 0 ? text : text.slice(0, end).trimEnd();
  return slash > 0 && slash < essence.length - 1 && MEDIA_TYPE.test(essence);
}

/** Caches valid content types. */
const knownTypes = new Set<string>();
const KNOWN_TYPES_MAX = 256;
const MEDIA_TYPE = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+\/[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;

/** Whether a header's value is `true`, ignoring case (protocol §4.1). */
export function isTrue(value: string | undefined): boolean {
  return value !== undefined && (value === "true" || value.toLowerCase() === "true");
}

/** Parses the producer of a write. Also checks `Stream-Seq`. */
export function parseProducer(
  { producerId: id, producerEpoch, producerSeq, streamSeq }: WriteFields,
  { producerIdBytesMax, streamSeqBytesMax }: WriteLimits,
): ProducerStamp | ErrorCode | undefined {
  let producer: ProducerStamp | undefined;
  if (id !== undefined || producerEpoch !== undefined || producerSeq !== undefined) {
    if (!id || producerEpoch === undefined || producerSeq === undefined) return "invalid_producer";
    if (id.length > producerIdBytesMax) return "header_too_long";
    const epoch = parseDecimal(producerEpoch);
    const seq = parseDecimal(producerSeq);
    if (epoch === undefined || seq === undefined) return "invalid_producer";
    producer = { id, epoch, seq };
  }
  if (streamSeq === "") return "invalid_stream_seq";
  if (streamSeq !== undefined && streamSeq.length > streamSeqBytesMax) return "header_too_long";
  return producer;
}

/**
 * Maximum number of messages in a request. Each takes about 50 ns in several places on every node,
 * all in one turn of the event loop. 15 million messages would block a leader's heartbeats for a
 * second, and cost it its groups.
 */
export const MESSAGES_MAX: number = 2 ** 22;
/** A top-level JSON array becomes one message per element. Nested arrays stay (protocol §9.1.2). */
const FLATTEN: NormalizeOptions = { flatten: true, messagesMax: MESSAGES_MAX };

/**
 * Converts a body to the stored form for its content type. JSON is checked, white space is removed,
 * and arrays are split into messages. Returns undefined if there is nothing to store.
 */
export function storedBody(
  bytes: Uint8Array,
  contentType: string,
): Body | RequestProblem | undefined {
  if (bytes.length === 0) return undefined;
  if (!isJson(contentType)) return { data: sliceOf(bytes) };
  const text = bytes.subarray(markLength(bytes));
  const output = roomFor(normalizedBytesMax(text.length));
  return jsonBody(text, output, normalizeJson(text, output, 0, FLATTEN));
}

/** Whether {@linkcode storedBody} would block the event loop for too long. */
export function needsSlices(bytes: Uint8Array, contentType: string | undefined): boolean {
  return bytes.length > JSON_PART_BYTES && contentType !== undefined && isJson(contentType);
}

/**
 * Converts a JSON body to the form in which it is stored, pausing regularly to let the event loop
 * run. Converting 32 MiB can take half a second.
 */
export async function storedInSlices(
  clock: Clock,
  bytes: Uint8Array,
): Promise<Body | RequestProblem | undefined> {
  const text = bytes.subarray(markLength(bytes));
  const output = new Uint8Array(normalizedBytesMax(text.length));
  const parts = normalizeJsonInParts(text, output, 0, FLATTEN);
  return jsonBody(text, output, await new TimeSlices(clock).run(parts));
}

function jsonBody(
  text: Uint8Array,
  output: Uint8Array,
  normalized: NormalizedJson | JsonFault,
): Body | RequestProblem | undefined {
  if ("fault" in normalized) return invalidJson("body", text, normalized);
  return messagesBody(output.subarray(0, normalized.written), normalized.lengths);
}

/** Bodies up to this size use a pooled buffer, because allocating takes longer than parsing. */
const SHORT_BYTES_MAX = 512;
const POOL_BYTES = 8 * 1024;
let pool = new ArrayBuffer(0);
let poolAt = 0;

function roomFor(length: number): Uint8Array {
  if (length > SHORT_BYTES_MAX) return new Uint8Array(length);
  if (poolAt + length > pool.byteLength) {
    pool = new ArrayBuffer(POOL_BYTES);
    poolAt = 0;
  }
  poolAt += length;
  return new Uint8Array(pool, poolAt - length, length);
}

/** Creates a body from messages with these lengths; undefined if there are none. */
export function messagesBody(
  bytes: Uint8Array,
  lengths: NormalizedJson["lengths"],
): Body | undefined {
  if (lengths.length === 0) return undefined;
  const data = sliceOf(bytes);
  return lengths.length === 1 ? { data } : { data, lengths };
}

/** Explains why a text isn't valid JSON. */
export function invalidJson(
  what: "body" | "item" | "snapshot" | "checkpoint",
  text: Uint8Array,
  problem: JsonFault,
): RequestProblem {
  if (problem.tooMany) {
    const message =
      `the ${what} has more than ${MESSAGES_MAX} JSON messages, the most for one request`;
    return { error: "too_many_messages", message };
  }
  const message = `the ${what} is not valid JSON: ${explainJson(text, problem)}`;
  return { error: "invalid_json", message };
}
