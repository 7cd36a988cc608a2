/**
 * Responses with bytes that can't be read in pieces, such as the state of a fold. All readers of the
 * same bytes share one buffer.
 *
 * @module
 */

import { hash } from "node:crypto";
import { joinBytes } from "../../stream/mod.ts";
import { type HeaderMap, type Reply, respond, respondError } from "../reply.ts";
import { type HeldBytes, type NamedBytes, type Outgoing, REPLY_BYTES_MIN } from "./outgoing.ts";

const UNREAD =
  "too much memory is taken by responses that clients have not read yet; try again after the " +
  "number of seconds in Retry-After";

/** Names bytes that have no identity besides their content. */
export function namedByContent(bytes: Uint8Array): NamedBytes {
  return { name: hash("sha256", bytes), bytes };
}

/** The response if {@linkcode Outgoing.admits} refuses bytes. */
export function respondNotAdmitted(): Reply {
  return respondError("overloaded", {}, { message: UNREAD });
}

/**
 * Responds with named bytes, or with 503 if they aren't admitted.
 *
 * @param prefixOf returns a few bytes to send before them
 */
export function respondNamed(
  outgoing: Outgoing,
  headers: HeaderMap,
  named: NamedBytes,
  prefixOf?: (bytes: Uint8Array) => Uint8Array,
): Reply {
  const { bytes } = named;
  if (bytes.length <= REPLY_BYTES_MIN) {
    return respond(200, headers, prefixOf ? joinBytes([prefixOf(bytes), bytes]) : bytes);
  }
  if (!outgoing.admits(named)) return respondNotAdmitted();
  const held = outgoing.hold(named);
  return respondHeld(outgoing, headers, held, prefixOf?.(held.bytes));
}

/** Responds with held bytes, and releases them when the response ends. */
export function respondHeld(
  outgoing: Outgoing,
  headers: HeaderMap,
  held: HeldBytes,
  prefix?: Uint8Array,
): Reply {
  headers["content-length"] = String((prefix?.length ?? 0) + held.bytes.length);
  return respond(200, headers, outgoing.heldBody(held, prefix));
}
