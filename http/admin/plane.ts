import type { ErrorCode, FormationProblem, Health } from "../../protocol/mod.ts";
import { type AuditLog, changeOf } from "../audit_log.ts";
import { ADMIN_NEED, type Credentials, type Gate, refusalOf } from "../auth/mod.ts";
import { handleConsole } from "../console/mod.ts";
import type { Handler } from "../handler.ts";
import { respondUnformed } from "../metrics/readiness.ts";
import { type Reply, respondError, respondUnexpected } from "../reply.ts";
import type { HttpHeaders, HttpRequest } from "../request.ts";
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
  /** Returns undefined until the cluster has formed. */
  readonly serving: () =>
    | AdminTarget & {
      /** Handles requests for streams and buckets. */
      readonly streams: Handler;
    }
    | undefined;
  /** Why the cluster has not formed. */
  readonly problem?: () => FormationProblem | undefined;
  /** Health of the node before the cluster has formed. */
  readonly health?: () => Health;
  readonly console: boolean;
  /**
   * Tells the console's page where clients connect: a port, a whole URL, or an empty text.
   *
   * @param port from the URL of the page
   */
  readonly clients?: (port: string) => string;
  /** Accepted host names, besides IP addresses and `localhost`. */
  readonly hostNames: readonly string[];
  /** Checks tokens; undefined allows everything. */
  readonly gate: Gate | undefined;
  /** Logs changes and copies of data. */
  readonly audit?: Pick<AuditLog, "add"> | undefined;
  /** Logs all requests but those for streams and buckets, which have a log of their own. */
  readonly requestLog?: RequestLog | undefined;
  /** Receives unexpected errors. */
  readonly onError: (reason: unknown) => void;
}

const RESOURCE_POLICY = "cross-origin-resource-policy";

/** The path begins at the first `/` after this. */
const SCHEME_LENGTH = "http://".length;

/** What the logs contain about a request, apart from the response. */
interface RequestLogInfo {
  /** Whether a token was valid, or none is needed. */
  isKnown: boolean;
  credentials?: Credentials;
  match?: RouteMatch;
  /** Whether it was handled like a request of a client. */
  isForStreams?: true;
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
    if (audit !== undefined || requestLog !== undefined) {
      const { path, search } = partsOf(request.url);
      const sender = { ...whoOf(asking.credentials), ...whereOf(arrival) };
      const what = asking.match?.route.auditsQuery ? path + search : path;
      const { status, body } = reply;
      if (asking.isKnown && isAudited(request.method, asking.match)) {
        await audit?.add(changeOf(request.method, what, { status, body }, sender));
      }
      if (requestLog !== undefined && !asking.isForStreams) {
        const ms = Math.round((requestLog.clock.monotonicMs() - beganMs) * 1000) / 1000;
        requestLog.write({ method: request.method, path, status, ms, ...sender });
      }
    }
    const { status, headers, body } = reply;
    headers["x-content-type-options"] = "nosniff";
    headers[RESOURCE_POLICY] = "same-origin";
    return { status, headers, body: request.method === "HEAD" ? null : body };
  };
}

/** Whether a request changes something, or reads what its route wants to have logged. */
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
  // Check the token first, so that unknown clients don't learn which paths exist. Some routes are
  // open to everybody at the other address, and also here: health checks, and those where workers
  // use the tokens of a subscription.
  if (!isOpen(path, request)) {
    const refusal = visitor && refusalOf(visitor, [ADMIN_NEED]);
    if (refusal !== undefined) return refusal;
  }
  const serving = options.serving();
  // The number of groups is unknown until the cluster has formed.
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
      return respondError("forbidden", refusal.headers, { message: access.message });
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
const SCHEME_END = "://";

/**
 * Refuses requests from all web pages except for the console, because an operator's browser can
 * often reach the admin address.
 *
 * Harmful requests have another `Origin`, with one exception: the page's own host name may resolve
 * to this node (DNS rebinding). Then `Host` contains that name.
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

/** The requested host with its port, in lower case. With HTTP/2, only the URL has it. */
function authorityOf({ headers, url }: HttpRequest): string {
  const start = url.indexOf(SCHEME_END) + SCHEME_END.length;
  return (headers.get("host") ?? url.slice(start, url.indexOf("/", start))).toLowerCase();
}

/**
 * Whether a request comes from a page of this address, or not from a page. A proxy may handle TLS,
 * so only the browser knows whether the page was loaded with `http:` or `https:`.
 */
function isOfThisOrigin(headers: HttpHeaders, authority: string): boolean {
  const origin = headers.get("origin");
  if (origin === null) return true;
  const site = headers.get("sec-fetch-site") ?? "same-origin";
  return site === "same-origin" && /^https?:\/\/(.*)$/.exec(origin)?.[1] === authority;
}
