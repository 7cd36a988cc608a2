/**
 * Wire formats for read plans, which let another node read the needed parts of objects itself.
 *
 * @module
 */

import { joinSlices } from "../../group/mod.ts";
import {
  byteString,
  type Field,
  flag,
  list,
  type ObjectOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { type ColdPiece, type ColdRead, sliceOf, type TimeEnds } from "../../stream/mod.ts";
import type { PlannedStretch } from "./stretch_reads.ts";

const NOTHING = new Uint8Array(0);

const coldPiece: Field<ColdPiece> = record({
  number: uint,
  term: uint,
  objectBytes: uint,
  at: uint,
  length: uint,
  rowBytes: uint,
  rangeFrom: uint,
  rangeTo: uint,
  firstMs: uint,
  from: uint,
  to: uint,
});

/**
 * The progress of a read that counts messages backwards from the end; see `Count` in
 * `stream/read/last.ts`.
 */
export const countField = record({ incarnation: text, until: uint, at: uint, left: uint });

/**
 * The progress of a read that searches for the first message at a given time; see
 * `SearchProgress` in `stream/read/times.ts`.
 */
export const soughtField = record({ incarnation: text, at: uint, isFound: flag });

const coldFields = {
  /** Each piece has either `bytes` or `cold`. */
  pieces: list(record({ bytes: optional(byteString), cold: optional(coldPiece) })),
  startsIn: optional(coldPiece),
  endsIn: optional(coldPiece),
  maxBytes: uint,
  end: optional(uint),
  count: optional(record({
    count: countField,
    /** Undefined without a limit. */
    bytesMax: optional(uint),
    json: flag,
    ranges: list(coldPiece),
  })),
  seek: optional(record({ ms: uint, piece: coldPiece })),
};

/** A {@linkcode ColdRead} as nodes send it. */
export type SentColdRead = ObjectOf<typeof coldFields>;
export const coldReadField: Field<SentColdRead> = record(coldFields);

/** Converts a cold read to its wire form. */
export function packColdRead({ pieces, count, ...same }: ColdRead): SentColdRead {
  const bytesMax = count?.bytesMax === Infinity ? undefined : count?.bytesMax;
  return {
    ...same,
    pieces: pieces.map((piece) =>
      "slab" in piece ? { bytes: joinSlices([piece]) } : { cold: piece }
    ),
    count: count && { ...count, bytesMax },
  };
}

/** Reverses {@linkcode packColdRead}. */
export function unpackColdRead(
  { pieces, count, startsIn, endsIn, ...same }: SentColdRead,
): ColdRead {
  return {
    ...same,
    startsIn,
    endsIn,
    pieces: pieces.map(({ bytes = NOTHING, cold }) => cold ?? sliceOf(bytes)),
    ...count && { count: { ...count, bytesMax: count.bytesMax ?? Infinity } },
  };
}

const stretchFields = {
  from: uint,
  to: uint,
  isLast: flag,
  pieces: list(record({
    from: uint,
    to: uint,
    /** `bytes`, `ends` and `times` are only set for hot pieces, which have no `cold`. */
    bytes: optional(byteString),
    ends: optional(byteString),
    times: optional(byteString),
    cold: optional(coldPiece),
    isCut: optional(flag),
  })),
};

/** A {@linkcode PlannedStretch} as nodes send it. */
export type SentStretch = ObjectOf<typeof stretchFields>;
export const stretchField: Field<SentStretch> = record(stretchFields);

/** Converts a planned stretch to its wire form. */
export function packStretch({ plan, isLast }: PlannedStretch): SentStretch {
  const pieces = plan.pieces.map((piece) => {
    if ("cold" in piece) return piece;
    const { from, to, slices, ends, times } = piece;
    return {
      from,
      to,
      bytes: joinSlices(slices),
      ends: bytesOfNumbers(ends),
      times: packTimes(times),
    };
  });
  return { from: plan.from, to: plan.to, isLast, pieces };
}

/** Reverses {@linkcode packStretch}. */
export function unpackStretch({ from, to, isLast, pieces }: SentStretch): PlannedStretch {
  return {
    isLast,
    plan: {
      from,
      to,
      pieces: pieces.map(({ from, to, cold, isCut = false, ...hot }) => {
        if (cold !== undefined) return { from, to, cold, isCut };
        const { bytes = NOTHING, ends = NOTHING, times = NOTHING } = hot;
        const slices = [sliceOf(bytes)];
        return { from, to, slices, ends: numbersIn(ends), times: unpackTimes(times) };
      }),
    },
  };
}

/** Returns a byte view of the array, without copying. */
export function bytesOfNumbers({ buffer, byteOffset, byteLength }: Uint32Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

/** Reverses {@linkcode bytesOfNumbers}. Copies the bytes, as a `Uint32Array` must be aligned. */
export function numbersIn(bytes: Uint8Array): Uint32Array<ArrayBuffer> {
  return new Uint32Array(bytes.slice().buffer);
}

/** Encodes times as 64-bit floats. */
export function packTimes(times: TimeEnds): Uint8Array {
  return new Uint8Array(Float64Array.from(times).buffer);
}

/** Reverses {@linkcode packTimes}. */
export function unpackTimes(bytes: Uint8Array): TimeEnds {
  return [...new Float64Array(bytes.slice().buffer)];
}
