/**
 * Waits for conditions.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** Longer than the 30 seconds for which clients repeat a request. What takes longer is a hang. */
const WAIT_MS_MAX = 40_000;
const POLL_MS_MAX = 20;

/** Returns the first truthy result of `check`. @param what completes "waiting until …" */
export async function until<T>(what: string, check: () => T | Promise<T>): Promise<NonNullable<T>> {
  const deadline = performance.now() + WAIT_MS_MAX;
  for (let pollMs = 1;; pollMs = Math.min(2 * pollMs, POLL_MS_MAX)) {
    const result = await check();
    if (result) return result;
    assert.ok(performance.now() < deadline, `timed out waiting until ${what}`);
    await sleep(pollMs);
  }
}
