import type { CommandResult } from "../../group/mod.ts";
import {
  bucketOf,
  CONTENT_TYPE,
  DURATION_SECONDS_MAX,
  isRegularBucketId,
  parseDecimal,
  parseEventId,
  parseOffset,
  parseStreamReference,
  parseTimestamp,
  PRODUCER_EPOCH,
  PRODUCER_SEQ,
  type Query,
  type Route,
  STREAM_EXPIRES_AT,
  STREAM_FORK_OFFSET,
  STREAM_FORK_SUB_OFFSET,
  STREAM_FORKED_FROM,
  STREAM_INCARNATION,
  STREAM_REPLACE,
  STREAM_TTL,
} from "../../protocol/mod.ts";
import {
  type CreateStream,
  DEFAULT_CONTENT_TYPE,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import { missingWritePermission, respondForbidden } from "../auth/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { refuseFork } from "../limits/new_streams.ts";
import { locationOf } from "../location.ts";
import {
  type Reply,
  type RequestProblem,
  respond,
  respondBodyError,
  respondError,
  respondFailure,
  tailHeaders,
} from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
import type { BodyCheck } from "./append.ts";
import { incarnationOf } from "./read_request.ts";
import { parseRetention, retentionHeaders } from "./retention.ts";
import { unexpectedResult } from "./write_reply.ts";
import {
  contentTypeProblem,
  headerProblem,
  isMediaType,
  isTrue,
  needsSlices,
  parseProducer,
  storedBody,
  storedInSlices,
  type WriteFields,
  type WriteLimits,
} from "./write_request.ts";

/**
 * The bucket for clients that don't know about buckets, such as TanStack AI's. They create
 * streams at `/streams/{name}`.
 */
const IMPLIED_BUCKET = "streams";

type CreateParams = Omit<CreateStream, "type" | "key" | "body" | "reservation">;

/** `PUT`: creates a stream or a fork (protocol §5.1, §4.2). */
export async function create(
  context: SharedContext,
  exchange: Exchange,
  route: Route,
  query: Query,
  check?: BodyCheck,
): Promise<Reply> {
  const { credentials, fields, request } = exchange;
  const params = parseCreate(request, fields, context.settings);
  if ("error" in params) return respondError(params.error, {}, params);
  const bytes = await context.bodies.read(request, context.settings.appendBytesMax);
  if (typeof bytes === "string") return respondBodyError(bytes, context.settings.appendBytesMax);
  if (params.replaces && bytes.length > 0) return respondError("invalid_header", {}, NOT_REPLACING);
  const { closed, replaces = false } = params;
  // Replacing needs write permissions too, because it can remove other callers' messages.
  const appends = bytes.length > 0 || replaces;
  const missing = missingWritePermission(credentials, route.key, appends, closed, replaces);
  if (missing !== undefined) return respondForbidden(missing);
  return await context.bodies.budget.hold(bytes.length, async () => {
    const refusal = check && await check(bytes);
    return refusal ?? await createWith(context, exchange, route, query, params, bytes);
  });
}

async function createWith(
  context: SharedContext,
  exchange: Exchange,
  route: Route,
  query: Query,
  params: CreateParams,
  bytes: Uint8Array,
): Promise<Reply> {
  const { fields, request } = exchange;
  const incarnation = incarnationOf(query, request.headers);
  const { incarnation: forked } = parseEventId(request.headers.get(STREAM_FORK_OFFSET) ?? "");
  const mismatch = await checkIncarnation(context, route.key, incarnation) ??
    (params.fork && await checkIncarnation(context, params.fork.source, forked));
  if (mismatch !== undefined) return mismatch;
  const full = params.fork && await refuseFork(context, exchange, route.key, params.fork);
  if (full !== undefined) return full;
  let contentType = params.contentType;
  if (contentType === undefined && bytes.length > 0) {
    // A fork inherits its source's content type, which decides how the request's body is stored.
    contentType = params.fork && await contentTypeOf(context, params.fork.source);
  }
  const body = needsSlices(bytes, contentType)
    ? await storedInSlices(context.clock, bytes)
    : storedBody(bytes, contentType ?? DEFAULT_CONTENT_TYPE);
  if (body !== undefined && "error" in body) return respondError(body.error, {}, body);
  const command: CreateStream = { type: "create", key: route.key, ...params, contentType, body };
  const makesBucket = route.flat || route.bucket === IMPLIED_BUCKET;
  const propose = () => context.streams.create(command, makesBucket ? "make" : "refuse");
  const result = await context.writes.run(exchange, route.key, bytes.length, propose);
  if ("status" in result) return result;
  // `If-None-Match` can be checked afterwards: without a producer, a create never changes an
  // existing stream.
  const existing = fields.ifNoneMatch === undefined ? undefined : existingOf(result);
  if (existing !== undefined) return respondError("precondition_failed", tailHeaders(existing));
  if (!("ok" in result)) {
    const isMissing = "refused" in result && result.refused === "bucket_not_found";
    if (isMissing && !isRegularBucketId(bucketOf(route.key))) {
      // No bucket can have this name, so `bucket_not_found` would be misleading.
      return respondError("invalid_bucket_id");
    }
    const asksForType = params.contentType ?? (params.fork ? undefined : DEFAULT_CONTENT_TYPE);
    const { closed, producer } = params;
    return respondFailure(result, { contentType: asksForType, closed, producer });
  }
  if (result.ok !== "created" && result.ok !== "existed") throw unexpectedResult(result.ok);
  const headers = { ...tailHeaders(result.facts), ...retentionHeaders(result.facts.retention) };
  headers[CONTENT_TYPE] = result.facts.contentType;
  if (result.producer !== undefined) {
    headers[PRODUCER_EPOCH] = String(result.producer.epoch);
    headers[PRODUCER_SEQ] = String(result.producer.seq);
  }
  if (result.ok === "existed") return respond(200, headers);
  headers["location"] = locationOf(request, context.settings.publicUrl);
  return respond(201, headers);
}

/** Returns the facts of the stream that already existed at the path, if there was one. */
function existingOf(result: CommandResult): StreamFacts | undefined {
  if ("ok" in result) return result.ok === "existed" ? result.facts : undefined;
  return "refused" in result && result.refused === "stream_exists" ? result.facts : undefined;
}

function parseCreate(
  { headers, url }: HttpRequest,
  fields: WriteFields,
  limits: WriteLimits,
): CreateParams | RequestProblem {
  const { contentType, streamSeq } = fields;
  if (contentType !== undefined && !isMediaType(contentType)) {
    return contentTypeProblem(contentType);
  }
  if (fields.input !== undefined) {
    return { error: "invalid_input", message: "Stream-Input is only for appends" };
  }
  const ttl = headers.get(STREAM_TTL);
  const expiresAt = headers.get(STREAM_EXPIRES_AT);
  if (ttl !== null && expiresAt !== null) return { error: "ttl_and_expires_at" };
  const ttlSeconds = ttl === null ? undefined : parseDecimal(ttl);
  if (ttl !== null && (ttlSeconds === undefined || ttlSeconds > DURATION_SECONDS_MAX)) {
    // Validate and quote the header's text instead of the parsed number, because the text can have
    // more digits than a number stores exactly.
    if (!/^[1-9]\d{0,63}$/.test(ttl)) return { error: "invalid_ttl" };
    const message = `Stream-TTL is ${ttl} seconds; the most is ${DURATION_SECONDS_MAX}`;
    return { error: "invalid_ttl", message };
  }
  const expiresAtMs = expiresAt === null ? undefined : parseTimestamp(expiresAt);
  if (expiresAt !== null && expiresAtMs === undefined) {
    return { error: "invalid_expires_at" };
  }
  const retention = parseRetention(headers, "stream");
  if (retention !== undefined && "error" in retention) return retention;
  const fork = parseFork(headers, url);
  if (fork !== undefined && "error" in fork) return fork;
  const producer = parseProducer(fields, limits);
  if (typeof producer === "string") return headerProblem(producer, fields, limits);
  const { ifNoneMatch = "*" } = fields;
  if (ifNoneMatch !== "*") return invalidCondition("can only be *, to create a new stream");
  // Reject `If-None-Match` with a producer: if the stream already exists, it could record the
  // producer even though the precondition has failed.
  if (producer !== undefined && fields.ifNoneMatch !== undefined) {
    return invalidCondition("does not work with a producer: leave out one of them");
  }
  const closed = isTrue(fields.closed);
  const replaces = isTrue(headers.get(STREAM_REPLACE) ?? undefined) || undefined;
  if (replaces && (closed || fork || !producer)) return NOT_REPLACING;
  const lifetime = { ttlSeconds, expiresAtMs, retention };
  return { contentType, ...lifetime, closed, fork, producer, streamSeq, replaces };
}

const NOT_REPLACING: RequestProblem = {
  error: "invalid_header",
  message: "Stream-Replace needs a producer, and doesn't work with a body, Stream-Closed or a fork",
};

function invalidCondition(why: string): RequestProblem {
  return { error: "invalid_header", message: `with PUT, If-None-Match ${why}` };
}

function parseFork(headers: HttpHeaders, url: string): CreateStream["fork"] | RequestProblem {
  const from = headers.get(STREAM_FORKED_FROM);
  const offsetText = headers.get(STREAM_FORK_OFFSET);
  const subOffsetText = headers.get(STREAM_FORK_SUB_OFFSET);
  if (from === null) {
    // Fork offsets are invalid without a source stream. An empty one counts as absent.
    return (offsetText ?? "") !== "" || subOffsetText !== null
      ? invalidFork("Stream-Fork-Offset and Stream-Fork-Sub-Offset need Stream-Forked-From")
      : undefined;
  }
  const source = parseStreamReference(from, new URL(url).host);
  if (source === undefined) {
    return invalidFork(
      "Stream-Forked-From is not valid: send the path of a stream on this server, such as /demo/hello",
    );
  }
  const offset = offsetText === null ? undefined : parseOffset(parseEventId(offsetText).offset);
  if (offsetText !== null && (offset === undefined || offset === "now")) {
    const message = "Stream-Fork-Offset is not valid: send a value from a Stream-Next-Offset " +
      "header, or leave it out to fork at the end";
    return { error: "invalid_offset", message };
  }
  const subOffset = subOffsetText === null ? 0 : parseDecimal(subOffsetText);
  if (subOffset === undefined) {
    return invalidFork("Stream-Fork-Sub-Offset is not valid: send a whole number");
  }
  if (subOffset > 0 && offset === undefined) {
    return invalidFork("Stream-Fork-Sub-Offset needs Stream-Fork-Offset");
  }
  return {
    source,
    offset: offset === "start" ? 0 : offset as number | undefined,
    subOffset,
  };
}

function invalidFork(message: string): RequestProblem {
  return { error: "invalid_fork", message };
}

/** Checks the incarnation that a request expects at a path. */
async function checkIncarnation(
  context: SharedContext,
  key: StreamKey,
  incarnation: string | undefined,
): Promise<Reply | undefined> {
  if (incarnation === undefined) return undefined;
  const found = await context.streams.read({
    key,
    from: "now",
    maxBytes: 0,
    incarnation,
    touch: false,
  });
  if ("plan" in found) return undefined;
  if ("refused" in found && found.refused === "stream_not_found") {
    return respondError("incarnation_mismatch");
  }
  return respondFailure(found);
}

async function contentTypeOf(context: SharedContext, key: string): Promise<string | undefined> {
  const found = await context.streams.read({ key, from: "now", maxBytes: 0, touch: false });
  return "plan" in found ? found.plan.facts.contentType : undefined;
}

/** `DELETE` (protocol §5.4) */
export async function remove(
  context: SharedContext,
  { fields }: Exchange,
  route: Route,
  query: Query,
): Promise<Reply> {
  const incarnation = query.incarnation ?? fields.incarnation;
  const result = await context.streams.delete({ type: "delete", key: route.key, incarnation });
  if (!("ok" in result)) return respondFailure(result);
  if (result.ok !== "deleted") throw unexpectedResult(result.ok);
  return respond(204, { [STREAM_INCARNATION]: result.incarnation });
}
