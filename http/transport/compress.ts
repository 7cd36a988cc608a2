import { promisify } from "node:util";
import { constants, gzip } from "node:zlib";
import { ETAG } from "../../protocol/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import { accepts } from "../accept.ts";
import { type HeaderMap, varyBy } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { SharedBody } from "./shared_body.ts";

/** Shorter responses are sent uncompressed. */
const COMPRESSED_BYTES_MIN = 1024;
/** Content types that get much shorter. */
const COMPRESSIBLE =
  /^\s*(text\/|application\/([a-z0-9.+-]+\+)?(json|xml|x-ndjson|ndjson|javascript))/i;

const gzipped = promisify<Uint8Array, { level: number }, Uint8Array>(gzip);

/**
 * Compresses a body if the client supports gzip, and adds the necessary headers. This doesn't block
 * the event loop. The entity tag becomes a weak one, because the bytes are different.
 */
export function compressed(
  request: HttpRequest,
  contentType: string,
  headers: HeaderMap,
  body: Uint8Array | SharedBody,
): MaybePromise<Uint8Array | SharedBody> {
  if (!mayCompress(contentType, body.length)) return body;
  varyBy(headers, "accept-encoding");
  if (!acceptsGzip(request.headers.get("accept-encoding"))) return body;
  headers["content-encoding"] = "gzip";
  const etag = headers[ETAG];
  if (etag !== undefined) headers[ETAG] = `W/${etag}`;
  return body instanceof SharedBody ? body.packed(pack) : pack(body);
}

function pack(bytes: Uint8Array): Promise<Uint8Array> {
  return gzipped(bytes, { level: constants.Z_BEST_SPEED });
}

/** Whether a response can be compressed, so that it depends on `Accept-Encoding`. */
export function mayCompress(contentType: string, bytes: number): boolean {
  return bytes >= COMPRESSED_BYTES_MIN && COMPRESSIBLE.test(contentType);
}

/** Whether the client accepts gzip (RFC 9110 section 12.5.3). */
function acceptsGzip(acceptEncoding: string | null): boolean {
  return accepts(acceptEncoding, "gzip") || accepts(acceptEncoding, "x-gzip");
}
