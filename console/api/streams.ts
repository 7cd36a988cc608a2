/**
 * Reads buckets and streams.
 *
 * @module
 */

import type { Limits } from "../text/retention.ts";
import type { Batch, LastOptions, Stream } from "../../client/mod.ts";
import { isJson } from "../../client/encoding/content.ts";
import * as paths from "../../client/encoding/path.ts";
import { readLast } from "../../client/reading/page.ts";
import { createReader, type OpenOptions, type Reader } from "../../client/reading/reader.ts";
import { type StreamRef, streamRef } from "../../client/resources/stream_ref.ts";
import type { Message } from "../messages/message.ts";
import { measureRead, withCause } from "./causes.ts";
import { readBody, send, sendForJson, server } from "./server.ts";

/** A page of a list. */
export interface ListPage<T> {
  readonly items: readonly T[];
  /** Where the next page starts, or null for the last one. */
  readonly next: string | null;
}

/** A stream in a list. */
export interface ListedStream {
  readonly stream_id: string;
  readonly status: "Open" | "Closed";
  readonly content_type: string;
  readonly tail_offset: number;
  /** Size of the messages that it keeps. */
  readonly bytes: number;
  readonly created_at_ms: number;
  readonly last_write_at_ms: number;
  /** If it is a fork: its source, such as `demo/events`, and the offset there. */
  readonly forked_from?: string;
  readonly fork_offset?: number;
}

/** Information about a stream, from a `HEAD` request. */
export interface StreamFacts {
  readonly contentType: string;
  readonly tail: number;
  /** The size of the messages that it still has. */
  readonly bytes: number;
  readonly isClosed: boolean;
  readonly incarnation: string;
  /** In seconds. */
  readonly ttl: string | null;
  readonly expiresAt: string | null;
  /** Its retention limits, including those of its bucket. */
  readonly limits: Limits;
  /** The offset of the first message. A snapshot or retention has removed earlier ones. */
  readonly earliest: number;
  readonly snapshot: string | null;
  /** The offset of a snapshot that waits for subscriptions. */
  readonly pendingSnapshot: string | null;
  readonly seq: string | null;
}

/** A part of a stream. */
export interface StreamPart {
  /** Whether `messages` is complete. Otherwise, call {@linkcode readBetween}. */
  readonly isSplit: boolean;
  readonly messages: readonly Message[];
  /** Where the next part starts. */
  readonly next: number;
}

/** The name of a stream. */
export interface StreamName {
  readonly bucket: string;
  readonly stream: string;
}

/** The stream that the user has seen. A change fails if another one has its name by then. */
export interface ShownStream extends StreamName {
  /** Unknown if the access token may not read the stream. */
  readonly incarnation?: string | undefined;
}

const PAGE_STREAMS = 1000;

const encoder = new TextEncoder();

/** Returns the path of a bucket. */
export function bucketPath(bucket: string): string {
  return forShell(paths.bucketPath(bucket));
}

/** Returns the path of a stream: the short one, unless that belongs to another route. */
export function streamPath(name: StreamName): string {
  return resourcePath(name, "") ?? forShell(pathsOf(name).flat);
}

/** Returns the path of a stream's resource, such as `fold`, or undefined if its name has none. */
export function resourcePath(
  name: StreamName,
  resource: string,
  argument?: string,
): string | undefined {
  const path = paths.findPathBelow(pathsOf(name), resource, argument);
  return path && forShell(path);
}

/** Returns the path for a name that the user is typing, with a placeholder until it is valid. */
export function typedPath(typed: string, pathOf: (name: string) => string): string {
  try {
    return pathOf(typed);
  } catch {
    return pathOf("NAME");
  }
}

/** Returns the path of a page of streams. */
export function streamsPath(bucket: string, after: string, limit?: number): string {
  const query = new URLSearchParams();
  if (after !== "") query.set("after", after);
  if (limit !== undefined) query.set("limit", String(limit));
  const text = query.toString();
  return forShell(paths.bucketPath(bucket, "streams")) + (text === "" ? "" : `?${text}`);
}

