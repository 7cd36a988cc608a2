import { Buffer } from "node:buffer";
import { UrlPatterns } from "../../io/egress/mod.ts";
import type { KeyRing } from "../../node/subscriptions/keys.ts";
import { PROXY_BUCKET, type Route, streamIdOf } from "../../protocol/mod.ts";
import { type Access, DELETE, READ, WRITE_CHECKED_BY_ROUTE } from "../action.ts";
import { type Credentials, type Need, NO_TOKEN, ownerOf, refusalOf } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondError, respondFailure } from "../reply.ts";
import type { HttpHeaders } from "../request.ts";
import type { ProxyContext } from "./context.ts";
import { forPages, keyOf } from "./fields.ts";
import { ownerIn, publicIdOf, withOwner } from "./ids.ts";
import { refuse } from "./refusals.ts";

/** The lifetime of a signed URL. A stored response expires this long after its last read. */
export const RESPONSE_SECONDS = 86_400;

/** Returns the query parameters of a request. */
export function paramsOf({ request }: Exchange): URLSearchParams {
  const { url } = request;
  const start = url.indexOf("?");
  return new URLSearchParams(start < 0 ? "" : url.slice(start));
}

/**
 * Returns the stored id of the requested answer. A short id is only expanded if the signature or
 * the token identifies its owner.
 */
export function requestedId(exchange: Exchange, { key }: Route): string {
  const id = streamIdOf(key), params = paramsOf(exchange);
  return params.has("signature")
    ? signedId(id, params)
    : withOwner(id, ownerOf(exchange.credentials));
}

/**
 * Returns the id under which a response is stored, from the `id` in its signed URL. If that id
 * lacks the owner prefix, the owner is taken from the signature, which isn't verified here.
 */
export function signedId(id: string, params: URLSearchParams): string {
  return withOwner(id, params.get("signature")?.split(".")[2] ?? "");
}

/** An authorization check. Returns the error response, or undefined if the request is allowed. */
type Check = (
  context: ProxyContext,
  exchange: Exchange,
  route: Route,
) => Promise<Reply | undefined>;

/** Requires a token to send a proxied request. `refuseUrl()` checks the upstream URL later. */
export const mayAsk: Check = (context, exchange) =>
  checkToken(context, exchange, () => WRITE_CHECKED_BY_ROUTE);

/** Finding or stopping a named request (an attempt) needs a token that can use the proxy. */
export const mayFind: Check = async (context, exchange, route) => {
  const refusal = await mayAsk(context, exchange, route), { credentials } = exchange;
  if (refusal !== undefined || credentials === undefined) return refusal;
  if (credentials.upstreams?.length) return undefined;
  return refuse("UPSTREAM_NOT_ALLOWED", `${IN_AUTH_FILE} allow any URL`);
};

/** Reading needs the signed URL, or a token. */
export const mayRead: Check = (context, exchange, route) =>
  (paramsOf(exchange).has("signature") ? checkSignedUrl : mayDescribe)(context, exchange, route);

/** Checks access to a stored response's metadata. That needs a token; a signed URL isn't enough. */
export const mayDescribe: Check = (context, exchange, route) =>
  checkToken(
    context,
    exchange,
    (credentials) => needFor(credentials, READ, requestedId(exchange, route)),
  );

/** Deleting needs a token. */
export const mayDelete: Check = (context, exchange, route) =>
  checkToken(
    context,
    exchange,
    (credentials) => needFor(credentials, DELETE, requestedId(exchange, route)),
  );

/**
 * Checks a signed URL. Requests with the signed URLs of one user's answers share one set of
 * limits, with the values that the user's issuer has.
 */
export const checkSignedUrl: Check = async (context, exchange, route) => {
  exchange.extraHeaders = forPages();
  const id = requestedId(exchange, route), owner = ownerIn(id);
  const refusal = await checkSignature(context, exchange, id);
  if (refusal === undefined && owner !== undefined) {
    exchange.credentials = context.gate?.limitsOnlyCredentialsFor(owner);
  }
  return refusal;
};

/**
 * Returns what a token needs to access an answer. For the caller's own answers, the scope is
 * enough. Other answers also need a permission in the bucket `proxy`.
 */
export function needFor(credentials: Credentials, access: Access, id: string): Need {
  // A token without a user owns no answers: many pages may share it. Nor does a token in a URL,
  // which must only give access to what it names.
  const isOwn = credentials.upstreams !== undefined && credentials.subject !== undefined &&
    ownerIn(id) === ownerOf(credentials);
  return isOwn
    ? { ...access, permissions: [] }
    : { ...access, bucket: PROXY_BUCKET, stream: keyOf(publicIdOf(id)) };
}

