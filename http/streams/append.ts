import type { Query, Route } from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { type AppendStream, type Body, offsetAt, type StreamFacts } from "../../stream/mod.ts";
import { missingWritePermission, respondForbidden } from "../auth/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { LATER_BYTES_MAX, parseDelivery, respondTooLarge, senderOf } from "../later/request.ts";
import {
  type Failure,
  type Reply,
  type RequestProblem,
  respondBodyError,
  respondError,
  respondFailure,
} from "../reply.ts";
import { respondAppended, unexpectedResult } from "./write_reply.ts";
import {
  type AppendParams,
  contentTypeProblem,
  hasOnlyExpectedOffset,
  headerProblem,
  isMediaType,
  needsSlices,
  parseAppend,
  storedBody,
  storedInSlices,
} from "./write_request.ts";

/** Validates a body before it is stored. Returns the error response if it is invalid. */
export type BodyCheck = (bytes: Uint8Array) => MaybePromise<Reply | undefined>;

/** Special handling for appends whose messages have a known format. */
export interface AppendRules {
  readonly check: BodyCheck;
  /** Whether to store and confirm the body whatever its producer's epoch and sequence number are. */
  readonly ignoresProducer: boolean;
}

/**
 * Handles `POST`, which appends data, closes the stream, or does both (protocol §5.2, §5.3).
 *
 * This is the most frequent request, so it uses callbacks. Promises would take more memory and
 * time.
 */
export function append(
  context: SharedContext,
  exchange: Exchange,
  route: Route,
  query: Query,
  rules?: AppendRules,
): Reply | void {
  const { settings } = context;
  const params = paramsOf(context, exchange, route);
  if ("status" in params) return params;
  const isLimited = params.later !== undefined && LATER_BYTES_MAX < settings.appendBytesMax;
  const bytesMax = isLimited ? LATER_BYTES_MAX : settings.appendBytesMax;
  context.bodies.readThen(exchange.request, bytesMax, (bytes) => {
    try {
      if (isLimited && bytes === "payload_too_large") return exchange.reply(respondTooLarge());
      if (typeof bytes === "string") return exchange.reply(respondBodyError(bytes, bytesMax));
      const { contentType } = params;
      if (bytes.length > 0) {
        if (contentType === undefined) return exchange.reply(respondError("missing_content_type"));
        // `parseAppend()` skipped validating the content type, because a request that closes the
        // stream may have no body. This one has a body, so validate it now.
        if (params.closed && !isMediaType(contentType)) {
          const problem = contentTypeProblem(contentType);
          return exchange.reply(respondError("invalid_content_type", {}, problem));
        }
      }
      if (!needsSlices(bytes, contentType)) {
        const body = storedBody(bytes, contentType ?? "");
        return accept(
          context,
          exchange,
          commandOf(bytes, body, params, route, query),
          bytes,
          rules,
        );
      }
      context.bodies.budget.hold(bytes.length, () => storedInSlices(context.clock, bytes))
        .then((body) => commandOf(bytes, body, params, route, query))
        .then((command) => accept(context, exchange, command, bytes, rules))
        .catch((reason) => exchange.fail(reason));
    } catch (reason) {
      exchange.fail(reason);
    }
  });
}

/** Returns the headers of an append, or the response if they aren't valid. */
function paramsOf(
  { settings }: SharedContext,
  { fields, credentials }: Exchange,
  { key }: Route,
): AppendParams | Reply {
  const params = parseAppend(fields, settings);
  if (typeof params === "string") {
    return respondError(params, {}, headerProblem(params, fields, settings));
  }
  if (fields.delivery === undefined) return params;
  const later = parseDelivery(fields.delivery, params.closed, senderOf(credentials, key));
  if ("error" in later) return respondError(later.error, {}, later);
  // Held messages need the `manage` permission, because they raise warnings for operators.
  const mayHold = !later.isHeld || credentials?.streams?.allow("manage", key) !== false;
  return mayHold
    ? { ...params, later }
    : respondForbidden("lacks the permission manage for this stream");
}

