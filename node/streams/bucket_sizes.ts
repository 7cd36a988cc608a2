import { isUnavailable } from "../../group/mod.ts";
import { type Clock, LruCache } from "../../io/mod.ts";
import { FREE_OVERHEAD_BYTES } from "../../stream/mod.ts";
import { withDeadline } from "../routing/retry.ts";
import type { Listings } from "./listing.ts";
import { type MaybePromise, TimeSlices } from "../../shard/mod.ts";

const KNOWN_MAX = 16_384;
/**
 * The fraction of a quota's remaining space that a shard may fill before it measures the size
 * again. It is small because other shards and nodes write, too.
 */
const ROOM_PART = 1 / 64;
/** A measured size is cached for one second per MiB of remaining quota, within the limits below. */
const MS_PER_BYTE = 1_000 / 2 ** 20;
const KNOWN_MS_MIN = 1_000;
const KNOWN_MS_MAX = 60_000;
/** How long to wait for the groups' sizes. After that, writes go on with the last known size. */
const ASK_MS_MAX = 250;
/**
 * How long to wait for the groups' sizes before rejecting a write. A rejection is final, so
 * this is long enough for an election.
 */
const CONFIRM_MS_MAX = 5_000;

interface CachedSize {
  bytes: number;
  /** The quota of this bucket or folder, if it has one. It overrides the caller's limit. */
  quota?: number | undefined;
  askedMs: number;
  /** Whether the last measurement succeeded. If not, `bytes` may include deleted streams. */
  isConfirmed: boolean;
  /** Bytes that this shard has accepted since the last measurement. */
  written: number;
  /** Bytes accepted for requests that are still in flight. */
  open: number;
  /** Bytes that were in flight during the last measurement, so `bytes` may not include them. */
  openBefore: number;
  /**
   * Bytes stored besides the data, such as names and headers. `measured` is from the last
   * measurement, `added` was accepted but may not be measured yet, and `open` is the part of
   * `added` whose requests are still in flight.
   */
  readonly overhead: { measured: number; added: number; open: number };
  asking: Promise<void> | undefined;
}

/** A key prefix whose streams share a size limit, such as `acme/` or `users/17/`. */
export type Area = string;

/** Call this when the request that reserved the bytes has finished. */
export type Release = () => void;

/**
 * Caches the sizes of buckets and folders ("areas") that have a size limit. The fuller an area
 * is, the more often it is measured.
 */
export class BucketSizes {
  readonly #clock: Clock;
  readonly #listings: Pick<Listings, "sizeOf">;
  readonly #known = new LruCache<CachedSize>(KNOWN_MAX);

  constructor(clock: Clock, listings: Pick<Listings, "sizeOf">) {
    this.#clock = clock;
    this.#listings = listings;
  }

  /**
   * Reserves space in an area. Returns undefined if the area would exceed `most` bytes.
   *
   * @param overhead estimated bytes that are stored besides `bytes`
   */
  reserve(
    area: Area,
    bytes: number,
    most: number,
    nowMs: number,
    overhead: number = 0,
  ): MaybePromise<Release | undefined> {
    const known = this.#known.get(area) ?? this.#begin(area);
    const room = Math.max(0, (known.quota ?? most) - known.bytes);
    const knownMs = Math.min(KNOWN_MS_MAX, Math.max(KNOWN_MS_MIN, room * MS_PER_BYTE));
    const { measured, added } = known.overhead;
    const isLittle = added + overhead <= ((known.quota ?? most) - measured) * ROOM_PART;
    const isSure = isLittle && known.written + bytes <= (room - known.openBefore) * ROOM_PART ||
      (bytes > room && !known.written && known.isConfirmed);
    // During a measurement, every write waits, so that none overtakes an earlier one.
    const isCurrent = known.asking === undefined && nowMs - known.askedMs < knownMs;
    if (isSure && isCurrent) return reserve(known, bytes, overhead, most);
    known.asking ??= this.#ask(area, known, ASK_MS_MAX);
    return known.asking.then(() => {
      const release = reserve(known, bytes, overhead, most);
      if (release !== undefined || known.isConfirmed) return release;
      known.asking ??= this.#ask(area, known, CONFIRM_MS_MAX);
      return known.asking.then(() => reserve(known, bytes, overhead, most));
    });
  }

  /** Invalidates an area's cached size, so that the next write measures it. */
  forget(area: Area): void {
    const known = this.#known.get(area);
    if (known !== undefined) known.askedMs = -Infinity;
  }

  #begin(area: Area): CachedSize {
    const known = {
      bytes: 0,
      askedMs: -Infinity,
      isConfirmed: false,
      written: 0,
      open: 0,
      openBefore: 0,
      overhead: { measured: -FREE_OVERHEAD_BYTES, added: 0, open: 0 },
      asking: undefined,
    };
    this.#known.set(area, known);
    return known;
  }

  #ask(area: Area, known: CachedSize, msMax: number): Promise<void> {
    return this.#measure(area, known, msMax).finally(() => known.asking = undefined);
  }

  async #measure(area: Area, known: CachedSize, msMax: number): Promise<void> {
    const { written, open, overhead } = known, settled = overhead.added - overhead.open;
    const deadlineMs = this.#clock.monotonicMs() + msMax;
    const found = await withDeadline(
      this.#clock,
      deadlineMs,
      this.#listings.sizeOf(area, new TimeSlices(this.#clock)),
    );
    const isKnown = found !== undefined && !isUnavailable(found);
    known.bytes = isKnown ? found.bytes : known.bytes + written;
    known.isConfirmed = isKnown;
    if (isKnown) Object.assign(known, { openBefore: open, quota: found.quota });
    known.written -= written;
    overhead.measured = isKnown ? found.overhead ?? 0 : overhead.measured + settled;
    overhead.added -= settled;
    known.askedMs = this.#clock.monotonicMs();
  }
}

function reserve(
  known: CachedSize,
  bytes: number,
  overhead: number,
  most: number,
): Release | undefined {
  // Count at least one byte, so that a full bucket also rejects empty streams.
  const size = known.bytes + known.openBefore + known.written + Math.max(1, bytes);
  const { measured, added } = known.overhead;
  if (Math.max(size, measured + added + overhead) > (known.quota ?? most)) return undefined;
  known.written += bytes;
  known.open += bytes;
  known.overhead.added += overhead;
  known.overhead.open += overhead;
  return () => {
    known.open -= bytes;
    known.overhead.open -= overhead;
  };
}