/** Returns buckets in alphabetical order. */
export async function listBuckets(after: string, signal: AbortSignal): Promise<ListPage<string>> {
  const { buckets, next_cursor } = await sendForJson<
    { buckets: { bucket_id: string }[]; next_cursor: string | null }
  >(after === "" ? "/" : `/?${new URLSearchParams({ after })}`, {
    signal,
    headers: { accept: "application/json" },
  });
  return { items: buckets.map(({ bucket_id }) => bucket_id), next: next_cursor };
}

/** What is in a bucket. */
export interface BucketFacts {
  readonly streams: number;
  readonly bytes: number;
}

/** Returns how many streams a bucket has, and their size. */
export function readBucket(bucket: string, signal: AbortSignal): Promise<BucketFacts> {
  return sendForJson<BucketFacts>(bucketPath(bucket), { signal });
}

/** Returns streams in alphabetical order, if their names contain a text. */
export async function listStreams(
  bucket: string,
  text: string,
  after: string,
  signal: AbortSignal,
): Promise<ListPage<ListedStream>> {
  const part = text.toLowerCase();
  for (let from = after;;) {
    const path = streamsPath(bucket, from, PAGE_STREAMS);
    const { streams, next_cursor: next } = await sendForJson<
      { streams: ListedStream[]; next_cursor: string | null }
    >(path, { signal });
    const items = streams.filter(({ stream_id }) => stream_id.toLowerCase().includes(part));
    if (items.length > 0 || next === null) return { items, next };
    from = next;
  }
}

/** Returns a stream as its bucket lists it. */
export async function readListed(
  { bucket, stream }: StreamName,
  signal: AbortSignal,
): Promise<ListedStream | undefined> {
  const path = `${streamsPath(bucket, "", 1)}&${new URLSearchParams({ prefix: stream })}`;
  const { streams } = await sendForJson<{ streams: ListedStream[] }>(path, { signal });
  return streams.find(({ stream_id }) => stream_id === stream);
}

/** Returns the settings of a bucket that delete data. Times are in seconds. */
export function readBucketPolicy(
  bucket: string,
  signal: AbortSignal,
): Promise<Limits & { readonly default_ttl?: number }> {
  return sendForJson(`/${encodeURIComponent(bucket)}`, { signal });
}

/** Returns information about a stream without its messages. */
export async function readFacts(name: StreamName, signal: AbortSignal): Promise<StreamFacts> {
  // With this offset, the headers are the same if a cache passes the request on as a GET.
  const { headers } = await send(`${streamPath(name)}?offset=now`, { method: "HEAD", signal });
  return {
    contentType: headers.get("content-type") ?? "application/octet-stream",
    tail: Number(headers.get("stream-next-offset")),
    bytes: Number(headers.get("stream-bytes")),
    isClosed: headers.get("stream-closed") === "true",
    incarnation: headers.get("stream-incarnation") ?? "",
    ttl: headers.get("stream-ttl"),
    expiresAt: headers.get("stream-expires-at"),
    limits: {
      max_age: Number(headers.get("stream-max-age")) || undefined,
      max_bytes: Number(headers.get("stream-max-bytes")) || undefined,
    },
    earliest: Number(headers.get("stream-earliest-offset") ?? 0),
    snapshot: headers.get("stream-snapshot-offset"),
    pendingSnapshot: headers.get("stream-pending-snapshot-offset"),
    seq: headers.get("stream-seq"),
  };
}

/** Reads messages from an offset, at least one if there are any. */
export async function readFrom(
  name: ShownStream,
  { offset, max_bytes }: { readonly offset: number; readonly max_bytes: number },
  signal: AbortSignal,
): Promise<StreamPart> {
  const { incarnation } = name;
  const options = { from: String(offset), incarnation, maxBytes: max_bytes, live: false, signal };
  const { value } = await withCause(exactStream(name).open(options).batches().next(), signal);
  return value ? streamPartOf(value) : { isSplit: true, messages: [], next: offset };
}

/** Returns the offset of the first message since a time, such as `2030-01-31T14:05:00Z` or `10m`. */
export async function readSince(name: StreamName, since: string): Promise<number> {
  const query = new URLSearchParams({ since });
  const headers = await measureRead(`${streamPath(name)}?${query}`);
  return Number(headers.get("stream-first-offset"));
}

