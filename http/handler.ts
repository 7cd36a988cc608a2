import type { Tracer } from "../io/mod.ts";
import { EMPTY_QUERY, parseQuery, type Query, type Route } from "../protocol/mod.ts";
import type { Credentials } from "./auth/mod.ts";
import { consolePath } from "./console/mod.ts";
import { Cors } from "./cors.ts";
import { Exchange, type ExchangeServices, OPERATION } from "./exchange.ts";
import { ForeignPages } from "./foreign_pages.ts";
import { guard, handlingOf, operationOf } from "./guards.ts";
import { Lobby } from "./limits/lobby.ts";
import { refuseItem } from "./multi_write/mod.ts";
import type { HttpContext } from "./plane_context.ts";
import { PublicCallers } from "./public_callers.ts";
import { type Reply, respond, respondError } from "./reply.ts";
import { type HttpRequest, pathOf } from "./request.ts";
import { LoggedExchange, type RequestLog } from "./request_log.ts";
import { actionOf, RouteCache, unsupported } from "./routes.ts";
import type { Arrival } from "./transport/stalled_clients.ts";

const ADMIN_PREFIX = "/__ursula/";
const NO_ADMIN =
  "there is nothing at this path; admin requests go to the admin address (--admin-listen)";

/**
 * Handles a request. Never rejects. If it sets the request aside (`transport/aside.ts`), the arrival
 * decides whether the reply still goes through the promise.
 */
export type Handler = (request: HttpRequest, arrival?: Arrival) => Promise<Reply>;

/** The number of characters to skip in `http://host/path` before searching for the path's `/`. */
const SCHEME_LENGTH = "http://".length;

/**
 * Creates the handler for clients.
 *
 * @param onError called with unexpected errors
 * @param log called for every request; if undefined, logging costs nothing
 */
export function createHandler(
  context: HttpContext,
  onError: (reason: unknown) => void,
  log?: RequestLog,
): Handler {
  const { clock, traffic, outgoing, stalled, settings, limiter } = context;
  const cors = new Cors(settings.corsOrigins);
  const pages = settings.refusesForeignPages ? new ForeignPages(settings) : undefined;
  const callers = settings.publicCallers && new PublicCallers(settings.publicCallers, clock);
  const retryMs = () => context.liveReaders.retryMs(context.random.next());
  const services: ExchangeServices = {
    clock,
    cors,
    traffic,
    gate: context.gate,
    outgoing,
    stalled,
    addresses: limiter?.addresses,
    retryMs,
    onError,
    serveItem(outer, item, done, arrival) {
      const exchange = begin(item, item.method, done, arrival);
      exchange.isItem = true;
      try {
        dispatch(context, routes, exchange, item.path, 0, outer.credentials);
      } catch (reason) {
        exchange.fail(reason);
      }
    },
  };
  const begin = (
    request: HttpRequest,
    method: string,
    done: (reply: Reply) => void,
    at?: Arrival,
  ) =>
    log === undefined
      ? new Exchange(services, request, method, done, at)
      : new LoggedExchange(services, request, method, done, log, at);
  const routes = new RouteCache(
    settings.proxyAllow !== undefined && settings.proxyAllow.length > 0,
  );
  const refusalOfPage = (request: HttpRequest, arrival: Arrival | undefined) =>
    arrival?.isEmbedded
      ? pages?.refusalInApp(request, arrival.remoteAddr?.hostname)
      : arrival && pages?.refusalOf(request, request.method);
  const lobby = limiter && new Lobby({
    ...context,
    limiter,
    streamOf: (request) => queuedStreamOf(routes, request),
    handle({ request, arrival, resolve }, { credentials, startMs }, turn) {
      const exchange = begin(request, request.method, resolve, arrival), { url } = request;
      exchange.startMs = startMs;
      exchange.turn = turn;
      try {
        dispatch(context, routes, exchange, url, pathStartOf(url), credentials);
      } catch (reason) {
        exchange.fail(reason);
      }
    },
  });
  return (request, arrival) => {
    const { method } = request;
    return new Promise((resolve) => {
      let exchange: Exchange | undefined;
      try {
        const { url } = request, pathStart = pathStartOf(url);
        const refusal = callers?.refusalOf(url.slice(pathStart), arrival) ??
          (method === "OPTIONS" ? undefined : refusalOfPage(request, arrival));
        if (refusal === undefined && lobby?.takes(request, arrival, resolve)) return;
        exchange = begin(request, method, resolve, arrival);
        if (refusal !== undefined) return exchange.reply(refusal);
        if (method === "OPTIONS") return preflight(cors, exchange);
        dispatch(context, routes, exchange, url, pathStart);
      } catch (reason) {
        (exchange ?? begin(request, method, resolve, arrival)).fail(reason);
      }
    });
  };
}

