import { newSlab, SlabFiller, type Slice } from "../../stream/mod.ts";
import type { StoredEntry } from "../types.ts";
import { SLAB_BYTES } from "./format.ts";

/** Size of the buffers (slabs) that short entries share. Small, because each group has its own. */
const SHARED_SLAB_BYTES = 32 << 10;
/** Maximum size of an entry in a shared slab. Longer ones would waste too much of the slab. */
const SHARED_ENTRY_BYTES_MAX = SHARED_SLAB_BYTES / 8;

/**
 * Copies the entries of one group out of the slabs that a journal is written from or read into. A
 * message keeps its whole slab in memory, so it must not share one with data that is flushed much
 * earlier.
 */
export class EntryCopier {
  readonly #shared = new SlabFiller(newSlab, SHARED_SLAB_BYTES);

  /** Returns the entry with its payload in memory that later reads don't overwrite. */
  copy(entry: StoredEntry): StoredEntry {
    const { index, term, kind, payload } = entry;
    // An oversized record was already read into a slab of its own, so it needs no copy.
    if (payload.slab.bytes.length > SLAB_BYTES) return entry;
    return { index, term, kind, payload: this.copyPayload(payload) };
  }

  /**
   * Copies a payload into memory that only this group uses.
   *
   * @param isShortLived whether it is often dropped long before the next flush, as a snapshot is
   */
  copyPayload({ slab, start, end }: Slice, isShortLived: boolean = false): Slice {
    const length = end - start;
    const copy = isShortLived || length > SHARED_ENTRY_BYTES_MAX
      ? { slab: newSlab(length), start: 0, end: length }
      : this.#shared.reserve(length);
    copy.slab.bytes.set(slab.bytes.subarray(start, end), copy.start);
    return copy;
  }
}