/** Submits the append command if the caller's token allows it, and otherwise sends an error. */
function accept(
  context: SharedContext,
  exchange: Exchange,
  command: AppendStream | Reply,
  bytes: Uint8Array,
  rules: AppendRules | undefined,
): void {
  if ("status" in command) return exchange.reply(command);
  const { key, body, closed } = command;
  const appends = body !== undefined || command.input !== undefined;
  const missing = missingWritePermission(exchange.credentials, key, appends, closed);
  if (missing !== undefined) return exchange.reply(respondForbidden(missing));
  if (rules === undefined) return submit(context, exchange, command, bytes.length);
  submitChecked(context, exchange, command, bytes, rules).catch((why) => exchange.fail(why));
}

/** Builds the append command, or the error response. @param body the stored form of `bytes` */
function commandOf(
  bytes: Uint8Array,
  body: Body | RequestProblem | undefined,
  params: AppendParams,
  route: Route,
  query: Query,
): AppendStream | Reply {
  const { contentType, closed, producer, streamSeq, ifMatch, input, inputOwner, later } = params;
  if (body === undefined) {
    if (bytes.length > 0) return respondError("empty_json_array");
    if (later !== undefined || (!closed && input === undefined)) return respondError("empty_body");
  } else if ("error" in body) return respondError(body.error, {}, body);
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
    later,
    inputOwner,
    inputRecovery: params.inputRecovery,
  };
}

async function submitChecked(
  context: SharedContext,
  exchange: Exchange,
  command: AppendStream,
  bytes: Uint8Array,
  { check, ignoresProducer }: AppendRules,
): Promise<void> {
  const refusal = await context.bodies.budget.hold(bytes.length, async () => await check(bytes));
  if (refusal !== undefined) exchange.reply(refusal);
  else submit(context, exchange, command, bytes.length, ignoresProducer);
}

function submit(
  { bodies, streams, writes }: SharedContext,
  exchange: Exchange,
  command: AppendStream,
  bodyBytes: number,
  ignoresProducer = false,
): void {
  const routed = ignoresProducer
    ? { ...command, producer: undefined, allowsDuplicates: true }
    : command;
  const written = writes.run(exchange, command.key, bodyBytes, () => streams.append(routed));
  bodies.budget.add(bodyBytes);
  written.then(
    (result) => {
      bodies.budget.remove(bodyBytes);
      if ("status" in result) return exchange.reply(result);
      if (!("ok" in result)) return refuse(exchange, result, command);
      if (result.ok === "repeated" && isClosedElsewhere(result.facts, command)) {
        return refuse(exchange, { refused: "offset_mismatch", facts: result.facts }, command);
      }
      const isOurs = result.ok === "appended" || result.ok === "repeated";
      if (!isOurs) return exchange.fail(unexpectedResult(result.ok));
      const confirmed = ignoresProducer ? { ...result, producer: command.producer } : result;
      exchange.reply(respondAppended(confirmed, command));
    },
    (reason) => {
      bodies.budget.remove(bodyBytes);
      exchange.fail(reason);
    },
  );
}

function refuse(exchange: Exchange, failure: Failure, command: AppendStream): void {
  const byExpectedOffset = hasOnlyExpectedOffset(exchange.fields);
  exchange.reply(respondFailure(failure, { ...command, byExpectedOffset }));
}

/**
 * Whether a repeated close has an `If-Match` other than the stream's tail. The state machine
 * doesn't check that, but it can be checked here, because a closed stream's tail never changes.
 */
function isClosedElsewhere(
  { gaps, tail }: StreamFacts,
  { ifMatch, producer, input }: AppendStream,
): boolean {
  // If the request has a producer or a `Stream-Input`, a repeated close is known to be a retry
  // of a request that succeeded, so `If-Match` needn't be checked.
  if (ifMatch === undefined || producer !== undefined || input !== undefined) return false;
  return ifMatch !== offsetAt(gaps, tail);
}
