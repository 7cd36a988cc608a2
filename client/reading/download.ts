/**
 * Downloads a snapshot or a checkpoint. After a break, asks only for the bytes that are still missing.
 *
 * @module
 */

import { isJson, joinBytes, toText } from "../encoding/content.ts";
import { alteredResponseError, hasStatus } from "../errors.ts";
import { isCutOff, knownLengthHeaders } from "../runtime.ts";
import { BrokenBody } from "../transport/body.ts";
import { Reply } from "../transport/reply.ts";
import type { StreamCursor } from "./cursor.ts";

/** Returns a response with the whole body, which is all of one version. */
export async function download(cursor: StreamCursor, path: string): Promise<Reply> {
  const progress = new Download();
  const request = { headers: progress.headers, streams: true };
  for (;;) {
    try {
      const reply = await cursor.get(path, request, (reply) => progress.read(reply));
      if (reply) return reply;
    } catch (error) {
      if (!hasStatus(error, 416) || !request.headers["range"]) throw error;
      progress.restart();
    }
  }
}

/** Returns the decoded length of a response's snapshot. A proxy may remove the header. */
export function snapshotLengthOf(reply: Reply): number | undefined {
  const length = parseInt(reply.header("stream-snapshot-length") ?? "");
  return length >= 0 ? length : undefined;
}

/** The decoded bytes that have arrived. */
class Download {
  /** The headers of the next attempt. */
  readonly headers: Record<string, string | undefined> = knownLengthHeaders();
  #pieces: Uint8Array[] = [];
  #length = 0;
  /** The greatest length so far. Only getting past it is progress, so restarts have a backoff. */
  #farthest = 0;

  restart(): void {
    this.#pieces = [];
    this.#length = 0;
    this.headers["range"] = this.headers["if-range"] = undefined;
  }

  /**
   * Returns undefined if the body broke off after some progress, which doesn't count as a failure.
   *
   * @throws {BrokenBody} if it broke off without any
   */
  async read(reply: Reply): Promise<Reply | undefined> {
    const total = this.#begin(reply), from = this.#length;
    let failure: unknown;
    try {
      for (let piece = await reply.chunks.read(); piece; piece = await reply.chunks.read()) {
        this.#pieces.push(piece);
        this.#length += piece.length;
      }
    } catch (error) {
      failure = error;
    }
    const length = this.#length, hasEnded = !failure && !isCutOff(reply, length - from);
    if (hasEnded || length === total) {
      const whole = new Reply(reply, joinBytes(this.#pieces));
      if (length > 0 && !reply.contentType) throw alteredResponseError("Content-Type");
      if (length === (total ?? length) || isRewritten(whole)) return whole;
    }
    const tag = reply.header("etag")?.replace(/^W\//, "");
    if (tag && length > 0 && length < (total ?? Infinity)) {
      Object.assign(this.headers, { range: `bytes=${length}-`, "if-range": tag });
    } else this.restart();
    if (this.#length <= this.#farthest) throw failure ?? new BrokenBody();
    this.#farthest = length;
    return undefined;
  }

  /** Drops the bytes so far, unless the response continues them. Returns the whole length. */
  #begin(reply: Reply): number | undefined {
    if (reply.status !== 206) {
      this.restart();
      return snapshotLengthOf(reply);
    }
    const [, from, total] = /^bytes (\d+)-\d+\/(\d+)$/.exec(reply.header("content-range") ?? "") ??
      [];
    if (Number(from) === this.#length) return Number(total);
    this.restart();
    throw new SyntaxError("it has another range than the request");
  }
}

/** An app's own proxy may change the length of JSON. An array or object shows that it is whole. */
function isRewritten({ status, contentType, body }: Reply): boolean {
  try {
    return status === 200 && isJson(contentType) && JSON.parse(toText(body)) instanceof Object;
  } catch {
    return false;
  }
}
