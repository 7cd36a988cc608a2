/**
 * Reads the response of `Stream.last()`. Programs load this module while they wait for the first one.
 *
 * @module
 */

import { fromBytes, type JsonMode } from "../encoding/content.ts";
import { alteredResponseError } from "../errors.ts";
import { readMultipart } from "../encoding/multipart.ts";
import { offsetOf, typeOf } from "../transport/response.ts";
import type { Page } from "../resources/stream.ts";

/** @param before the offset before which messages were requested, if any */
export async function pageOf<T>(
  response: Response,
  before: string | undefined,
  incarnation: string | undefined,
  mode: JsonMode,
): Promise<Page<T>> {
  const { headers } = response;
  const start = headers.get("stream-first-offset");
  const offset = offsetOf(response);
  if (!start) throw alteredResponseError("Stream-First-Offset");
  if (offset > (before ?? offset) || !/^multipart/.test(typeOf(response))) {
    throw alteredResponseError();
  }
  const messages: unknown[] = [];
  const offsets: string[] = [];
  const times: (Date | undefined)[] = [];
  for await (const part of readMultipart(response)) {
    messages.push(fromBytes(part, mode));
    offsets.push(part.offset ?? "");
    times.push(part.time);
  }
  return {
    messages: messages as T[],
    offsets,
    times,
    start,
    offset,
    hasEarlier: /rel="prev"/.test(headers.get("link") ?? ""),
    incarnation,
  };
}
