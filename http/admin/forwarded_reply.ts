/**
 * How the reply to a forwarded admin request travels between nodes.
 *
 * @module
 */

import { type HeaderMap, type Reply, respond } from "../reply.ts";

/** The first line of another node's response, as JSON. The rest is the body. */
interface Head {
  readonly status: number;
  readonly headers: HeaderMap;
}

const LINE_END = 0x0a;

/** Encodes a reply for the node that has forwarded the request. Its body must be text. */
export function encodeReply({ status, headers, body }: Reply): Uint8Array {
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
