/**
 * The checks between a request and its handler. They follow from the request's row in the table of
 * routes, so a route can't forget one:
 *
 * ```text
 * token ──► permissions ──► limits ────────► precondition ──► turn ──► handler
 * 401       403             429, 503, 507    400              503
 * ```
 *
 * Without an auth file, `foreign_pages.ts` takes the place of the first two, before the routing.
 * `tests/http/auth/guards_test.ts` tries all of them on every route.
 *
 * @module
 */

import {
  bucketOf,
  CONTENT_RANGE,
  parseStreamReference,
  type Query,
  type Route,
  STREAM_FORKED_FROM,
} from "../protocol/mod.ts";
import { type Handling, READ } from "./action.ts";
import { type AuthResult, type Need, refusalOf } from "./auth/mod.ts";
import type { SharedContext } from "./context.ts";
import { type Exchange, OPERATION } from "./exchange.ts";
import { type Reply, respondError } from "./reply.ts";
import type { HttpHeaders } from "./request.ts";
import { readFields, refusePrecondition } from "./streams/write_request.ts";
import { handleInTurn } from "./turns.ts";

/**
 * Runs all guards for a request, and then its handler. The response goes to the exchange.
 *
 * A multi-write calls this for each of its items, with a separate exchange.
 *
 * @param row the request's row in the table of routes
 * @param authenticated the caller, if already known; otherwise the token is checked
 */
export function guard<Context extends SharedContext>(
  context: Context,
  exchange: Exchange,
  route: Route,
  query: Query,
  row: Handling<Context>,
  authenticated?: AuthResult,
): void {
  const action = handlingOf(row, query, exchange.request.headers);
  exchange.operation = operationOf(action, query.live);
  const { gate } = context;
  const { access } = action;
  if (gate !== undefined) {
    // A write that needs no token of the auth file has one of a subscription.
    const isRead = exchange.method === "GET" || exchange.method === "HEAD";
    exchange.isPrivate = typeof access === "function" || access.scopes.length > 0 || !isRead;
    exchange.hasSecretUrl = query.token !== undefined;
    exchange.route = route;
  }
  if (typeof access === "function") {
    return void access(context, exchange, route)
      .then((refusal) => limit(context, exchange, route, query, action, refusal))
      .catch((reason) => exchange.fail(reason));
  }
  if (gate === undefined || access.scopes.length === 0) {
    return limit(context, exchange, route, query, action);
  }
  const { headers } = exchange.request;
  const judge = (visitor: AuthResult) => {
    if (typeof visitor !== "string") exchange.credentials = visitor;
    const refusal = refusalOf(visitor, needsFor(action, route, headers));
    limit(context, exchange, route, query, action, refusal);
  };
  const visitor = authenticated ?? gate.identify(headers, query.token);
  if (!(visitor instanceof Promise)) return judge(visitor);
  visitor.then(judge).catch((reason) => exchange.fail(reason));
}

/** Returns a row's variant if the request asks for it, and otherwise the row. */
export function handlingOf<Context>(
  row: Handling<Context>,
  query: Query,
  headers: HttpHeaders,
): Handling<Context> {
  return row.variant?.isAsked(query, headers) ? row.variant : row;
}

/** Returns the type under which metrics count a request. Long-polls and SSE are separate types. */
export function operationOf(
  { operation }: Pick<Handling<never>, "operation">,
  live: string | undefined,
): number {
  if (operation === OPERATION.sse && live === "long-poll") return OPERATION.long_poll;
  if (operation !== OPERATION.read || live === undefined) return operation;
  return live === "sse" ? OPERATION.sse : OPERATION.long_poll;
}

/**
 * Returns the permissions that a request needs. The list is empty if it needs no token, or if
 * the route checks credentials with its own `access` function.
 */
export function needsFor(
  { access, operation }: Pick<Handling<never>, "access" | "operation">,
  route: Route,
  headers: HttpHeaders,
): Need[] {
  if (typeof access === "function" || access.scopes.length === 0) return [];
  const { scopes, permissions } = access;
  // `route.key` is usually a stream's key. Subscription routes have a key too, although it
  // doesn't name a stream.
  const stream = route.key || undefined;
  const need = { scopes, bucket: route.bucket || undefined, permissions, stream };
  // Forking needs permission to read the source. An invalid header is rejected later.
  const from = operation === OPERATION.create ? headers.get(STREAM_FORKED_FROM) : null;
  const source = from === null ? undefined : parseStreamReference(from);
  return source === undefined
    ? [need]
    : [need, { ...READ, bucket: bucketOf(source), stream: source, isForked: true }];
}

/**
 * Serves a request once the caller's limits allow it.
 *
 * @param refusal the response if authorization failed. Such requests count against limits, too
 */
function limit<Context extends SharedContext>(
  context: Context,
  exchange: Exchange,
  route: Route,
  query: Query,
  action: Handling<Context>,
  refusal?: Reply,
): void {
  const { limiter } = context;
  const { open, stores } = action;
  const staysOpen = open === "long" || (open === "if live" && query.live !== undefined);
  const needsCaller = staysOpen || stores === "elsewhere";
  const isCarrier = action.limits === "items" && refusal === undefined;
  if (limiter === undefined || isCarrier || !(needsCaller || limiter.appliesTo(exchange))) {
    return refusal ? exchange.reply(refusal) : serve(context, exchange, route, query, action);
  }
  if (refusal !== undefined) {
    return limiter.admit(exchange, { isRefused: true }, () => exchange.reply(refusal));
  }
  const purpose = {
    key: route.key,
    target: stores === "body" ? route : undefined,
    staysOpen,
    usesWriteQueue: action.usesWriteQueue,
    isFree: action.limits === "none",
  };
  limiter.admit(exchange, purpose, () => serve(context, exchange, route, query, action));
}

function serve<Context extends SharedContext>(
  context: Context,
  exchange: Exchange,
  route: Route,
  query: Query,
  action: Handling<Context>,
): void {
  if (exchange.method !== "GET" && exchange.method !== "HEAD") {
    exchange.fields = readFields(exchange.request.headers);
    if (exchange.credentials !== undefined && !exchange.isItem) context.bodies.guard(exchange);
  }
  // A resumed upload would be stored as if it were whole (RFC 9110 section 14.5).
  if (exchange.method === "PUT" && exchange.request.headers.get(CONTENT_RANGE) !== null) {
    const message = "Content-Range is not supported: send the whole body in one request";
    return exchange.reply(respondError("invalid_header", {}, { message }));
  }
  const { precondition } = action;
  const refusal = precondition === "ignored"
    ? undefined
    : exchange.fields.delivery !== undefined && !action.canWait
    ? respondError("invalid_delivery")
    : refusePrecondition(exchange.fields, precondition);
  if (refusal !== undefined) return exchange.reply(refusal);
  const handle = (): void => {
    const reply = action.handle(context, exchange, route, query);
    if (reply !== undefined) exchange.replyWith(reply);
  };
  // `GET` requests are queued by stream or subscription, so that they are scheduled fairly.
  const takesTurns = exchange.method === "GET" && route.key !== "";
  if (!takesTurns) return handle();
  handleInTurn(context, exchange, route.key, exchange.operation === OPERATION.sse, handle);
}
