import {
  BATCH_LENGTH_BYTES,
  type ErrorCode,
  ERRORS,
  IF_MATCH,
  parseBatch,
  PREFER,
  PREFERENCE_APPLIED,
  PRODUCER_EXPECTED_SEQ,
  PRODUCER_RECEIVED_SEQ,
  type Query,
  type Route,
  STREAM_CLOSED,
  STREAM_EXPECTED_OFFSET,
  STREAM_INPUT,
  STREAM_SEQ,
} from "../../protocol/mod.ts";
import { TimeSlices } from "../../shard/mod.ts";
import {
  type AppendStream,
  type Body,
  isJson,
  JSON_PART_BYTES,
  type NormalizedJson,
  normalizeJsonInParts,
  offsetAt,
  type ProducerStamp,
  type StreamFacts,
} from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import {
  type Failure,
  type HeaderMap,
  refusalMessage,
  type Reply,
  type RequestProblem,
  respond,
  respondBodyError,
  respondError,
  respondFailure,
  tailHeaders,
} from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import { compressed } from "../transport/compress.ts";
import { markLength } from "./json_cause.ts";
import { respondAppended, unexpectedResult } from "./write_reply.ts";
import {
  headerProblem,
  invalidJson,
  isMediaType,
  MESSAGES_MAX,
  messagesBody,
  parseProducer,
  type WriteFields,
  type WriteLimits,
} from "./write_request.ts";

/** These headers only make sense for a single append. */
const NOT_ALLOWED = [
  STREAM_CLOSED,
  STREAM_SEQ,
  STREAM_INPUT,
  IF_MATCH,
  STREAM_EXPECTED_OFFSET,
  PRODUCER_EXPECTED_SEQ,
  PRODUCER_RECEIVED_SEQ,
];

const MINIMAL = "return=minimal";
/** Matches `return=minimal` in any case, and with optional quotes (RFC 7240 section 2). */
const PREFERS_MINIMAL = /(?:^|,)[ \t]*return[ \t]*=[ \t]*(?:minimal|"minimal")[ \t]*(?:[;,]|$)/i;

const utf8 = new TextEncoder();

interface BatchParams {
  readonly contentType: string;
  readonly incarnation: string | undefined;
  readonly producer: ProducerStamp | undefined;
}

/** Result of a batch for an existing stream. */
interface BatchResult {
  /** The stream right after the batch. */
  readonly facts: StreamFacts;
  /** The reason why the whole batch was refused, if it was. */
  readonly refused?: "stream_closed" | "content_type_mismatch";
  /** Replaces the default message. */
  readonly message?: string | undefined;
}

/**
 * Handles `POST …/append-batch`: many appends in one request.
 *
 * All valid items become one command, which adds a message for each. So they are stored together
 * and in order, or not at all. Only the checks of their content can differ between items. All other
 * checks of an append have the same result for the whole batch.
 *
 * With a producer, the batch is only stored if all items are valid, and has the response of an
 * append. If it is repeated, the server no longer knows where each item was stored.
 */
export async function appendBatch(
  context: SharedContext,
  exchange: Exchange,
  route: Route,
  query: Query,
): Promise<Reply> {
  const { fields, request } = exchange;
  const { bodies, settings, writes } = context;
  const params = parseBatchHeaders(request.headers, fields, query, settings);
  if (typeof params === "string") {
    return respondError(params, {}, headerProblem(params, fields, settings));
  }
  const bytes = await bodies.read(request, settings.batchBytesMax);
  if (bytes === "payload_too_large") return respondTooLarge(context, { "connection": "close" });
  if (typeof bytes === "string") return respondBodyError(bytes, settings.batchBytesMax);
  const lengths = parseBatch(bytes, settings.batchItemsMax);
  if (lengths === "batch_too_large") return respondTooLarge(context);
  if (typeof lengths === "string") return respondError(lengths);
  return await bodies.budget.hold(bytes.length, async () => {
    const batch = isJson(params.contentType)
      ? await new TimeSlices(context.clock).run(storedJson(bytes, lengths, settings.appendBytesMax))
      : storedBytes(bytes, lengths, settings.appendBytesMax);
    const problem = params.producer && batch.items.find((item) => typeof item !== "number");
    if (problem !== undefined) return respondError(problem.error, {}, problem);
    const propose = () => decide(context, route, params, batch.body);
    const decided = await writes.run(exchange, route.key, bytes.length, propose);
    if ("failure" in decided) return respondFailure(decided.failure, params);
    if ("status" in decided) return decided;
    return await render(request, batch, decided);
  });
}

