/**
 * How far the copy of a stream is. The target stores this together with the messages, and only if it
 * still has the progress before. So a copy can be killed, or run twice at once.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { CapturedStream, StreamDescription } from "../../protocol/mod.ts";
import type { SourceDescription } from "./source.ts";

/** See the top of this file. */
export interface Progress {
  /** The cluster and the name in the source, see {@linkcode originOf}. */
  readonly origin: string;
  /** In the source. */
  readonly incarnation: string;
  /** The copy goes on at this offset of the source, after leaving out `skip` bytes. */
  readonly offset: string;
  readonly skip: number;
  /** How the copy has left the target. If that differs now, somebody else has written to it. */
  readonly tail: number;
  readonly closed: boolean;
}

const TEXT = /^([0-9a-f]+) (\S*) (\S+) (\d+) (\d+) (open|closed)$/;

/** A short text for a path in a source, since each copied stream keeps it in memory. */
export function originOf(cluster: string, name: string): string {
  return createHash("sha256").update(`${cluster} ${name}`).digest("hex").slice(0, 16);
}

export function formatProgress(
  { origin, incarnation, offset, skip, tail, closed }: Progress,
): string {
  const opaque = [incarnation, offset].map(encodeURIComponent);
  return [origin, ...opaque, skip, tail, closed ? "closed" : "open"].join(" ");
}

/** Undefined if the stream is no copy. */
export function progressOf(
  { progress = "" }: Pick<StreamDescription, "progress">,
): Progress | undefined {
  const [, origin, incarnation = "", offset = "", skip, tail, end] = TEXT.exec(progress) ?? [];
  if (origin === undefined) return undefined;
  return {
    origin,
    incarnation: decodeURIComponent(incarnation),
    offset: decodeURIComponent(offset),
    skip: Number(skip),
    tail: Number(tail),
    closed: end === "closed",
  };
}

/** Whether nobody else has appended to a copy, or closed it. */
export function isUntouched(stream: StreamDescription, { tail, closed }: Progress): boolean {
  return stream.tail_position === tail && stream.closed === closed;
}

/** What a copy stores besides its progress, which older releases must be able to read. */
export interface Note {
  /** The command that has published it. */
  readonly run?: string | undefined;
  /** Of the source's state, if the copy has all of it. */
  readonly digest?: string | undefined;
  /** The source's `as_of` and {@linkcode acceptedMsOf} when it last had all. */
  readonly asOf?: string | undefined;
  readonly writtenMs?: number | undefined;
  /** The source's `written_ms` at that time, if its last write was a scheduled message. */
  readonly deliveredMs?: number | undefined;
}

export function formatNote({ run, digest, asOf, writtenMs, deliveredMs }: Note): string {
  const times = deliveredMs === undefined ? [writtenMs] : [writtenMs, deliveredMs];
  return [run, digest, asOf, ...times.map((ms) => ms?.toString(36))].join(" ");
}

/** All fields are undefined if the stream has no note. */
export function noteOf({ note = "" }: { readonly note?: string | undefined }): Note {
  const [run, digest, asOf, ...times] = note.split(" ").map((field) => field || undefined);
  const [writtenMs, deliveredMs] = times.map((ms) => ms === undefined ? ms : parseInt(ms, 36));
  return { run, digest, asOf, writtenMs, deliveredMs };
}

/** When a stream has last accepted a write. Deliveries of scheduled messages don't count. */
export function acceptedMsOf(stream: SourceDescription): number | undefined {
  return stream.before_deliveries?.ms ?? stream.written_ms;
}

/** Whether a copy may have scheduled messages that didn't come from its source. */
export function hasOwnSchedule(
  { messages_for_later, written_ms, copied_ms }: CapturedStream,
): boolean {
  return messages_for_later > 0 && written_ms !== copied_ms;
}
