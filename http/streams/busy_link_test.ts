/** Catch-up pages from a store whose link is full, or long. @module */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { pause } from "../../io/mod.ts";
import { flush, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const MIB = 1024 * 1024;
const FILES = 100;
/** Downloads take turns on the link, with this much at a time. */
const PACKET_BYTES = 128 * 1024;

interface Load {
  /** What the link carries, in MiB a second. */
  readonly rate: number;
  readonly latencyMs: number;
  /** New readers a second. Each reads 1 MiB. */
  readonly readers: number;
  readonly seconds: number;
  /** The shard's memory, in MiB. @default 512 */
  readonly memory?: number;
}

/** Returns the MiB a second that readers get in the last quarter of a load. */
async function deliveredRate(load: Load): Promise<number> {
  const { rate, latencyMs, readers, seconds, memory = 512 } = load;
  const store = new GivenStore(), cold = { ...SHARED_STORE, cacheBytesMax: 0 };
  const settings = { outgoingBytesMax: memory * MIB / 16, fetchBytesMax: memory * MIB / 4 };
  const node = await givenPlane(settings, { cold }, store);
  const { clock, access } = node;
  const file = new Uint8Array(randomBytes(MIB));
  for (let n = 0; n < FILES; n++) {
    assert.equal((await node.ask("PUT", `/v1/stream/files/${n}`, file, {})).status, 201);
    for (const group of node.groups) {
      if (group.state.hotFootprint >= MIB) await flush({ clock, access, store, group });
    }
  }
  const get = store.get.bind(store);
  let freeMs = 0;
  store.get = async (key, start, length, signal) => {
    await pause(clock, latencyMs);
    for (let left = length; left > 0 && !signal?.aborted; left -= PACKET_BYTES) {
      const nowMs = clock.monotonicMs();
      freeMs = Math.max(freeMs, nowMs) + 1_000 * Math.min(left, PACKET_BYTES) / MIB / rate;
      await pause(clock, freeMs - nowMs);
    }
    return await get(key, start, length, signal);
  };
  const endMs = clock.monotonicMs() + 1_000 * seconds;
  let delivered = 0;
  const read = async (n: number): Promise<void> => {
    const response = await node.begin("GET", `/v1/stream/files/${n % FILES}`);
    const { length } = await response.bytes();
    const leftMs = endMs - clock.monotonicMs();
    if (response.ok && leftMs > 0 && leftMs <= 250 * seconds) delivered += length;
  };
  const reads: Promise<void>[] = [];
  for (let n = 0; n < readers * seconds; n++) {
    reads.push(read(n));
    await clock.run(1_000 / readers);
  }
  await clock.until(Promise.all(reads));
  assert.deepEqual([node.plane.context.outgoing.bytes, node.errors], [0, []]);
  await node.close();
  return delivered / MIB / (seconds / 4);
}

for (const readers of [3, 20]) {
  Deno.test(`a link for 2 pages a second still delivers them to ${readers} readers a second`, async () => {
    const rate = await deliveredRate({ rate: 2, latencyMs: 30, readers, seconds: 160 });
    assert.ok(rate >= 0.8 * 2, `${rate} MiB a second`);
  });
}

Deno.test("a distant store with a fast link serves all its readers", async () => {
  // This takes 12 pages in progress, and the shard begins with room for 4.
  const load = { rate: 1_000, latencyMs: 300, readers: 20, seconds: 40, memory: 128 };
  const rate = await deliveredRate(load);
  assert.ok(rate >= 0.9 * 20, `${rate} MiB a second`);
});
