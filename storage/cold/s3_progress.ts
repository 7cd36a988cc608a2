/**
 * Reports the progress of the bodies that the SDK sends and receives, which the SDK doesn't.
 *
 * @module
 */

import type { S3Client } from "@aws-sdk/client-s3";
import { pipeline, Readable, Transform } from "node:stream";
import type { AttemptTimeout } from "./s3_timeouts.ts";

/** Less than this isn't progress, so that a trickle can't keep a request open for days. */
const STEP_BYTES = 16 << 10;
/** The size of the pieces of an upload. */
const PIECE_BYTES = 4 * STEP_BYTES;

/** The parts of the SDK's HTTP handler that are used here. */
interface Handler {
  handle(
    request: { readonly body?: unknown },
    options?: { readonly abortSignal?: AbortSignal; readonly requestTimeout?: number },
  ): Promise<{ readonly response: { body?: unknown } }>;
}

/**
 * Has a client report each request's progress to its timeout, which replaces that of the SDK.
 *
 * @param timeoutOf finds it by the request's signal; undefined for the SDK's own requests
 */
export function reportProgress(
  client: S3Client,
  timeoutOf: (signal: AbortSignal) => AttemptTimeout | undefined,
): void {
  const handler = client.config.requestHandler as Handler, handle = handler.handle.bind(handler);
  handler.handle = async (request, options) => {
    const timeout = options?.abortSignal && timeoutOf(options.abortSignal);
    if (timeout === undefined) return await handle(request, options);
    const { body } = request, isLarge = body instanceof Uint8Array && body.length > STEP_BYTES;
    const sent = isLarge
      ? { ...request, body: Readable.from(piecesOf(body, timeout), { objectMode: false }) }
      : request;
    const result = await handle(sent, { ...options, requestTimeout: 0 }), { response } = result;
    if (response.body instanceof Readable) response.body = counted(response.body, timeout);
    return result;
  };
}

/** The next piece is only taken when the socket has room for it. */
function* piecesOf(body: Uint8Array, timeout: AttemptTimeout): Generator<Uint8Array> {
  for (let at = 0; at < body.length; at += PIECE_BYTES) {
    timeout.noteUpload();
    yield body.subarray(at, at + PIECE_BYTES);
  }
}

function counted(body: Readable, timeout: AttemptTimeout): Readable {
  let bytes = 0;
  const counter = new Transform({
    transform(piece: Uint8Array, _encoding, done): void {
      bytes += piece.length;
      if (bytes >= STEP_BYTES) {
        bytes = 0;
        timeout.noteDownload();
      }
      done(null, piece);
    },
  });
  // The reader of `counter` gets the errors.
  return pipeline(body, counter, () => {});
}
