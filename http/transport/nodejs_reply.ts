/**
 * Sends replies over connections of Node.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { ServerResponse } from "node:http";
import type { Http2ServerResponse } from "node:http2";
import { setImmediate } from "node:timers";
import { type Backoff, backoffMs } from "../../io/mod.ts";
import type { Reply } from "../reply.ts";
import { abortResponse } from "./cut_bodies.ts";
import { type DirectWrite, directWriters } from "./direct_writes.ts";
import { written } from "./piece_pool.ts";
import { SharedBody } from "./shared_body.ts";
import { DRAIN_MS_MAX, STALL_MS } from "./stalled_clients.ts";

/** How long a client can continue to send a body that was refused. */
const REFUSED_MS = 30_000;
/** How often to check whether the response to an unfinished upload is sent. */
const SENT_BACKOFF: Backoff = { minMs: 1, maxMs: 500 };

const CR = 0x0d, LF = 0x0a;

/** Sends a reply. Never throws. */
export function send({ status, headers, body }: Reply, to: ServerResponse): void {
  if (isGone(to)) {
    if (body instanceof ReadableStream) body.cancel().catch(() => {});
    return;
  }
  // HTTP/2 doesn't have this header.
  if (to.req.httpVersionMajor === 2) delete headers.connection;
  try {
    if (body instanceof ReadableStream) {
      to.writeHead(status, headers);
      return void pump(body, to);
    }
    const bytes = bytesOf(body);
    if (status !== 204 && status !== 304) headers["content-length"] ??= String(bytes?.length ?? 0);
    to.writeHead(status, headers);
    finish(to, bytes);
  } catch {
    // For example, a header contains a character that isn't allowed.
    if (!to.headersSent) to.writeHead(500);
    to.end();
  }
}

/**
 * Drops the text of a finished response's head, which Node keeps as dozens of strings. A response
 * that has waited is in V8's old generation, and would keep them alive until a major collection.
 */
export function forgetHead(to: ServerResponse & { _header?: unknown }): void {
  // Node only asks whether the field is empty. If it is ever renamed, this does nothing.
  if (to.writableEnded && typeof to._header === "string") to._header = "sent";
}

function bytesOf(body: Exclude<Reply["body"], ReadableStream>): Uint8Array | undefined {
  if (body instanceof SharedBody) return body.bytes;
  // Convert a string body to bytes. Otherwise, Node would write the headers together with the
  // string, and encode them as UTF-8 too.
  return typeof body === "string" ? Buffer.from(body) : body ?? undefined;
}

/** Sends a body as fast as the client takes it. */
async function pump(body: ReadableStream<Uint8Array>, to: ServerResponse): Promise<void> {
  const reader = body.getReader();
  let wake: (() => void) | undefined;
  to.on("drain", () => wake?.());
  to.once("close", () => {
    wake?.();
    reader.cancel().catch(() => {});
  });
  // The body can also fail while the loop below is waiting for `drain`.
  reader.closed.catch(() => abortResponse(to));
  // The client needs the headers before the first event.
  const flush = setImmediate(() => to.flushHeaders());
  const producer = directWriters.get(body);
  const write: DirectWrite = (bytes) => writeDirectly(to, bytes);
  try {
    for (;;) {
      const { done, value } = await reader.read();
      clearImmediate(flush);
      if (isGone(to)) return;
      if (done) return finish(to);
      // Node may read `value` until the callback runs, so only then release it for reuse. The
      // callback also runs for an abandoned write; don't release the bytes in that case.
      const hasRoom = to.write(value, (error) => error || isGone(to) || written(value));
      if (!hasRoom) await new Promise<void>((resolve) => wake = resolve);
      // Let the body's producer write directly to the connection from now on. It mustn't do so
      // before the first write here, which also sends the headers.
      producer?.offer(write);
    }
  } catch {
    abortResponse(to);
  }
}

