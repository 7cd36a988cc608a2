import type { ErrorCode, FormationProblem, Health } from "../../protocol/mod.ts";
import { type AuditLog, changeOf } from "../audit_log.ts";
import { ADMIN_NEED, type Credentials, type Gate, refusalOf } from "../auth/mod.ts";
import { keepPrivate } from "../cache_control.ts";
import { handleConsole } from "../console/mod.ts";
import type { Handler } from "../handler.ts";
import { respondUnformed } from "../metrics/readiness.ts";
import { type Reply, respondError, respondUnexpected } from "../reply.ts";
import { authorityOf, type HttpHeaders, type HttpRequest } from "../request.ts";
import type { RequestLog } from "../request_log.ts";
import { needsOf, routeOf } from "../routes.ts";
import { readFields, refusePrecondition } from "../streams/write_request.ts";
import type { Arrival } from "../transport/stalled_clients.ts";
import { whereOf, whoOf } from "../who.ts";
import { askNode } from "./nodes.ts";
import type { AdminTarget } from "./route.ts";
import { actionOf, adminRoute, refuseMethod, type RouteMatch } from "./routes.ts";

/** Options of {@linkcode createAdminHandler}. */
export interface AdminOptions {
  /** Returns the running node, or undefined until the cluster has formed. */
  readonly serving: () =>
    | AdminTarget & {
      /** Handles requests for streams and buckets. */
      readonly streams: Handler;
    }
    | undefined;
  /** Returns the reason why the cluster has not formed yet. */
  readonly problem?: () => FormationProblem | undefined;
  /** Health of the node before the cluster has formed. */
  readonly health?: () => Health;
  readonly console: boolean;
  /**
   * Returns the client address for the console's page: a port, a full URL, or an empty string.
   *
   * @param port the port in the page's URL
   */
  readonly clients?: (port: string) => string;
  /** Accepted host names, besides IP addresses and `localhost`. */
  readonly hostNames: readonly string[];
  /** Checks tokens; undefined allows everything. */
  readonly gate: Gate | undefined;
  /** Logs requests that change something or download data. */
  readonly audit?: Pick<AuditLog, "add"> | undefined;
  /** Logs all requests except stream and bucket requests, which have their own log. */
  readonly requestLog?: RequestLog | undefined;
  /** Receives unexpected errors. */
  readonly onError: (reason: unknown) => void;
}

const RESOURCE_POLICY = "cross-origin-resource-policy";

/** The length of a URL's scheme, whose slashes are skipped when searching for the path. */
const SCHEME_LENGTH = "http://".length;

/** Details for the audit and request logs, collected while a request is handled. */
interface RequestLogInfo {
  /** Whether the request has a valid token, or authentication is disabled. */
  isKnown: boolean;
  credentials?: Credentials;
  match?: RouteMatch;
  /** Set if the request was passed on to the handler for client requests. */
  isForStreams?: true;
  /** Set if the request needs a token. */
  isPrivate?: true;
}

/** Handles requests for the admin address, which has all routes that change the cluster. */
export function createAdminHandler(options: AdminOptions): Handler {
  return async (request, arrival) => {
    const { audit, requestLog, onError } = options;
    const beganMs = requestLog?.clock.monotonicMs() ?? 0;
    const asking: RequestLogInfo = { isKnown: false };
    let reply: Reply;
    try {
      reply = await handleRequest(options, request, arrival, asking);
    } catch (reason) {
      onError(reason);
      reply = respondUnexpected(reason);
    }
    if (reply.denial !== undefined) {
      options.gate?.logDenial(reply.denial, asking.credentials, reply.lack);
    }
    if (audit !== undefined || requestLog !== undefined) {
      const { path, search } = partsOf(request.url);
      const caller = { ...whoOf(asking.credentials), ...whereOf(arrival) };
      const what = asking.match?.route.auditsQuery ? path + search : path;
      const { status, body } = reply;
      if (asking.isKnown && isAudited(request.method, asking.match)) {
        await audit?.add(changeOf(request.method, what, { status, body }, caller));
      }
      if (requestLog !== undefined && !asking.isForStreams) {
        const ms = Math.round((requestLog.clock.monotonicMs() - beganMs) * 1000) / 1000;
        requestLog.write({ method: request.method, path, status, ms, ...caller });
      }
    }
    const { status, headers, body } = reply;
    headers["x-content-type-options"] = "nosniff";
    headers[RESOURCE_POLICY] = "same-origin";
    if (asking.isPrivate) keepPrivate(headers);
    return { status, headers, body: request.method === "HEAD" ? null : body };
  };
}

