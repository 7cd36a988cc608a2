/**
 * The folds of a group in exports, see `stream/export/items.ts`.
 *
 * @module
 */

import type { FoldTable } from "./folds.ts";
import type { GroupData } from "../group_data.ts";
import { copySlices, sliceOf } from "../hot/log.ts";
import {
  type Item,
  RAW_BYTES_MAX,
  type RecordOf,
  recordOf,
  type RecordReaders,
} from "../export/records.ts";
import { rareOf, type Stream } from "../stream.ts";

/** Returns the modules, in parts, and the folds of buckets. */
export function foldItems({ modules, buckets }: FoldTable): Item[] {
  const items: Item[] = [];
  for (const [digest, { bytes }] of modules) {
    for (let at = 0; at < bytes.length; at += RAW_BYTES_MAX) {
      items.push(recordOf("module", { digest, part: bytes.subarray(at, at + RAW_BYTES_MAX) }));
    }
  }
  for (const [bucket, fold] of buckets) items.push(recordOf("bucketFold", { bucket, ...fold }));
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

/** Takes over the fold of a stream. */
export function addFold(
  { folds, cold }: GroupData,
  stream: Stream,
  { fold, stored, failure, spare }: NonNullable<RecordOf<"stream">["rare"]>,
): void {
  const rare = rareOf(stream);
  if (fold !== undefined) {
    const { version, ...settings } = fold;
    folds.use(settings, undefined);
    folds.own.add(stream);
    rare.fold = { version, settings };
  }
  cold.setSpare(stream, spare && { ...spare, term: cold.objects.get(spare.number)?.term ?? 0 });
  if (stored === undefined && failure === undefined) return;
  if (stored !== undefined) cold.objects.refer(stored.number, stored.length, true);
  const term = stored && cold.objects.get(stored.number)?.term;
  rare.folded = { stored: stored && { ...stored, term: term ?? 0 }, failure };
}
