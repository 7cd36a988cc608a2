import { randomUUID } from "node:crypto";
import { EgressError, UrlPatterns } from "../../io/egress/mod.ts";
import {
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  LOCATION,
  RETRY_AFTER,
  STREAM_REPLACE,
} from "../../protocol/mod.ts";
import { DELETE } from "../action.ts";
import { refusalOf } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { locationOf } from "../location.ts";
import {
  CLIENT_DATA_CSP,
  type HeaderMap,
  headerSafe,
  type Reply,
  respond,
  respondBodyError,
  respondError,
  respondFailure,
} from "../reply.ts";
import type { HttpHeaders } from "../request.ts";
import { checkSignature, mayReach, needFor, RESPONSE_SECONDS, signedQuery } from "./access.ts";
import type { ProxyContext } from "./context.ts";
import { keyOf, typeWith, UPSTREAM_CONTENT_TYPE, UPSTREAM_STATUS } from "./fields.ts";
import { prefixFor } from "./ids.ts";
import type { Place } from "./place.ts";
import { refuse } from "./refusals.ts";
import { startOf, type UpstreamResponse } from "./upstream.ts";
import { endOf } from "./writer.ts";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/** How long the body of an error may take. */
const ERROR_MS_MAX = 10_000;
/**
 * Headers that only concern this server and the way to it. Cookies are those of its own site, so no other
 * one must get them.
 */
const NOT_FORWARDED =
  /^(?:connection|keep-alive|proxy-.*|te|trailers?|transfer-encoding|upgrade|expect|host|forwarded|x-forwarded-for|cookie|authorization|accept-encoding|content-length|stream-replace|upstream-(?:url|method|authorization))$/;

/** `POST /v1/proxy`: sends a request, and stores the response while it arrives. */
export async function ask(context: ProxyContext, exchange: Exchange): Promise<Reply> {
  const { headers } = exchange.request;
  const target = headers.get("upstream-url");
  if (target === null) return refuse("MISSING_UPSTREAM_URL");
  const method = headers.get("upstream-method")?.toUpperCase();
  if (method === undefined) return refuse("MISSING_UPSTREAM_METHOD");
  if (!METHODS.includes(method)) return refuse("INVALID_UPSTREAM_METHOD");
  const url = URL.parse(target);
  const { proxyAllow = [] } = context.settings;
  const isAllowed = url !== null && url.username + url.password === "" &&
    new UrlPatterns(proxyAllow).matches(url) && mayReach(exchange.credentials, url);
  if (!isAllowed) return refuse("UPSTREAM_NOT_ALLOWED");
  const { proxy, limiter } = context, { credentials, usage } = exchange;
  if (proxy.isEnding) return respondError("overloaded");
  const area = keyOf(prefixFor(credentials));
  const place = proxy.enter(usage, area);
  if (place === undefined) {
    return limiter && usage ? limiter.refusePlace(usage) : respondError("overloaded");
  }
  try {
    const full = usage && await limiter?.refuseBytes(usage, area, 0);
    return full ?? await send(context, exchange, url, method, place);
  } finally {
    place.leave();
  }
}

async function send(
  context: ProxyContext,
  exchange: Exchange,
  url: URL,
  method: string,
  place: Place,
): Promise<Reply> {
  const { proxy, bodies, settings: { appendBytesMax } } = context;
  const { request } = exchange;
  const replaced = await replacedBy(context, exchange);
  if ("status" in replaced) return replaced;
  const body = await bodies.read(request, appendBytesMax);
  if (typeof body === "string") return respondBodyError(body, appendBytesMax);
  bodies.bytesInFlight += body.length;
  try {
    const sent = { method, headers: () => forwarded(request.headers), body };
    const response = await proxy.upstream.send(url, sent, request.signal);
    return await respondTo(context, exchange, response, replaced, place);
  } catch (reason) {
    if (!(reason instanceof EgressError)) throw reason;
    return refuse(
      reason.kind === "timeout" ? "UPSTREAM_TIMEOUT" : "UPSTREAM_ERROR",
      reason.message,
    );
  } finally {
    bodies.bytesInFlight -= body.length;
  }
}

