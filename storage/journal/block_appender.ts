/**
 * Appends to a file in whole blocks. To change part of a block that isn't in the page cache, the
 * kernel first reads it from the disk, which would block the event loop.
 *
 * @module
 */

import type { DiskFile } from "../../io/mod.ts";

/** The default block size of ext4, XFS, Btrfs, APFS and NTFS. */
export const BLOCK_BYTES = 4096;

/** Writes are assembled here. They are synchronous, so all files of a thread can share it. */
const staged = new Uint8Array(16 * BLOCK_BYTES);

/**
 * Appends to a file that is filled with zeros. Each write repeats the data of its first block, and
 * pads its last one with zeros. The disk would rewrite those bytes anyway.
 */
export class BlockAppender {
  readonly #file: DiskFile;
  readonly #size: number;
  /** Starts with the data of the block that contains `#end`. */
  readonly #tail = new Uint8Array(BLOCK_BYTES);
  #end = 0;

  /** Starts at the beginning of a file of `size` bytes. */
  constructor(file: DiskFile, size: number) {
    this.#file = file;
    this.#size = size;
  }

  /** Continues in a file that only has zeros from `end` on. */
  static async resume(file: DiskFile, size: number, end: number): Promise<BlockAppender> {
    const appender = new BlockAppender(file, size), length = end % BLOCK_BYTES;
    await file.read(appender.#tail.subarray(0, length), end - length);
    appender.#end = end;
    return appender;
  }

  /** Writes `bytes` at `position`, which must be the end of the data. @throws DiskError */
  append(bytes: Uint8Array, position: number): void {
    if (position !== this.#end) throw new Error("invariant: a segment is written in order");
    const kept = position % BLOCK_BYTES;
    if (kept + bytes.length <= staged.length) return this.#appendStaged(bytes);
    // The whole blocks in the middle needn't be copied.
    const from = BLOCK_BYTES - kept, to = bytes.length - (kept + bytes.length) % BLOCK_BYTES;
    this.#appendStaged(bytes.subarray(0, from));
    this.#file.writeSync(bytes.subarray(from, to), this.#end);
    this.#end += to - from;
    if (to < bytes.length) this.#appendStaged(bytes.subarray(to));
  }

  #appendStaged(bytes: Uint8Array): void {
    const kept = this.#end % BLOCK_BYTES, start = this.#end - kept, length = kept + bytes.length;
    const padded = Math.min(Math.ceil(length / BLOCK_BYTES) * BLOCK_BYTES, this.#size - start);
    if (padded < length) throw new Error("invariant: a write fits into its segment");
    staged.set(this.#tail);
    staged.set(bytes, kept);
    staged.fill(0, length, padded);
    this.#file.writeSync(staged.subarray(0, padded), start);
    this.#tail.set(staged.subarray(length - length % BLOCK_BYTES, length));
    this.#end += bytes.length;
  }
}