function parseBatchHeaders(
  headers: HttpHeaders,
  fields: WriteFields,
  query: Query,
  limits: WriteLimits,
): BatchParams | ErrorCode {
  const { contentType, incarnation } = fields;
  if (NOT_ALLOWED.some((name) => headers.get(name) !== null)) return "batch_header_not_allowed";
  if (contentType === undefined) return "missing_content_type";
  if (!isMediaType(contentType)) return "invalid_content_type";
  const producer = parseProducer(fields, limits);
  if (typeof producer === "string") return producer;
  return { contentType, incarnation: query.incarnation ?? incarnation, producer };
}

/** Appends the valid items. If there are none, only checks whether the stream exists. */
async function decide(
  context: SharedContext,
  route: Route,
  params: BatchParams,
  body: Body | undefined,
): Promise<BatchResult | Reply | { readonly failure: Failure }> {
  const { key } = route;
  const { contentType, incarnation, producer } = params;
  if (body === undefined) {
    const asked = { key, from: "now", maxBytes: 0, incarnation, touch: false } as const;
    const found = await context.streams.read(asked);
    return "plan" in found ? { facts: found.plan.facts } : { failure: found };
  }
  const command: AppendStream = {
    type: "append",
    key,
    contentType,
    body,
    closed: false,
    producer,
    incarnation,
  };
  const result = await context.streams.append(command);
  if (producer !== undefined) {
    if (!("ok" in result)) return { failure: result };
    if (result.ok === "appended" || result.ok === "repeated") {
      return respondAppended(result, command);
    }
  }
  if ("ok" in result) {
    if (result.ok !== "appended") throw unexpectedResult(result.ok);
    return { facts: result.facts };
  }
  if ("unavailable" in result) return { failure: result };
  const { refused, facts } = result;
  if (facts === undefined) return { failure: result };
  if (refused !== "stream_closed" && refused !== "content_type_mismatch") {
    return { failure: result };
  }
  return { refused, facts, message: refusalMessage(result, params) };
}

async function render(
  request: HttpRequest,
  batch: StoredBatch,
  decided: BatchResult,
): Promise<Reply> {
  const headers = tailHeaders(decided.facts);
  const isWhole = decided.refused === undefined &&
    batch.items.every((item) => typeof item === "number");
  if (isWhole && PREFERS_MINIMAL.test(request.headers.get(PREFER) ?? "")) {
    headers[PREFERENCE_APPLIED] = MINIMAL;
    return respond(204, headers);
  }
  headers["content-type"] = "application/json";
  headers["cache-control"] = "no-store";
  const body = utf8.encode(renderItems(batch, decided));
  return respond(200, headers, await compressed(request, "application/json", headers, body));
}

/** Renders the items' results as JSON, each with the offset right after that item. */
function renderItems({ items }: StoredBatch, { facts, refused, message }: BatchResult): string {
  const rest = facts.closed ? ',"stream_closed":true' : "";
  let tail = facts.tail;
  if (refused === undefined) {
    for (const item of items) {
      tail -= typeof item === "number" ? item : 0;
    }
  }
  const parts = items.map((item) => {
    if (typeof item === "number" && refused === undefined) tail += item;
    const offset = offsetAt(facts.gaps, tail);
    if (typeof item !== "number") return renderProblem(item, offset, rest);
    if (refused !== undefined) return renderProblem({ error: refused, message }, offset, rest);
    return `{"status":204,"stream_next_offset":${offset}${rest}}`;
  });
  return `[${parts.join(",")}]`;
}