function writeDirectly(to: ServerResponse, bytes: Uint8Array): boolean {
  if (isGone(to)) return false;
  const { writableLength } = to;
  if (writableLength + bytes.length >= to.writableHighWaterMark) return false;
  // If possible, write a cached chunk straight to the socket. `to.write()` would add the chunk
  // framing again for each reader, which is a third of the cost of a short event.
  const isFramed = to.chunkedEncoding && writableLength === 0 && bytes.length > 0;
  if (isFramed && to.socket?.writable) to.socket.write(chunkOf(bytes));
  else to.write(bytes);
  return true;
}

/**
 * The last bytes that were framed for chunked encoding, and the result. They are cached because the
 * same bytes are sent to all live readers of a stream, one after the other.
 */
let latest: { readonly bytes: Uint8Array; readonly chunk: Buffer } | undefined;

/** Frames bytes for the chunked encoding of HTTP/1.1 (RFC 9112, 7.1). */
function chunkOf(bytes: Uint8Array): Buffer {
  if (latest?.bytes !== bytes) {
    // `Buffer.concat()` would need two more buffers and an array.
    const size = bytes.length.toString(16), start = size.length + 2, end = start + bytes.length;
    const chunk = Buffer.allocUnsafe(end + 2);
    for (let at = 0; at < size.length; at++) chunk[at] = size.charCodeAt(at);
    chunk.set(bytes, start);
    chunk[start - 2] = chunk[end] = CR;
    chunk[start - 1] = chunk[end + 1] = LF;
    latest = { bytes, chunk };
  }
  return latest.chunk;
}

function finish(to: ServerResponse, bytes?: Uint8Array): void {
  const { req } = to;
  // An early response is sent before Node marks the request as complete, even if all of the body
  // has arrived with the headers.
  const hasArrived = req.complete || req.readableLength >= Number(req.headers["content-length"]);
  if (hasArrived || req.httpVersionMajor === 2) {
    to.end(bytes);
    // The end of a streamed body may wait behind a full send buffer, whose progress Node can't see.
    const timeoutMs = bytes === undefined ? DRAIN_MS_MAX : STALL_MS;
    if (!isSent(to)) to.setTimeout(timeoutMs, () => abortResponse(to));
    const stream = req.complete ? undefined : streamOf(to);
    if (stream?.endAfterHeaders === false) stopUpload(stream);
    return;
  }
  // Drain the request before closing. Many clients only read the response after they have sent
  // the whole body, and would miss it if the connection closed earlier.
  if (bytes !== undefined) to.write(bytes);
  else to.flushHeaders();
  const timer = setTimeout(() => to.destroy(), REFUSED_MS);
  req.once("close", () => {
    clearTimeout(timer);
    to.end();
  });
  req.resume();
}

/**
 * Resets an HTTP/2 stream, so that the client stops sending its body. A reset drops the frames that
 * are still queued, so it waits until the last one of the response is out. No event tells that.
 */
function stopUpload(stream: Http2ServerResponse["stream"]): void {
  // Node itself resets a stream that is neither read nor paused, and doesn't wait.
  stream.pause();
  const check = (round: number): void => {
    if (stream.closed || stream.state.localClose === 1) stream.destroy();
    else setTimeout(check, backoffMs(SENT_BACKOFF, round), round + 1);
  };
  setImmediate(check, 1);
}

/**
 * Whether the kernel has the whole response. With HTTP/1, `writableFinished` only says so a tick
 * later.
 */
export function isSent(to: ServerResponse): boolean {
  if (to.req.httpVersionMajor === 2) return to.writableFinished;
  return to.writableEnded && to.writableLength === 0;
}

/** Whether the client has left. */
export function isGone(to: ServerResponse): boolean {
  return to.destroyed || streamOf(to)?.destroyed === true;
}

/** Returns the HTTP/2 stream of a response, or undefined for HTTP/1. */
function streamOf(to: ServerResponse): Http2ServerResponse["stream"] | undefined {
  return (to as unknown as Partial<Http2ServerResponse>).stream;
}
