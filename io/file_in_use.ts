/**
 * Waits for files that are in use on Windows. There, replacing or deleting a file can fail while a
 * reader has it open, and virus scanners and indexers briefly open every new file.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isWindows } from "./runtime.ts";

const CODES: readonly unknown[] = ["EACCES", "EBUSY", "EPERM"];
/** The retries are limited, because a missing permission causes the same errors. */
const PAUSES_MS: readonly number[] = isWindows ? [10, 30, 100, 300, 600, 1_000] : [];

/** Runs a rename or a deletion, and repeats it after each pause while the file is in use. */
export async function retryWhileInUse(
  change: () => Promise<void>,
  pausesMs: readonly number[] = PAUSES_MS,
): Promise<void> {
  for (const ms of pausesMs) {
    try {
      return await change();
    } catch (error) {
      if (!CODES.includes((error as NodeJS.ErrnoException).code)) throw error;
    }
    await sleep(ms);
  }
  await change();
}
