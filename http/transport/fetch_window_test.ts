import assert from "node:assert/strict";
import { COLD_READ_BYTES_MAX, COLD_READ_TIMEOUT_MS } from "../../group/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { FetchWindow } from "./fetch_window.ts";

const MIB = 1024 * 1024;
const PAGE_BYTES = 4 * MIB;

/**
 * Keeps the windows of some shards full for five minutes. All fetches share a link equally.
 * Returns the part of its capacity that arrives in time after the first minute.
 *
 * @param cachedPart how many fetches end at once, from 0 to 1
 */
async function usefulPart(shards: number, bytesPerSecond: number, cachedPart = 0): Promise<number> {
  const clock = new SimClock();
  const windows = Array.from({ length: shards }, () => new FetchWindow(clock, COLD_READ_BYTES_MAX));
  const fetches = new Set<{ leftBytes: number; deadlineMs: number; end: () => void }>();
  let usefulBytes = 0, begun = 0;
  for (let nowMs = 0; nowMs < 300_000; nowMs += 250) {
    for (const window of windows) {
      while (window.fits(PAGE_BYTES)) {
        const end = window.begin(PAGE_BYTES), deadlineMs = nowMs + COLD_READ_TIMEOUT_MS;
        if (begun++ % 10 < 10 * cachedPart) end();
        else fetches.add({ leftBytes: PAGE_BYTES, deadlineMs, end });
      }
    }
    await clock.run(250);
    const shareBytes = bytesPerSecond / 4 / fetches.size;
    for (const fetch of fetches) {
      fetch.leftBytes -= shareBytes;
      if (fetch.leftBytes > 0 && nowMs + 250 < fetch.deadlineMs) continue;
      if (fetch.leftBytes <= 0 && nowMs >= 60_000) usefulBytes += PAGE_BYTES;
      fetches.delete(fetch);
      fetch.end();
    }
  }
  return usefulBytes / (240 * bytesPerSecond);
}

Deno.test("FetchWindow keeps a full link useful, also if several shards share it", async () => {
  for (const [shards, rate] of [[1, 0.5], [1, 2], [1, 3], [4, 1], [4, 2], [4, 10]] as const) {
    const part = await usefulPart(shards, rate * MIB);
    assert.ok(part >= 0.8, `${part} with ${shards} shards and ${rate} MiB a second`);
  }
});

Deno.test("FetchWindow doesn't take cached pages for a fast link", async () => {
  for (const cachedPart of [0.2, 0.5, 0.9]) {
    const part = await usefulPart(1, 2 * MIB, cachedPart);
    assert.ok(part >= 0.8, `${part} if ${cachedPart} are cached`);
  }
});
