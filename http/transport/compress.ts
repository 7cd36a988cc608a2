import { ETAG, IF_NONE_MATCH } from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { sliceOf } from "../../stream/mod.ts";
import { weightOf } from "../accept.ts";
import { matchesEtag } from "../etag.ts";
import { type HeaderMap, type Reply, respond, varyBy } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { encode, type Encoding } from "./encoders.ts";
import { SharedBody } from "./shared_body.ts";

/** Shorter responses are sent uncompressed. */
export const COMPRESSED_BYTES_MIN = 1024;
/** Content types that compress well. */
const COMPRESSIBLE =
  /^\s*(text\/|application\/([a-z0-9.+-]+\+)?(json|xml|x-ndjson|ndjson|javascript))/i;

/** Compresses a body if the client supports that, and adds the necessary headers. */
export function compressed(
  request: HttpRequest,
  contentType: string,
  headers: HeaderMap,
  body: Uint8Array | SharedBody,
): MaybePromise<Uint8Array | SharedBody> {
  const encoding = negotiate(request, contentType, headers, body.length);
  if (encoding === undefined) return body;
  headers["content-encoding"] = encoding;
  return encodeBody(encoding, body);
}

/**
 * Chooses how to compress a body of this length; undefined if it is sent as it is. Sets `Vary`, and
 * makes the entity tag a weak one if the bytes will be different.
 */
export function negotiate(
  request: HttpRequest,
  contentType: string,
  headers: HeaderMap,
  length: number,
): Encoding | undefined {
  if (!mayCompress(contentType, length)) return undefined;
  varyBy(headers, "accept-encoding");
  const encoding = preferredIn(request.headers.get("accept-encoding"));
  if (encoding !== undefined) weaken(headers);
  return encoding;
}

/** Whether the client accepts gzip, the only encoding that can be made of segments. */
export function acceptsGzip(request: HttpRequest): boolean {
  const header = request.headers.get("accept-encoding"), weight = gzipWeight(header);
  return weight > 0 && weight >= weightOf(header, "identity");
}

/** Marks a response as compressed with gzip. */
export function markGzip(headers: HeaderMap): void {
  headers["content-encoding"] = "gzip";
  weaken(headers);
}

/**
 * Returns 304 if the client has the response with these headers. Its content decides whether that is
 * compressed, so the tag is repeated in the client's form, by which a cache finds what it has stored.
 */
export function respondIfUnchanged(request: HttpRequest, headers: HeaderMap): Reply | undefined {
  const known = request.headers.get(IF_NONE_MATCH), etag = headers[ETAG] ?? "";
  if (!matchesEtag(known, etag)) return undefined;
  const mayBeWeak = headers["vary"]?.includes("accept-encoding");
  if (mayBeWeak && known?.includes(`W/${etag}`)) weaken(headers);
  return respond(304, headers);
}

function weaken(headers: HeaderMap): void {
  const etag = headers[ETAG];
  if (etag !== undefined) headers[ETAG] = `W/${etag}`;
}

function gzipWeight(header: string | null): number {
  return Math.max(weightOf(header, "gzip"), weightOf(header, "x-gzip"));
}

/** Whether the client accepts compressed responses. */
export function acceptsEncoding(request: HttpRequest): boolean {
  return preferredIn(request.headers.get("accept-encoding")) !== undefined;
}

/** Compresses a body. A shared one is only compressed once for each encoding. */
export function encodeBody(
  encoding: Encoding,
  body: Uint8Array | SharedBody,
): Promise<Uint8Array | SharedBody> {
  const pack = (bytes: Uint8Array) => encode(encoding, [sliceOf(bytes)]);
  return body instanceof SharedBody ? body.packed(encoding, pack) : pack(body);
}

/** Whether a response can be compressed, so that it depends on `Accept-Encoding`. */
export function mayCompress(contentType: string, bytes: number): boolean {
  return bytes >= COMPRESSED_BYTES_MIN && COMPRESSIBLE.test(contentType);
}

/** Returns the encoding with the highest weight (RFC 9110 section 12.5.3); zstd wins a tie. */
function preferredIn(header: string | null): Encoding | undefined {
  const zstd = weightOf(header, "zstd");
  const gzip = gzipWeight(header);
  const most = Math.max(zstd, gzip);
  if (most === 0 || most < weightOf(header, "identity")) return undefined;
  return zstd === most ? "zstd" : "gzip";
}
