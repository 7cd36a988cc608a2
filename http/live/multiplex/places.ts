/**
 * The `id` of events with several streams. It contains the reader's place in each stream. Each
 * event has one, and browsers send the last one back, so it is short: 13 characters for a stream
 * with 1 MB.
 *
 * The places have the order of the request, with `_` between them. Each place is an offset in base
 * 36 and a mark of the incarnation. Between them is `-`, or `.` if the stream is closed and was
 * read completely.
 *
 * With patterns, the streams that they match follow as pairs of a hash of the key and a place, each
 * after `~`. If there are none, a single `~` says that all streams that exist later are new.
 *
 * @module
 */

import { markOf } from "../cursor.ts";

/** A place in a stream. */
export interface Place {
  readonly offset: number;
  /** A short form of the incarnation; undefined without a stream. A new one is read from the start. */
  readonly mark: string | undefined;
  /** Whether the stream is closed and was read completely. */
  readonly isOver: boolean;
}

const MARK_DIGITS = 4;
const PLACE = /^([0-9a-z]{1,11})(?:([-.])([0-9a-z]{4}))?$/;

/** Returns four digits that distinguish the incarnations at a path. */
export function shortMark(incarnation: string): string {
  const mark = markOf(incarnation) % 36 ** MARK_DIGITS;
  return mark.toString(36).padStart(MARK_DIGITS, "0");
}

/** Returns the text of a place. */
export function formatPlace({ offset, mark, isOver }: Place): string {
  const digits = offset.toString(36);
  return mark === undefined ? digits : `${digits}${isOver ? "." : "-"}${mark}`;
}

/** Where a client is in all of its streams. */
export interface Places {
  /** In the order of the request; undefined for a stream whose place isn't known. */
  readonly named: readonly (Place | undefined)[];
  /** By {@linkcode hashOf} or {@linkcode longHashOf} their keys. Undefined without patterns. */
  readonly matched: ReadonlyMap<string, Place> | undefined;
  /** Whether patterns match more streams than these. */
  readonly hasMore: boolean;
}

/** Stands for the key of a stream that a pattern matches. */
export function hashOf(key: string): string {
  return markOf(key).toString(36);
}

const LONG_DIGITS = 10;

/**
 * Stands for a key among thousands, of which two could have the same {@linkcode hashOf}: FNV-1a with
 * 32 bits, and 16 bits of another hash.
 */
export function longHashOf(key: string): string {
  let one = 0x811c9dc5, other = 0;
  for (let at = 0; at < key.length; at++) {
    const code = key.charCodeAt(at);
    one = Math.imul(one ^ code, 0x01000193);
    other = Math.imul(other + code, 0x85ebca6b);
  }
  const hash = (other >>> 16) * 2 ** 32 + (one >>> 0);
  return hash.toString(36).padStart(LONG_DIGITS, "0");
}

/** Returns the hash with which a client knows a key, if it does. */
export function knownHashOf(matched: ReadonlyMap<string, Place>, key: string): string | undefined {
  if (matched.size === 0) return undefined;
  return [longHashOf(key), hashOf(key)].find((hash) => matched.has(hash));
}

/** Part of an `id` if patterns match more streams: a place without a stream. */
const MORE = "~~0";

/** Returns the part of an `id` for the streams that patterns match. */
export function formatMatched(matched: Iterable<readonly [string, string]>, hasMore: boolean) {
  let text = hasMore ? MORE : "";
  for (const [hash, place] of matched) text += `~${hash}~${place}`;
  return text || "~";
}

/** Reads an `id`. */
export function parsePlaces(id: string): Places {
  // After an error, browsers get an `!` at the end.
  const [named = "", ...pairs] = id.replace(/!$/, "").split("~");
  const matched = new Map<string, Place>();
  for (let at = 0; at < pairs.length; at += 2) {
    const place = parsePlace(pairs[at + 1] ?? "");
    if (place !== undefined) matched.set(pairs[at] ?? "", place);
  }
  const hasMore = matched.delete("");
  return {
    named: named.split("_").map(parsePlace),
    matched: pairs.length > 0 ? matched : undefined,
    hasMore,
  };
}

function parsePlace(text: string): Place | undefined {
  const [, offset, end, mark] = PLACE.exec(text) ?? [];
  return offset === undefined
    ? undefined
    : { offset: parseInt(offset, 36), mark, isOver: end === "." };
}
