/**
 * Responses with bytes that can't be read in pieces, such as the state of a fold. All readers of the
 * same bytes share one buffer.
 *
 * @module
 */

import { hash } from "node:crypto";
import type { MaybePromise } from "../../shard/mod.ts";
import { joinBytes } from "../../stream/mod.ts";
import type { SharedContext } from "../context.ts";
import { type HeaderMap, type Reply, respond, respondError } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { acceptsGzip, COMPRESSED_BYTES_MIN, markGzip } from "./compress.ts";
import { compresses, gzipOf, saves, segmentOf } from "./gzip_segments.ts";
import { type HeldBytes, type NamedBytes, type Outgoing, REPLY_BYTES_MIN } from "./outgoing.ts";

type Context = Pick<SharedContext, "outgoing" | "replyCache">;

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
 * Responds with named bytes, or with 503 if they aren't admitted. They are compressed once for all
 * readers who accept that, so `headers` must have `Vary: accept-encoding`.
 *
 * @param prefix a few bytes to send before them, which are the same for all who want a prefix
 */
export function respondNamed(
  context: Context,
  request: HttpRequest,
  headers: HeaderMap,
  named: NamedBytes,
  prefix?: Uint8Array,
): MaybePromise<Reply> {
  const { outgoing, replyCache } = context;
  if (!outgoing.admits(named)) return respondNotAdmitted();
  const held = outgoing.hold(named), name = `${named.name} ${prefix?.length ?? 0} gzip`;
  // The compressed bytes are a further buffer.
  const hasRoom = !outgoing.isFullOfUnread || outgoing.isHeld(name) || replyCache.has(name);
  return hasRoom && held.bytes.length >= COMPRESSED_BYTES_MIN && acceptsGzip(request)
    ? respondCompressed(context, headers, held, name, prefix)
    : respondWhole(outgoing, headers, held, prefix);
}

/** Responds with the held bytes in gzip, unless that saves too little. */
async function respondCompressed(
  { outgoing, replyCache }: Context,
  headers: HeaderMap,
  held: HeldBytes,
  name: string,
  prefix: Uint8Array | undefined,
): Promise<Reply> {
  const compress = async (): Promise<Uint8Array | undefined> => {
    if (!compresses(held.bytes)) return undefined;
    const segment = await segmentOf(outgoing, held.bytes);
    if (!saves(segment.deflated.length, segment.length)) return undefined;
    return gzipOf(prefix ? [await segmentOf(outgoing, prefix), segment] : [segment]);
  };
  const bytes = await whileHeld(held, replyCache.get(name, compress, (made) => made?.length ?? 0));
  if (bytes === undefined) return respondWhole(outgoing, headers, held, prefix);
  markGzip(headers);
  return respondWhole(outgoing, headers, holdEncoded(outgoing, held, { name, bytes }));
}

/** Waits for work on held bytes, and releases them if it fails. */
export async function whileHeld<T>(held: HeldBytes, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (reason) {
    held.release();
    throw reason;
  }
}

/**
 * Holds the compressed form of held bytes. These stay held as long, so that readers who need them
 * in another form aren't refused.
 */
export function holdEncoded(outgoing: Outgoing, plain: HeldBytes, encoded: NamedBytes): HeldBytes {
  const { bytes, release } = outgoing.hold(encoded);
  return {
    bytes,
    release() {
      release();
      plain.release();
    },
  };
}

/** Like {@linkcode respondHeld}, but a short body goes out in one piece. */
function respondWhole(
  outgoing: Outgoing,
  headers: HeaderMap,
  held: HeldBytes,
  prefix?: Uint8Array,
): Reply {
  const { bytes } = held;
  if (bytes.length > REPLY_BYTES_MIN) return respondHeld(outgoing, headers, held, prefix);
  held.release();
  return respond(200, headers, prefix ? joinBytes([prefix, bytes]) : bytes);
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
