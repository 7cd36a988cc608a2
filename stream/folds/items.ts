/**
 * The folds of a group in exports. The fold of a single stream is in the record of that stream.
 *
 * @module
 */

import { type Item, RAW_BYTES_MAX, recordOf, type RecordReaders } from "../export/records.ts";
import type { GroupData } from "../group_data.ts";
import { copySlices, sliceOf } from "../hot/log.ts";
import type { FoldTable } from "./folds.ts";

/** Returns the export records of the uploaded modules (split into parts) and the buckets' folds. */
export function foldItems({ modules, buckets }: FoldTable): Item[] {
  const items: Item[] = [];
  for (const [digest, { bytes }] of modules) {
    for (let at = 0; at < bytes.length; at += RAW_BYTES_MAX) {
      items.push(recordOf("module", { digest, part: bytes.subarray(at, at + RAW_BYTES_MAX) }));
    }
  }
  for (const [bucket, fold] of buckets) {
    const { discardedIn, discardedBelow, discardedBefore, stateName } = fold;
    const optional = { discardedIn, discardedBelow, discardedBefore, stateName };
    items.push(recordOf("bucketFold", { bucket, ...fold, ...optional }));
  }
  return items;
}

/** Reads the records of folds. */
export function foldReaders({ folds }: GroupData): Pick<RecordReaders, "module" | "bucketFold"> {
  return {
    module({ digest, part }) {
      const before = folds.modules.get(digest)?.bytes;
      const parts = before === undefined ? [part] : [before, part];
      folds.addModule(digest, copySlices(parts.map(sliceOf)), 0);
    },
    bucketFold({ bucket, ...fold }) {
      if (fold.settings !== undefined) folds.use(fold.settings, undefined);
      folds.buckets.set(bucket, fold);
    },
  };
}
