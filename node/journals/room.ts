/**
 * Whether the disk has room for new journals beside the old ones.
 *
 * @module
 */

import type { Disk } from "../../io/mod.ts";
import { freeBytesMinOf } from "../../shard/load/disk.ts";
import { FIRST_SEGMENT_BYTES } from "../../storage/journal/mod.ts";
import { segmentName, segmentsAmong } from "../../storage/journal/names.ts";

const MIB = 1 << 20;

/** Estimates the size of a draft with `count` journals, assuming that all old entries are needed. */
export function draftBytes(oldBytes: number, count: number, segmentBytes: number): number {
  // Each journal has a small first segment, one that it has only begun, and a spare file.
  return oldBytes + count * (Math.min(FIRST_SEGMENT_BYTES, segmentBytes) + 2 * segmentBytes);
}

/** Returns the size of a data directory's journals. */
export async function journalBytes(disk: Disk, directory: string): Promise<number> {
  const folder = `${directory}/journal`;
  let bytes = 0;
  for (const { journal, sequence } of segmentsAmong(await disk.list(folder))) {
    const path = `${folder}/${segmentName(journal, sequence)}`;
    const file = await disk.open(path, { create: false, readOnly: true });
    bytes += await file.size().finally(() => file.close());
  }
  return bytes;
}

/**
 * Checks that the node would still accept writes with `bytes` more on the disk.
 *
 * @throws Error that says how much to free
 */
export async function checkRoom(disk: Disk, directory: string, bytes: number): Promise<void> {
  const folder = `${directory}/journal`;
  // Some file systems don't report free space. There, only failing writes show a full disk.
  const free = await disk.freeBytes(folder).catch(() => Infinity);
  const needed = bytes + freeBytesMinOf(await disk.volumeBytes(folder).catch(() => Infinity));
  if (free >= needed) return;
  // mark: a disk has no room for more journals
  throw new Error(
    `the disk would get short: it has ${Math.floor(free / MIB)} MiB free, and needs ` +
      `${Math.ceil(needed / MIB)} MiB; free some space or enlarge the disk before the next start`,
  );
}