function renderProblem({ error, message }: RequestProblem, offset: number, rest: string): string {
  const { status, message: usual } = ERRORS[error];
  const text = JSON.stringify(message ?? usual);
  return `{"status":${status},"stream_next_offset":${offset}${rest},` +
    `"error_code":"${error}","error":${text}}`;
}

function respondTooLarge({ settings }: SharedContext, headers: HeaderMap = {}): Reply {
  const { batchItemsMax, batchBytesMax } = settings;
  const message =
    `the batch is too large: it can have up to ${batchItemsMax} items and ${batchBytesMax} ` +
    "bytes, including the item lengths (--max-batch-items, --max-batch-bytes)";
  return respondError("batch_too_large", headers, { message });
}

/** The valid items of a batch, in the form in which they are stored. */
export interface StoredBatch {
  /** Undefined if no item is valid. */
  readonly body: Body | undefined;
  /** For each item, the bytes that it adds to the stream, or what is wrong with it. */
  readonly items: readonly (number | RequestProblem)[];
}

/**
 * Removes the lengths between the items, in place. Each item ends a message.
 *
 * @param lengths result of `parseBatch()`
 */
export function storedBytes(
  bytes: Uint8Array,
  lengths: readonly number[],
  itemBytesMax: number,
): StoredBatch {
  const items: (number | RequestProblem)[] = [];
  const stored: number[] = [];
  let from = 0, to = 0;
  for (const length of lengths) {
    from += BATCH_LENGTH_BYTES;
    if (length > itemBytesMax) {
      items.push(tooLarge(itemBytesMax));
    } else {
      bytes.copyWithin(to, from, from + length);
      to += length;
      stored.push(length);
      items.push(length);
    }
    from += length;
  }
  return { body: messagesBody(bytes.subarray(0, to), stored), items };
}

/**
 * Converts each item to the form in which JSON is stored, as for a single append. Yields regularly,
 * so that the caller can let the event loop run.
 */
function* storedJson(
  bytes: Uint8Array,
  lengths: readonly number[],
  itemBytesMax: number,
): Generator<void, StoredBatch, void> {
  const items: (number | RequestProblem)[] = [];
  const stored: NormalizedJson["lengths"][] = [];
  // The output fits: an item grows by at most one byte, and loses its four-byte length prefix.
  const output = new Uint8Array(bytes.length);
  let from = 0, to = 0, yieldedAt = 0, messagesMax = MESSAGES_MAX;
  for (const length of lengths) {
    from += BATCH_LENGTH_BYTES;
    const whole = bytes.subarray(from, from + length);
    const item = whole.subarray(markLength(whole));
    from += length;
    if (length > itemBytesMax) {
      items.push(tooLarge(itemBytesMax));
      continue;
    }
    if (from - yieldedAt > JSON_PART_BYTES) {
      yieldedAt = from;
      yield;
    }
    const normalized = yield* normalizeJsonInParts(item, output, to, {
      flatten: true,
      messagesMax,
    });
    if ("fault" in normalized) {
      items.push(invalidJson("item", item, normalized));
    } else if (normalized.lengths.length === 0) {
      items.push({ error: "empty_json_array" });
    } else {
      to += normalized.written;
      messagesMax -= normalized.lengths.length;
      stored.push(normalized.lengths);
      items.push(normalized.written);
    }
  }
  return { body: messagesBody(output.subarray(0, to), joined(stored)), items };
}

/**
 * Concatenates arrays of message lengths. Uses bulk copies, as there can be millions of entries.
 */
function joined(all: readonly NormalizedJson["lengths"][]): NormalizedJson["lengths"] {
  const lengths = new Uint32Array(all.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const some of all) {
    lengths.set(some, at);
    at += some.length;
  }
  return lengths;
}

function tooLarge(itemBytesMax: number): RequestProblem {
  return {
    error: "payload_too_large",
    message:
      `the item is too large: one append can have up to ${itemBytesMax} bytes (--max-append-bytes)`,
  };
}
