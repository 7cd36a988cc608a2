/**
 * The special routes with which a copy reads from its source. None of them extends a TTL.
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import {
  CACHE_CONTROL,
  CONTENT_SECURITY_POLICY,
  CONTENT_TYPE,
  EMPTY_QUERY,
  LINK,
  parseOffset,
  type PathDescription,
  type Query,
  type Route,
} from "../../protocol/mod.ts";
import type { Exchange } from "../exchange.ts";
import { isBeyondTail } from "../offsets.ts";
import {
  CLIENT_DATA_CSP,
  type Reply,
  respond,
  respondBeyondTail,
  respondError,
  respondFailure,
  respondJson,
} from "../reply.ts";
import { respondParts } from "../streams/bootstrap.ts";
import { planHeaders, replyPlanOf } from "../streams/read_reply.ts";
import { incarnationOf, parseRead } from "../streams/read_request.ts";
import { respondCurrent } from "../streams/snapshot_pieces.ts";
import { snapshotBytes } from "../streams/snapshots.ts";
import { namedByContent, respondHeld } from "../transport/named_replies.ts";
import type { CopiesContext } from "./context.ts";

const BYTES = {
  [CONTENT_TYPE]: "application/octet-stream",
  [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
  [CACHE_CONTROL]: "no-store",
};

/** `GET …/copy`: describes a stream for a client that copies it. */
export async function describe(
  { copies }: CopiesContext,
  _exchange: Exchange,
  { key }: Route,
): Promise<Reply> {
  const found = await copies.describe(key);
  if ("unavailable" in found) return respondFailure(found);
  const { cluster, description: stream = null } = found;
  return respondJson(200, { cluster, stream } satisfies PathDescription);
}

/** `GET …/copy/{offset}`: reads messages as a multipart response, one part per message. */
export async function readParts(
  context: CopiesContext,
  { request }: Exchange,
  { key, offset }: Route,
  { maxBytes: asked, incarnation: named }: Query,
): Promise<Reply> {
  const query = { ...EMPTY_QUERY, offset, maxBytes: asked, incarnation: named };
  const params = parseRead(query, request.headers);
  if (typeof params === "string") return respondError(params);
  const { from, incarnation, maxBytes } = params;
  const options = { isOffset: true, omitBytes: true, touch: false };
  const found = await context.streams.read({ key, from, maxBytes, incarnation, ...options });
  if (!("plan" in found)) return respondFailure(found);
  if (isBeyondTail(found.plan.facts, from)) return respondBeyondTail(found.plan.facts);
  const plan = replyPlanOf(found.plan, {});
  // Drop the `Link` to the next page: it would put the next offset in the query, but this
  // route takes the offset from the path.
  const { [LINK]: _next, ...headers } = planHeaders(plan, params, request);
  return await respondParts(context, key, plan, headers) ?? respondError("offset_trimmed");
}

/**
 * `GET …/copy-base/{offset}`: returns what stands in for the stream's deleted messages
 * (its "base"): a snapshot, or the state of a fold.
 */
export function readBase(
  context: CopiesContext,
  exchange: Exchange,
  route: Route,
  query: Query,
): Promise<Reply> {
  return respondCurrent(context.clock, () => baseReply(context, exchange, route, query));
}

async function baseReply(
  { copies, outgoing }: CopiesContext,
  { request }: Exchange,
  { key, offset }: Route,
  query: Query,
): Promise<Reply | Unavailable> {
  const found = await copies.describe(key);
  if ("unavailable" in found) return respondFailure(found);
  const { description, object, group } = found;
  if (description === undefined) return respondError("stream_not_found");
  const { incarnation, base } = description;
  if ((incarnationOf(query, request.headers) ?? incarnation) !== incarnation) {
    return respondError("incarnation_mismatch");
  }
  if (object === undefined || parseOffset(base?.offset ?? "") !== parseOffset(offset)) {
    return respondError("snapshot_not_found");
  }
  const part = (at: number, length: number) => copies.read(group, object, at, length);
  const body = await snapshotBytes(outgoing, part, 0, object.length);
  if ("unavailable" in body) return body;
  return respond(200, { ...BYTES, "content-length": String(object.length) }, body);
}

/** `GET …/fold` with `Accept: application/wasm`: downloads the fold's WebAssembly module. */
export async function readModule(
  { copies, outgoing }: CopiesContext,
  _exchange: Exchange,
  { key, bucket }: Route,
): Promise<Reply> {
  const found = key === "" ? await copies.bucketModule(bucket) : await copies.describe(key, true);
  if (found !== undefined && "unavailable" in found) return respondFailure(found);
  const module = found instanceof Uint8Array ? found : found?.module;
  if (module !== undefined) {
    const headers = { ...BYTES, [CONTENT_TYPE]: "application/wasm" };
    return respondHeld(outgoing, headers, outgoing.hold(namedByContent(module)));
  }
  return respondError("fold_not_found", {}, { message: "there is no fold with a module" });
}