/** Returns when messages were appended, by their offsets. Those of earlier releases have no time. */
export async function readTimes(
  name: StreamName,
  { last, until, ...options }: LastOptions & { readonly last: number; readonly until: number },
): Promise<ReadonlyMap<number, number>> {
  const { offsets, times } = await exactStream(name).last(last, {
    ...options,
    before: String(until),
  });
  return new Map(
    offsets.flatMap((offset, at) => times[at] ? [[Number(offset), times[at].getTime()]] : []),
  );
}

/** Converts a batch of the client. Only JSON streams show where each message ends. */
export function streamPartOf(batch: Batch<string | Uint8Array>): StreamPart {
  const isSplit = batch.messages.every((message) => typeof message === "string");
  return { isSplit, messages: isSplit ? messagesOf(batch) : [], next: Number(batch.offset) };
}

/** Reads the messages between two offsets, with their positions. */
export async function readBetween(
  name: StreamName,
  from: number,
  to: number,
  options: LastOptions,
  signal: AbortSignal,
): Promise<readonly Message[]> {
  const range = { before: String(to), maxBytes: to - from };
  const reading = exactStream(name).last(Number.MAX_SAFE_INTEGER, { ...options, ...range, signal });
  return messagesOf(await withCause(reading, signal));
}

/** Converts messages of the client. */
export function messagesOf(
  { messages, offsets = [] }: Pick<Batch<string | Uint8Array>, "messages" | "offsets">,
): Message[] {
  return messages.map((message, at) => ({
    offset: Number(offsets[at]),
    bytes: typeof message === "string" ? encoder.encode(message) : message,
  }));
}

/** The state of a stream's fold. */
export interface FoldedState {
  readonly contentType: string;
  readonly bytes: Uint8Array;
  /** The state includes all messages before this offset. */
  readonly offset: number;
  /** Whether the fold has stopped at `offset`. */
  readonly hasFailed: boolean;
}

/** Reads the state of a stream with a fold, or its last good one. */
export async function readState(name: StreamName, signal: AbortSignal): Promise<FoldedState> {
  const headers = { prefer: "handling=lenient" };
  const response = await send(paths.pathBelow(pathsOf(name), "state"), { headers, signal });
  return {
    contentType: response.headers.get("content-type") ?? "",
    bytes: new Uint8Array(await readBody(response.arrayBuffer(), signal)),
    offset: Number(response.headers.get("stream-next-offset")),
    hasFailed: response.headers.has("stream-fold-error"),
  };
}

/** The ways to read a stream, as in the client's `Stream`. */
export interface ExactStream extends Pick<Stream<string | Uint8Array>, "last"> {
  open(options: OpenOptions<unknown>): Reader<string | Uint8Array, unknown>;
}

/** Returns the readers of a stream. JSON stays text, because `1.0` would become `1`. */
export function exactStream(name: StreamName): ExactStream {
  const stream = refOf(name);
  return {
    open: (options) => createReader(stream, options),
    last: (count, options = {}) => readLast(stream, count, options),
  };
}

/** Names a stream for the functions of the client. */
export function refOf({ bucket, stream }: StreamName): StreamRef {
  return streamRef(server, `${bucket}/${stream}`, "text");
}

/** Returns the headers that keep a request from changing a stream that was created again. */
export function onlyShown({ incarnation }: ShownStream): Record<string, string> {
  return incarnation ? { "Stream-Incarnation": incarnation } : {};
}

/**
 * Appends a text or a file of the user. JSON isn't parsed here, because this would change numbers.
 *
 * @throws {UrsulaError}
 */
export async function appendBody(
  name: ShownStream,
  contentType: string,
  body: string | Blob,
): Promise<void> {
  const headers = { "content-type": contentType, ...onlyShown(name) };
  await send(streamPath(name), { method: "POST", headers, body });
}

/** Appends a copy of a message. */
export async function appendExactly(
  name: ShownStream,
  contentType: string,
  bytes: Uint8Array,
): Promise<void> {
  // The server removes one level of arrays.
  const body = new Blob(
    isJson(contentType) ? ["[", new Uint8Array(bytes), "]"] : [new Uint8Array(bytes)],
  );
  await appendBody(name, contentType, body);
}

function pathsOf({ bucket, stream }: StreamName): paths.StreamPaths {
  return paths.pathsOf(`${bucket}/${stream}`);
}

/** Also encodes the characters of a path that are special in a shell. */
function forShell(path: string): string {
  return path.replace(/[!'()*]/g, (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`);
}
