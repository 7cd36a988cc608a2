import { headOf, type ReadRequest, type ReadResult } from "../../group/mod.ts";
import { LruCache } from "../../io/mod.ts";
import {
  type ColdPiece,
  type ColdRead,
  copySlices,
  decodeRow,
  RANGE_BYTES_MAX,
  type ReadPlan,
  type Slice,
  sliceOf,
} from "../../stream/mod.ts";

/** A read plan that needs data from objects. */
export type ColdPlan = ReadPlan & { readonly cold: ColdRead };

/** Whether a read's result needs data from objects. */
export function isCold(result: ReadResult): result is { readonly plan: ColdPlan } {
  return "plan" in result && result.plan.cold !== undefined;
}

/**
 * Copies all data in memory that the result needs, so that it stays valid. Call this before any
 * more entries are applied.
 *
 * @param omitBytes whether to keep only what is needed to find the result's bounds
 */
export function owned(result: ReadResult, omitBytes = false): ReadResult {
  if (!("plan" in result)) return result;
  const { plan } = result, same = headOf(plan);
  if (!isCold(result)) return { plan: { ...same, slices: plan.slices } };
  const { cold } = result.plan;
  const pieces = omitBytes ? [] : ownPieces(cold.pieces);
  return { plan: { ...same, slices: [], cold: { ...cold, pieces } } };
}

/**
 * A `Completion` that fetches no cold data. It only copies the result's hot data, with
 * {@linkcode owned}.
 */
export function ownResult(_group: unknown, request: ReadRequest, result: ReadResult): ReadResult {
  return owned(result, request.omitBytes);
}

/**
 * Copies each sequence of adjacent hot slices into a single slice. Otherwise, many small messages
 * could each have their own slice.
 */
function ownPieces(pieces: ColdRead["pieces"]): (Slice | ColdPiece)[] {
  const owned: (Slice | ColdPiece)[] = [];
  let run: Slice[] = [];
  const endRun = () => {
    if (run.length > 0) owned.push(sliceOf(copySlices(run)));
    run = [];
  };
  for (const piece of pieces) {
    if ("slab" in piece) {
      run.push(piece);
      continue;
    }
    endRun();
    owned.push(piece);
  }
  endRun();
  return owned;
}

/** All parts of objects that a plan refers to. */
export function coldPieces({ pieces, startsIn, endsIn, count, seek }: ColdRead): ColdPiece[] {
  const found: ColdPiece[] = [...count?.ranges ?? []];
  for (const piece of [...pieces, startsIn, endsIn, seek?.piece]) {
    if (piece !== undefined && !("slab" in piece)) found.push(piece);
  }
  return found;
}

/**
 * How far to read ahead in the object after the last piece of a result, if the stream continues.
 * This is the end of its range, or the end of the object if the range is large, because then the
 * next range is usually the stream's next data. After a small range, there is data of other
 * streams.
 */
export function aheadOf({ at, length, to, rangeTo, objectBytes }: ColdPiece): number {
  if (to < rangeTo) return at + length;
  return length >= RANGE_BYTES_MAX / 2 ? objectBytes : 0;
}

/** Memory that one cached list of message ends (a "row") takes besides its numbers, in bytes. */
const OVERHEAD_BYTES = 256;

/**
 * Caches decoded rows of message lengths, because each of many small reads of a large range needs
 * its whole row. The data at a place in an object never changes, so rows don't become outdated.
 */
export class RangeRows {
  readonly bytesMax: number;
  /** The cached lists of message ends, one for each range. */
  readonly #kept: LruCache<Uint32Array>;

  /** @param bytesMax size of the cache */
  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    this.#kept = new LruCache(bytesMax);
  }

  /** Bytes in the cache. */
  get bytes(): number {
    return this.#kept.size;
  }

  /** Ends of the range's messages, if they are in the cache. Don't change them. */
  find(group: number, piece: ColdPiece): Uint32Array | undefined {
    return this.#kept.get(nameOf(group, piece));
  }

  /**
   * Decodes a range's row and keeps the result; undefined if the row doesn't belong to the range.
   */
  decode(group: number, piece: ColdPiece, row: Uint8Array): Uint32Array | undefined {
    const ends = decodeRow(row, piece.rangeTo - piece.rangeFrom);
    if (ends === undefined) return undefined;
    const bytes = ends.byteLength + OVERHEAD_BYTES;
    // A row that can't fit would evict all others.
    if (bytes <= this.bytesMax) this.#kept.set(nameOf(group, piece), ends, bytes);
    return ends;
  }
}

function nameOf(group: number, { number, term, at }: ColdPiece): string {
  return `${group}/${number}-${term}/${at}`;
}
