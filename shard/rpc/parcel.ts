/**
 * A _parcel_ is a batch of calls, replies and events for another shard. They are sent together,
 * because waking the other thread costs more than handling a typical item.
 *
 * An item is its kind, an id, a group, the length of its head and the length of its body, in 4 bytes
 * each, followed by the head and the body.
 *
 * @module
 */

import type { LiveEvent } from "../../group/mod.ts";
import { bytesOfSlices, type Slice, sliceOf } from "../../stream/mod.ts";

const HEADER_BYTES = 20;
/** The body length of an item that has no body. */
const NO_BODY = 0xffffffff;
const BYTES_MIN = 16 * 1024;
/** The largest buffer that is reused. Larger ones are released after use. */
const BYTES_KEPT = 1024 * 1024;

/** The head of an event is its two positions, in 8 bytes each, and a byte with these flags. */
const CLOSED = 1, ENDED = 2, LOST = 4;
const eventHead = new Uint8Array(17), eventView = new DataView(eventHead.buffer);

/** An item of a received parcel. Its bytes are views of the parcel. */
export interface Item {
  readonly kind: number;
  readonly id: number;
  readonly group: number;
  readonly parcel: Uint8Array;
  readonly view: DataView;
  readonly headAt: number;
  readonly bodyAt: number;
  readonly end: number;
  readonly hasBody: boolean;
}

/** Passes each item of a received parcel to `receive`. */
export function openParcel(parcel: Uint8Array, receive: (item: Item) => void): void {
  const view = new DataView(parcel.buffer);
  for (let at = 0; at < parcel.length;) {
    const kind = view.getUint32(at, true), id = view.getUint32(at + 4, true);
    const group = view.getUint32(at + 8, true), bodyBytes = view.getUint32(at + 16, true);
    const headAt = at + HEADER_BYTES, bodyAt = headAt + view.getUint32(at + 12, true);
    const hasBody = bodyBytes !== NO_BODY;
    at = bodyAt + (hasBody ? bodyBytes : 0);
    receive({ kind, id, group, parcel, view, headAt, bodyAt, end: at, hasBody });
  }
}

/** Returns an item's body, for use after the call that has received it. */
export function slicesOf({ parcel, bodyAt, end, hasBody }: Item): Slice[] | undefined {
  if (bodyAt === end) return hasBody ? [] : undefined;
  // A view would keep the whole parcel in memory. So copy the body, unless it is most of that.
  const isMost = 2 * (end - bodyAt) > parcel.length;
  return [sliceOf(isMost ? parcel.subarray(bodyAt, end) : parcel.slice(bodyAt, end))];
}

/** Returns the head of an event's item. It is valid until the next call. */
export function headOfEvent({ from, to, closed, ended, lost }: LiveEvent): Uint8Array {
  eventView.setFloat64(0, from, true);
  eventView.setFloat64(8, to, true);
  eventHead[16] = (closed ? CLOSED : 0) | (ended ? ENDED : 0) | (lost ? LOST : 0);
  return eventHead;
}

/** Returns the event in an item. */
export function eventOf(item: Item): LiveEvent {
  const { view, headAt } = item, flags = view.getUint8(headAt + 16);
  return {
    from: view.getFloat64(headAt, true),
    to: view.getFloat64(headAt + 8, true),
    slices: slicesOf(item),
    closed: (flags & CLOSED) !== 0,
    ended: (flags & ENDED) !== 0,
    lost: (flags & LOST) !== 0,
  };
}

/** Returns the parts of a parcel with a single item. Only `head` is copied. */
export function parcelOf(
  kind: number,
  id: number,
  head: Uint8Array,
  body?: readonly Slice[],
): Uint8Array[] {
  const header = new Uint8Array(HEADER_BYTES);
  writeHeader(
    new DataView(header.buffer),
    0,
    kind,
    id,
    0,
    head.length,
    body && bytesOfSlices(body),
  );
  const parts = body?.map(({ slab, start, end }) => slab.bytes.subarray(start, end)) ?? [];
  return [header, new Uint8Array(head), ...parts];
}

/** A parcel that is being filled. */
export class Parcel {
  #bytes = new Uint8Array(BYTES_MIN);
  #view = new DataView(this.#bytes.buffer);
  length = 0;

  /** Copies an item into the parcel. */
  add(kind: number, id: number, group: number, head: Uint8Array, body?: readonly Slice[]): void {
    const bodyBytes = body && bytesOfSlices(body);
    let at = this.length;
    this.length += HEADER_BYTES + head.length + (bodyBytes ?? 0);
    if (this.length > this.#bytes.length) this.#resize(Math.max(this.length, 2 * at), at);
    writeHeader(this.#view, at, kind, id, group, head.length, bodyBytes);
    this.#bytes.set(head, at += HEADER_BYTES);
    at += head.length;
    for (const { slab, start, end } of body ?? []) {
      this.#bytes.set(slab.bytes.subarray(start, end), at);
      at += end - start;
    }
  }

  /** Returns the items and empties the parcel. The bytes are valid until the next method call. */
  take(): Uint8Array {
    const taken = this.#bytes.subarray(0, this.length);
    this.length = 0;
    if (this.#bytes.length > BYTES_KEPT) this.#resize(BYTES_MIN, 0);
    return taken;
  }

  #resize(length: number, used: number): void {
    const before = this.#bytes;
    this.#bytes = new Uint8Array(length);
    this.#view = new DataView(this.#bytes.buffer);
    this.#bytes.set(before.subarray(0, used));
  }
}

function writeHeader(
  view: DataView,
  at: number,
  kind: number,
  id: number,
  group: number,
  headBytes: number,
  bodyBytes: number = NO_BODY,
): void {
  view.setUint32(at, kind, true);
  view.setUint32(at + 4, id, true);
  view.setUint32(at + 8, group, true);
  view.setUint32(at + 12, headBytes, true);
  view.setUint32(at + 16, bodyBytes, true);
}