/** Whether to audit a request: every change, and the reads that `auditsRead` selects. */
function isAudited(method: string, match: RouteMatch | undefined): boolean {
  if (method !== "GET" && method !== "HEAD" && method !== "OPTIONS") return true;
  return match?.route.auditsRead?.(match.values) ?? false;
}

async function handleRequest(
  options: AdminOptions,
  request: HttpRequest,
  arrival: Arrival | undefined,
  asking: RequestLogInfo,
): Promise<Reply> {
  const forbidden = webPageRefusal(request, options.hostNames);
  if (forbidden !== undefined) return respondError(forbidden);
  const { path, search } = partsOf(request.url);
  const clients = () => options.clients?.(new URL(request.url).port) ?? "";
  const file = options.console ? handleConsole(path, request, clients) : undefined;
  if (file !== undefined) return await file;
  const visitor = await options.gate?.identify(request.headers);
  asking.isKnown = typeof visitor !== "string";
  if (typeof visitor === "object") asking.credentials = visitor;
  // Check the token before routing, so that unauthenticated clients don't learn which paths
  // exist. Routes that need no token at the client address need none here either: health
  // checks, and the routes where workers use a subscription's own tokens.
  if (visitor !== undefined && !isOpen(path, request)) {
    asking.isPrivate = true;
    const refusal = refusalOf(visitor, [ADMIN_NEED]);
    if (refusal !== undefined) return refusal;
  }
  const serving = options.serving();
  // Until the cluster has formed, the number of groups is unknown, so accept any group id.
  const match = adminRoute(path, serving?.node.access.groupCount ?? Infinity);
  if (typeof match === "string") return respondError(match);
  if (match === undefined) {
    asking.isForStreams = true;
    return await serving?.streams(request, arrival) ?? respondUnformed(options.problem?.());
  }
  asking.match = match;
  const { access } = match.route;
  if (access !== undefined) {
    const refusal = visitor && refusalOf(visitor, [access.need]);
    if (refusal !== undefined) {
      const { message } = access;
      const { headers, lack } = refusal;
      return { ...respondError("forbidden", headers, { message }), denial: message, lack };
    }
  }
  const action = actionOf(match.route, request.method);
  if (action === undefined) return refuseMethod(match.route);
  if (request.method !== "GET" && request.method !== "HEAD") {
    const refusal = refusePrecondition(readFields(request.headers));
    if (refusal !== undefined) return refusal;
  }
  if (serving === undefined) {
    return action.handleUnformed?.(() => options.health?.()) ??
      respondUnformed(options.problem?.());
  }
  return await askNode(serving, match, { method: request.method, search });
}

function isOpen(path: string, { method, headers }: HttpRequest): boolean {
  const route = routeOf(path);
  return typeof route !== "string" && needsOf(route, method, headers).length === 0;
}

function partsOf(url: string): { path: string; search: string } {
  const start = url.indexOf("/", SCHEME_LENGTH + 1);
  const end = url.indexOf("?", start);
  return end < 0
    ? { path: url.slice(start), search: "" }
    : { path: url.slice(start, end), search: url.slice(end) };
}

/** An IPv4 address, or an IPv6 address in brackets. */
const IP_LITERAL = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9A-Fa-f:.]+\])$/;
const PORT = /:\d*$/;

/**
 * Rejects requests from all web pages except the console, because an operator's browser can
 * often reach the admin address.
 *
 * A cross-site request has a different `Origin`, unless the page's host name resolves to this
 * node (DNS rebinding). In that case `Host` contains that name, so it is checked, too.
 *
 * @param hostNames accepted host names, in lower case
 */
function webPageRefusal(request: HttpRequest, hostNames: readonly string[]): ErrorCode | undefined {
  const authority = authorityOf(request);
  if (!isOfThisOrigin(request.headers, authority)) return "origin_forbidden";
  const host = authority.replace(PORT, "");
  const isKnown = host === "localhost" || IP_LITERAL.test(host) || hostNames.includes(host);
  return isKnown ? undefined : "host_forbidden";
}

/**
 * Whether a request is same-origin, or has no `Origin` at all. A proxy may terminate TLS, so only
 * the browser knows whether the page was loaded with `http:` or `https:`.
 */
function isOfThisOrigin(headers: HttpHeaders, authority: string): boolean {
  const origin = headers.get("origin");
  if (origin === null) return true;
  const site = headers.get("sec-fetch-site") ?? "same-origin";
  return site === "same-origin" && /^https?:\/\/(.*)$/.exec(origin)?.[1] === authority;
}
