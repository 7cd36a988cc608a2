/**
 * The requests that read all of something in a stream, for downloads and for commands.
 *
 * @module
 */

import { headersOf } from "./causes.ts";
import type { SavedKind } from "./snapshots.ts";
import { resourcePath, type StreamFacts, type StreamName, streamPath } from "./streams.ts";

/** What can be downloaded: a stream's messages, the state of its fold, or a stored state. */
export type Part = "messages" | "state" | SavedKind;

/** A `GET` request. */
export interface Read {
  /** Undefined if the stream's name has no such route. */
  readonly path: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
  readonly isRedirected?: boolean;
}

/**
 * Returns the query that starts at the oldest message. The server refuses `-1` if there is a
 * snapshot, and the next snapshot would outdate an offset.
 */
export function oldestQuery({ snapshot }: StreamFacts): string {
  return snapshot === null ? "offset=-1" : "since=1970-01-01T00:00:00Z";
}

/**
 * Asks for each page of a stream's messages, because a download that was cut doesn't say why.
 *
 * @throws {UrsulaError} of the first page that can't be read
 */
export async function checkPages(
  name: StreamName,
  facts: StreamFacts,
  signal: AbortSignal,
): Promise<void> {
  for (let query = oldestQuery(facts);;) {
    const headers = await headersOf(`${streamPath(name)}?${query}`, signal);
    const next = Number(headers.get("stream-next-offset"));
    if (next >= facts.tail || headers.has("stream-up-to-date")) return;
    query = `offset=${next}`;
  }
}

/** @param hasFailed whether the fold has failed, so that there is only its last good state */
export function readOf(name: StreamName, part: Part, facts: StreamFacts, hasFailed = false): Read {
  if (part === "messages") {
    return { path: `${streamPath(name)}?${oldestQuery(facts)}&max_bytes=all` };
  }
  const path = resourcePath(name, part);
  if (part === "state" && hasFailed) return { path, headers: { Prefer: "handling=lenient" } };
  return { path, isRedirected: part === "snapshot" };
}
