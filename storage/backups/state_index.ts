/**
 * The index of a saved state, with which a restore reads only what its streams need.
 *
 * It divides the state into _sections_ of whole units (see `stream/export/units.ts`), and has a checksum
 * and the hashes of the labels for each. The index is a field of the state's last record, which then has
 * the last file to itself. So the manifest has its checksum, and for everything but a restore, it is
 * simply a part of the state. Older releases ignore the field.
 *
 * The index begins with a byte for the version of the labels. Then each section has these little-endian
 * numbers:
 *
 * | bytes | |
 * | --- | --- |
 * | 6 | its length |
 * | 4 | its CRC-32 |
 * | 2 | the number of hashes |
 * | 3 each | the hash of each label |
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { endWith, INDEX_BYTES_MAX, LABELS_VERSION, unitsIn } from "../../stream/mod.ts";

/** Size of a section, unless it has only one unit. */
const SECTION_BYTES_MAX = 4 << 10;
/** A smaller state is read whole, since its index would need another request to store it. */
const INDEXED_BYTES_MIN = 16 << 10;
const HEAD_BYTES = 12;
const HASH_BYTES = 3;

/** Some whole units of a state. */
export interface Section {
  /** Where it is in the state, as if that were one file. */
  readonly start: number;
  readonly end: number;
  readonly crc: number;
}

/** Makes the index while a state is saved. */
export class IndexWriter {
  readonly #entries: Uint8Array[] = [Uint8Array.of(LABELS_VERSION)];
  #stateBytes = 0;
  #end: Uint8Array = new Uint8Array(0);
  /** Of the current section. */
  #length = 0;
  #crc = 0;
  readonly #hashes = new Set<number>();

  /** Takes the next part of an export, and returns it without the last record of the export. */
  add(piece: Uint8Array): Uint8Array {
    const { units, endAt = piece.length } = unitsIn(piece);
    let summed = 0;
    const sumUpTo = (at: number) => {
      // Without bytes, some versions of zlib start again.
      if (at > summed) this.#crc = crc32(piece.subarray(summed, at), this.#crc);
      this.#length += at - summed;
      summed = at;
    };
    for (const [i, { at, labels }] of units.entries()) {
      // The last unit can go on in the next part.
      const to = units[i + 1]?.at ?? (endAt < piece.length ? endAt : Infinity);
      if (this.#length + to - summed > SECTION_BYTES_MAX) {
        sumUpTo(at);
        this.#endSection();
      }
      for (const label of labels) this.#hashes.add(hashOf(label));
    }
    sumUpTo(endAt);
    this.#stateBytes += endAt;
    this.#end = piece.subarray(endAt);
    return piece.subarray(0, endAt);
  }

  /**
   * Returns the last record. It has no index if the state is small, or if the index doesn't fit into a
   * record, which takes about half a million streams in one group.
   */
  end(): { readonly bytes: Uint8Array; readonly hasIndex: boolean } {
    this.#endSection();
    const index = Buffer.concat(this.#entries);
    const hasIndex = this.#stateBytes >= INDEXED_BYTES_MIN && index.length <= INDEX_BYTES_MAX;
    return { bytes: hasIndex ? endWith(this.#end, index) : this.#end, hasIndex };
  }

  #endSection(): void {
    if (this.#length === 0) return;
    const entry = Buffer.alloc(HEAD_BYTES + this.#hashes.size * HASH_BYTES);
    let at = entry.writeUIntLE(this.#length, 0, 6);
    at = entry.writeUInt32LE(this.#crc, at);
    at = entry.writeUInt16LE(this.#hashes.size, at);
    for (const hash of this.#hashes) at = entry.writeUIntLE(hash, at, HASH_BYTES);
    this.#entries.push(entry);
    this.#length = this.#crc = 0;
    this.#hashes.clear();
  }
}

/** Finds the sections of a state by their labels. */
export class StateIndex {
  /** In order. */
  readonly sections: Section[] = [];
  readonly #byHash = new Map<number, Section[]>();

  /** Returns undefined if it is from a release with other labels. @throws RangeError if it is cut off */
  static decode(bytes: Uint8Array): StateIndex | undefined {
    if (bytes[0] !== LABELS_VERSION) return undefined;
    const index = new StateIndex(), entries = Buffer.from(bytes);
    for (let at = 1, start = 0; at < entries.length;) {
      const end = start + entries.readUIntLE(at, 6);
      const section = { start, end, crc: entries.readUInt32LE(at + 6) };
      const count = entries.readUInt16LE(at + 10);
      index.sections.push(section);
      at += HEAD_BYTES;
      for (let i = 0; i < count; i++, at += HASH_BYTES) {
        const hash = entries.readUIntLE(at, HASH_BYTES), sections = index.#byHash.get(hash);
        if (sections === undefined) index.#byHash.set(hash, [section]);
        else sections.push(section);
      }
      start = end;
    }
    return index;
  }

  /** The sections that have a unit with this label, and rarely another one. */
  sectionsWith(label: string): readonly Section[] {
    return this.#byHash.get(hashOf(label)) ?? [];
  }
}

/** FNV-1a over UTF-16 units, folded to 24 bits. A call of zlib for each label would be slow. */
function hashOf(label: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < label.length; i++) hash = Math.imul(hash ^ label.charCodeAt(i), 0x01000193);
  return (hash >>> 24 ^ hash) & 0xff_ffff;
}