/**
 * Checks a request's access token, which the proxy protocol's official client sends in the URL.
 * Returns an error response if access is denied.
 */
async function checkToken(
  { gate }: ProxyContext,
  exchange: Exchange,
  needOf: (credentials: Credentials) => Need,
): Promise<Reply | undefined> {
  exchange.extraHeaders = forPages();
  if (gate === undefined) return undefined;
  const secret = paramsOf(exchange).get("secret");
  exchange.hasSecretUrl = secret !== null;
  const { headers } = exchange.request;
  const visitor = await gate.identify(secret === null ? headers : withToken(headers, secret));
  if (visitor === "no keys") return respondError("keys_unavailable");
  if (visitor === "no token") return { ...refuse("MISSING_SECRET"), denial: NO_TOKEN };
  if (typeof visitor === "string") return refuse("INVALID_SECRET", visitor);
  exchange.credentials = visitor;
  return refusalOf(visitor, [needOf(visitor)]);
}

function withToken(headers: HttpHeaders, token: string): HttpHeaders {
  return {
    get: (name) => name === "authorization" ? `Bearer ${token}` : headers.get(name),
    has: (name) => name === "authorization" || headers.has(name),
    keys: () => headers.keys(),
  };
}

/**
 * Returns an error response unless the upstream URL is allowed both by the server's settings and by
 * the caller's token, if there is one.
 */
export function refuseUrl(
  allowed: readonly string[],
  credentials: Credentials | undefined,
  url: URL,
): Reply | undefined {
  const why = (message: string) => refuse("UPSTREAM_NOT_ALLOWED", message);
  const shown = shownUrl(url);
  if (url.username + url.password !== "") {
    return why(`the URL for ${shown} must not contain a user name or password`);
  }
  if (!new UrlPatterns(allowed).matches(url)) {
    return why(`the server's --proxy-allow doesn't allow ${shown}`);
  }
  if (credentials === undefined) return undefined;
  const { upstreams = [] } = credentials;
  const at = upstreams.findIndex((patterns) => !patterns.matches(url));
  if (upstreams.length > 0 && at < 0) return undefined;
  const who = at > 0 ? "the token's claim ursula_upstreams doesn't" : IN_AUTH_FILE;
  return { ...why(`${who} allow ${shown}`), denial: `${who} allow the URL` };
}

const IN_AUTH_FILE = "the upstreams of the token or its issuer in the auth file don't";

/** Formats a URL for error messages, without its query, which can contain an API key. */
export function shownUrl({ protocol, host, pathname, search }: URL): string {
  return `${protocol}//${host}${pathname}${search && "?..."}`;
}

/**
 * Returns the signed id and query that let anyone read and stop a stored response. The owner of a
 * short id is part of `signature`, because clients may drop other parameters.
 */
export function signedPath(keys: KeyRing, id: string, wallMs: number): string {
  const expires = String(Math.floor(wallMs / 1000) + RESPONSE_SECONDS);
  const publicId = publicIdOf(id), owner = publicId === id ? "" : `.${ownerIn(id)}`;
  const signature = `${keys.kid}.${keys.sign(signedText(id, expires))}${owner}`;
  return `${publicId}?${new URLSearchParams({ expires, signature })}`;
}

/**
 * Returns the text that a signed URL's signature covers. The same keys also sign other things, so
 * the text has a prefix that keeps those signatures from being valid here.
 */
function signedText(id: string, expires: string): Uint8Array {
  return Buffer.from(`proxy ${id} ${expires}`);
}

/** Verifies the parameters of a signed URL. Returns the rejection if they are invalid. */
export async function checkSignature(
  { keys, clock }: ProxyContext,
  exchange: Exchange,
  id: string,
  params: URLSearchParams = paramsOf(exchange),
): Promise<Reply | undefined> {
  const expires = params.get("expires"), signature = params.get("signature");
  if (expires === null || signature === null) return refuse("MISSING_SIGNATURE");
  exchange.hasSecretUrl = true;
  const nowMs = clock.wallMs();
  if (!(Number(expires) * 1000 > nowMs)) return refuse("SIGNATURE_EXPIRED");
  const [kid = "", signed = ""] = signature.split(".");
  // Try the cached keys first. If that fails, fetch the keys again, because another node may have
  // signed with a new key.
  for (const isWhole of [false, true]) {
    const ring = await keys.get(isWhole);
    if ("unavailable" in ring) return respondFailure(ring);
    if (ring.verify(kid, signedText(id, expires), signed, nowMs)) return undefined;
  }
  return refuse("SIGNATURE_INVALID");
}
