/**
 * The progress of a stream's copy. The target stores it atomically with the messages, and only if
 * the previous progress still matches. So a copy can be killed, or run twice concurrently.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { CapturedStream, StreamDescription } from "../../../protocol/mod.ts";
import type { SourceDescription } from "../source/source.ts";

/** Where a copy came from, and where it resumes. */
export interface Progress {
  /** A hash of the source's cluster and the stream's name there, from {@linkcode originOf}. */
  readonly origin: string;
  /** The incarnation of the source stream. */
  readonly incarnation: string;
  /** The copy resumes at this source offset, after skipping `skip` bytes. */
  readonly offset: string;
  readonly skip: number;
  /**
   * The copy's tail position after our last write to it. If the stream has another tail now, or
   * differs from `closed` below, somebody else has written to it.
   */
  readonly tail: number;
  readonly closed: boolean;
}

const TEXT = /^([0-9a-f]+) (\S*) (\S+) (\d+) (\d+) (open|closed)$/;

/**
 * Hashes a source's cluster and stream name. The hash is short, because the target keeps it in
 * memory for every copied stream.
 */
export function originOf(cluster: string, name: string): string {
  return createHash("sha256").update(`${cluster} ${name}`).digest("hex").slice(0, 16);
}

export function formatProgress(
  { origin, incarnation, offset, skip, tail, closed }: Progress,
): string {
  const opaque = [incarnation, offset].map(encodeURIComponent);
  return [origin, ...opaque, skip, tail, closed ? "closed" : "open"].join(" ");
}

/** Parses a stream's progress. Returns undefined if the stream isn't a copy. */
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

/**
 * Whether a copied stream is still as the copy command left it: nobody else has appended to it or
 * closed it.
 */
export function isUntouched(stream: StreamDescription, { tail, closed }: Progress): boolean {
  return stream.tail_position === tail && stream.closed === closed;
}

/**
 * More data that the target stores with a copied stream. It isn't part of {@linkcode Progress},
 * whose stored form is fixed.
 */
export interface Note {
  /** The id of the command that created the copy (`JobOptions.run`). */
  readonly run?: string | undefined;
  /** A digest of the source stream's state. Only set once all of that state has been copied. */
  readonly digest?: string | undefined;
  /**
   * Identifies the source stream's state (its `as_of`) when the copy was last complete. `writtenMs`
   * below is when the source had last accepted a write at that point.
   */
  readonly asOf?: string | undefined;
  readonly writtenMs?: number | undefined;
  /**
   * Set if the last write that was copied was the delivery of a scheduled message: the time of that
   * write in the source.
   */
  readonly deliveredMs?: number | undefined;
  /** Whether the source had open jobs that the copy counts as done. */
  readonly lacksJobs?: boolean | undefined;
  /** Whether it is an output whose inputs a token couldn't access. */
  readonly lacksInputs?: boolean | undefined;
  /** The source's `fold_version`. */
  readonly foldVersion?: number | undefined;
}

export function formatNote(note: Note): string {
  const times = [note.writtenMs, note.deliveredMs].map((ms) => ms?.toString(36));
  const lacks = (note.lacksJobs ? "j" : "") + (note.lacksInputs ? "i" : "");
  const fold = note.foldVersion?.toString(36);
  return [note.run, note.digest, note.asOf, ...times, lacks, fold].join(" ").trimEnd();
}

/**
 * Parses the {@linkcode Note}: extra data that the target stores with a copied stream. No field
 * is set if the stream has no note.
 */
export function noteOf({ note = "" }: { readonly note?: string | undefined }): Note {
  const [run, digest, asOf, written, delivered, lacks = "", fold] = note.split(" ")
    .map((field) => field || undefined);
  const [writtenMs, deliveredMs, foldVersion] = [written, delivered, fold]
    .map((text) => text === undefined ? text : parseInt(text, 36));
  const [lacksJobs, lacksInputs] = [lacks.includes("j"), lacks.includes("i")];
  return { run, digest, asOf, writtenMs, deliveredMs, lacksJobs, lacksInputs, foldVersion };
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
