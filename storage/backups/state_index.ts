/**
 * The index of a saved state, with which a restore reads only what its streams need.
 *
 * The index divides the state into _sections_ of whole units (see `stream/export/units.ts`), and
 * has a checksum and the label hashes for each section. It is a field of the state's last record,
 * which is then stored in a file of its own. So the manifest has the index's checksum, and all code
 * but a restore treats it as a part of the state.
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

/**
 * Maximum size of a section, the range that one index entry covers. A unit, such as a stream with
 * its data, is never split, so a section with a single large unit can exceed this.
 */
const SECTION_BYTES_MAX = 4 << 10;
/** Smaller states get no index and are read in full, since storing an index costs a request. */
const INDEXED_BYTES_MIN = 16 << 10;
const HEAD_BYTES = 12;
const HASH_BYTES = 3;

/**
 * The byte range of a saved state that one index entry covers. It consists of whole units, such as
 * a stream with its data; see `stream/export/units.ts`.
 */
export interface Section {
  /** Offset of the section in the state's concatenated files. */
  readonly start: number;
  readonly end: number;
  readonly crc: number;
}

/** Makes the index while a state is saved. */
export class IndexWriter {
  readonly #entries: Uint8Array[] = [Uint8Array.of(LABELS_VERSION)];
  #stateBytes = 0;
  #end: Uint8Array = new Uint8Array(0);
  /** Length of the current section. */
  #length = 0;
  /** Checksum of the current section. */
  #crc = 0;
  /** Hashes of the current section's labels: the names by which a restore looks up its contents. */
  readonly #hashes = new Set<number>();

  /**
   * Indexes the next piece of a group's exported state, and returns the bytes to store. The
   * export's last record is held back, because the index will be added to it.
   */
  add(piece: Uint8Array): Uint8Array {
    const { units, endAt = piece.length } = unitsIn(piece);
    let summed = 0;
    const sumUpTo = (at: number) => {
      // Skip empty input, for which some versions of zlib reset the CRC.
      if (at > summed) this.#crc = crc32(piece.subarray(summed, at), this.#crc);
      this.#length += at - summed;
      summed = at;
    };
    for (const [i, { at, labels }] of units.entries()) {
      // The last unit (a record with its data) may continue in the next piece. Its size is then
      // unknown, so assume that it is large.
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

/** The index of a saved state. Finds the byte ranges (sections) that a restore has to read. */
export class StateIndex {
  /** All sections, by ascending offset. */
  readonly sections: Section[] = [];
  readonly #byHash = new Map<number, Section[]>();

  /**
   * Decodes an index. Returns undefined if it has another `LABELS_VERSION`.
   *
   * @throws RangeError if it is truncated
   */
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

  /**
   * Returns the sections with records that are indexed under this label. In rare cases, a hash
   * collision adds other sections.
   */
  sectionsWith(label: string): readonly Section[] {
    return this.#byHash.get(hashOf(label)) ?? [];
  }
}

/** Hashes a label to 24 bits, with FNV-1a on its UTF-16 code units. zlib's CRC would be slower. */
function hashOf(label: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < label.length; i++) hash = Math.imul(hash ^ label.charCodeAt(i), 0x01000193);
  return (hash >>> 24 ^ hash) & 0xff_ffff;
}