function pathStartOf(url: string): number {
  return url.indexOf("/", SCHEME_LENGTH + 1);
}

/** Returns the stream of a request whose route uses the queue for writes, and otherwise nothing. */
function queuedStreamOf(routes: RouteCache, request: HttpRequest): string | undefined {
  const { url, method, headers } = request, queryStart = url.indexOf("?");
  const query = queryStart < 0 ? EMPTY_QUERY : parseQuery(url.slice(queryStart));
  const route = routes.of(pathOf(url));
  if (typeof route === "string" || typeof query === "string") return undefined;
  const row = actionOf(route, method);
  return row && handlingOf(row, query, headers).usesWriteQueue ? route.key : undefined;
}

function preflight(cors: Cors, exchange: Exchange): void {
  exchange.operation = OPERATION.preflight;
  const asked = exchange.request.headers.get("access-control-request-headers");
  exchange.reply(respond(204, cors.preflight(asked)));
}

/**
 * Looks up a request's route, and passes the request to the guards and the handler.
 *
 * @param credentials the caller's credentials, if already authenticated
 */
function dispatch(
  context: HttpContext,
  routes: RouteCache,
  exchange: Exchange,
  url: string,
  pathStart: number,
  credentials?: Credentials,
): void {
  let pathEnd = url.indexOf("?", pathStart);
  let query: Query = EMPTY_QUERY;
  if (pathEnd < 0) {
    pathEnd = url.length;
  } else {
    const parsed = parseQuery(url.slice(pathEnd));
    if (typeof parsed === "string") return exchange.reply(respondError(parsed));
    query = parsed;
  }
  let path = url.slice(pathStart, pathEnd);
  if (path.length === 1 && context.settings.console) {
    path = consolePath(path, exchange.method, exchange.request.headers);
  }
  const route = routes.of(path);
  if (typeof route === "string") {
    const message = route === "not_found" && path.startsWith(ADMIN_PREFIX) ? NO_ADMIN : undefined;
    return exchange.reply(respondError(route, {}, { message }));
  }
  const refusal = exchange.isItem ? refuseItem(exchange.request, route) : undefined;
  if (refusal !== undefined) return exchange.reply(refusal);
  const action = actionOf(route, exchange.method) ?? unsupported(route, exchange.method);
  if (context.tracer !== undefined) {
    trace(context.tracer, context, exchange, route, operationOf(action, query.live));
  }
  guard(context, exchange, route, query, action, credentials);
}

const APPENDS: readonly number[] = [OPERATION.append, OPERATION.append_batch];
const READS: readonly number[] = [OPERATION.read, OPERATION.long_poll, OPERATION.sse];

/** Starts a tracing span if the request is a read or an append. The span ends with the response. */
function trace(
  tracer: Tracer,
  { streams }: HttpContext,
  exchange: Exchange,
  { key }: Route,
  operation: number,
): void {
  const { request } = exchange;
  const isAppend = APPENDS.includes(operation);
  if (!isAppend && !READS.includes(operation)) return;
  const length = isAppend ? request.headers.get("content-length") : null;
  // Leaves out bucket and stream, because not everybody who sees traces should know these names.
  exchange.span = tracer.begin(isAppend ? "append" : "read", {
    "ursula.group": streams.homeOf(key),
    ...(length === null ? {} : { "ursula.bytes": Number(length) }),
  });
}
