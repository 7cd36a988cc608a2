/**
 * Operators can ask any node about the others. The console needs this, because it can only reach
 * the node that it comes from. The nodes forward such requests over their own connections.
 *
 * ```text
 * GET /__ursula/nodes/3/metrics ─► node 1 ── "GET /metrics" ──► node 3: GET /__ursula/metrics
 * ```
 *
 * @module
 */

import { type HeaderMap, type Reply, respond, respondError } from "../reply.ts";
import { type AdminRequest, type AdminTarget, handleRoute } from "./handlers.ts";
import { type AdminRoute, routeOnNode } from "./routes.ts";

/** The first line of another node's response, as JSON. The rest is the body. */
interface Head {
  readonly status: number;
  readonly headers: HeaderMap;
}

const LINE_END = 0x0a;
const OUTDATED = "the node runs an older release, which can't be asked through this one";
const UNKNOWN = "the node did not respond, so it is unknown whether it has done this; " +
  "repeating it is safe";

/** Handles a request for any node of the cluster. */
export async function askNode(
  on: AdminTarget,
  { node, path, asked: route }: Extract<AdminRoute, { kind: "other_node" }>,
  asked: AdminRequest,
): Promise<Reply> {
  if (node === on.nodeId) return await handleRoute(on, route, asked);
  const request = new TextEncoder().encode(`${asked.method} ${path}`);
  const result = await on.node.operate(node, request);
  if (typeof result !== "string") return decodeReply(result);
  if (result === "node_outdated") return respondError(result, {}, { message: OUTDATED });
  if (result !== "outcome_unknown") return respondError(result);
  const changesNothing = asked.method === "GET" || asked.method === "HEAD";
  return changesNothing
    ? respondError("node_unreachable")
    : respondError(result, {}, { message: UNKNOWN });
}

/** Handles a request that another node has forwarded. Never rejects. */
export async function handleForwarded(
  on: AdminTarget,
  request: Uint8Array,
  onError: (reason: unknown) => void,
): Promise<Uint8Array> {
  try {
    const [method = "", path = ""] = new TextDecoder().decode(request).split(" ");
    const route = routeOnNode(path, on.node.access.groupCount);
    if (typeof route === "string") return encodeReply(respondError(route));
    return encodeReply(await handleRoute(on, route, { method, search: "" }));
  } catch (reason) {
    onError(reason);
    return encodeReply(respondError("internal"));
  }
}

/** Only works for text bodies. */
function encodeReply({ status, headers, body }: Reply): Uint8Array {
  const head = JSON.stringify({ status, headers } satisfies Head);
  return new TextEncoder().encode(`${head}\n${body}`);
}

/** Parses the response of another node. */
export function decodeReply(bytes: Uint8Array): Reply {
  const end = bytes.indexOf(LINE_END);
  const { status, headers }: Head = JSON.parse(new TextDecoder().decode(bytes.subarray(0, end)));
  // A copy: the bytes may be a part of a much larger message.
  return respond(status, headers, bytes.slice(end + 1));
}