/** Where to store a stored response. */
interface Replaced {
  readonly id: string;
  /** The interrupted response that is there now. */
  readonly incarnation?: string;
}

/** The header `Stream-Replace` has the signed URL of an interrupted response that begins anew. */
async function replacedBy(context: ProxyContext, exchange: Exchange): Promise<Replaced | Reply> {
  const url = exchange.request.headers.get(STREAM_REPLACE);
  const { credentials } = exchange;
  if (url === null) return { id: prefixFor(credentials) + randomUUID() };
  const [, id = "", query] = /\/v1\/proxy\/([\w-]{1,64})\?(.*)$/.exec(url) ?? [];
  const refusal = await checkSignature(context, exchange, id, new URLSearchParams(query)) ??
    (credentials && refusalOf(credentials, [needFor(credentials, DELETE, id)]));
  if (refusal !== undefined) return refusal;
  const request = { key: keyOf(id), from: "now", maxBytes: 0, touch: false } as const;
  const found = await context.streams.read(request);
  if (!("plan" in found)) return respondFailure(found);
  const { facts } = found.plan;
  // Otherwise, somebody has already replaced it, or nobody has to.
  if (endOf(facts) !== "interrupted") return respondError("stream_exists", {}, NOT_INTERRUPTED);
  return { id, incarnation: facts.incarnation };
}

const NOT_INTERRUPTED = { message: "only an interrupted answer can begin anew" };

function forwarded(headers: HttpHeaders): Record<string, string> {
  const sent: Record<string, string> = {};
  for (const name of headers.keys()) {
    if (!NOT_FORWARDED.test(name)) sent[name] = headers.get(name) ?? "";
  }
  const authorization = headers.get("upstream-authorization");
  return authorization === null ? sent : { ...sent, authorization };
}

async function respondTo(
  context: ProxyContext,
  exchange: Exchange,
  response: UpstreamResponse,
  replaced: Replaced,
  place: Place,
): Promise<Reply> {
  const { status, headers, end } = response;
  const type = headerSafe(headers["content-type"] ?? "application/octet-stream");
  if (status >= 200 && status < 300) {
    return await store(context, exchange, response, type, replaced, place);
  }
  const timer = context.clock.setTimer(ERROR_MS_MAX, end);
  try {
    if (status >= 300 && status < 400) return refuse("REDIRECT_NOT_ALLOWED");
    const relayed: HeaderMap = {
      [CONTENT_TYPE]: type,
      [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
      [UPSTREAM_CONTENT_TYPE]: type,
      [UPSTREAM_STATUS]: String(status),
    };
    const retryAfter = headers["retry-after"];
    if (retryAfter !== undefined) relayed[RETRY_AFTER] = headerSafe(retryAfter);
    return respond(502, relayed, await startOf(response));
  } finally {
    timer.cancel();
    end();
  }
}

async function store(
  context: ProxyContext,
  { request }: Exchange,
  response: UpstreamResponse,
  type: string,
  { id, incarnation }: Replaced,
  place: Place,
): Promise<Reply> {
  const { proxy, clock, keys, settings, streams } = context;
  const ring = await keys.get();
  if (incarnation !== undefined) {
    const deleted = await streams.delete({ type: "delete", key: keyOf(id), incarnation });
    if (!("ok" in deleted)) {
      response.end();
      return respondFailure(deleted);
    }
  }
  const created = "unavailable" in ring ? ring : await streams.create({
    type: "create",
    key: keyOf(id),
    contentType: typeWith(type),
    ttlSeconds: RESPONSE_SECONDS,
    closed: false,
  }, "make");
  if ("unavailable" in ring || !("facts" in created) || !("ok" in created)) {
    response.end();
    return "unavailable" in created ? respondFailure(created) : refuse("STORAGE_ERROR");
  }
  proxy.copy(keyOf(id), created.facts.incarnation, response, place);
  const location = locationOf(request, settings.publicUrl);
  return respond(201, {
    [LOCATION]: `${location}/${id}?${signedQuery(ring, id, clock.wallMs())}`,
    [UPSTREAM_CONTENT_TYPE]: type,
  });
}
