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

interface Link {
  /** What the link carries, in MiB a second. */
  readonly rate: number;
  readonly latencyMs: number;
  /** The shard's memory, in MiB. @default 512 */
  readonly memory?: number;
}

interface Load extends Link {
  /** New readers a second. Each reads 1 MiB. */
  readonly readers: number;
  readonly seconds: number;
}

/** A node without a cache, whose store has `files/0` and so on, and `chats/kim` of 20 KB. */
async function givenLink({ rate, latencyMs, memory = 512 }: Link, files = FILES, fileBytes = MIB) {
  const store = new GivenStore(), cold = { ...SHARED_STORE, cacheBytesMax: 0 };
  const settings = { outgoingBytesMax: memory * MIB / 16, fetchBytesMax: memory * MIB / 4 };
  const node = await givenPlane(settings, { cold }, store);
  const { clock, access } = node;
  const put = async (name: string, body: Uint8Array<ArrayBuffer>): Promise<void> => {
    assert.equal((await node.ask("PUT", `/v1/stream/${name}`, body, {})).status, 201);
    for (const group of node.groups) {
      if (group.state.hotBytes > 0) await flush({ clock, access, store, group });
    }
  };
  const file = new Uint8Array(randomBytes(fileBytes));
  for (let n = 0; n < files; n++) await put(`files/${n}`, file);
  await put("chats/kim", file.slice(0, 20_000));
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
  return node;
}

/** Returns the MiB a second that readers get in the last quarter of a load. */
async function deliveredRate(load: Load): Promise<number> {
  const { readers, seconds } = load;
  const node = await givenLink(load), { clock } = node;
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

/** A node of 4 GiB whose users each read a file again and again, and retry after a failure. */
async function givenBackfill(link: Link, users: number, fileBytes: number) {
  const node = await givenLink({ ...link, memory: 4_096 }, users, fileBytes), { clock } = node;
  let delivered = 0, isOver = false;
  const reads = Array.from({ length: users }, async (_, n) => {
    while (!isOver) {
      const response = await node.begin("GET", `/v1/stream/files/${n}`);
      const { length } = await response.bytes();
      if (response.ok) delivered += length;
      else await pause(clock, 1_000);
    }
  });
  return {
    node,
    /** Lets time pass, and returns the MiB a second that users get meanwhile. */
    async rateFor(seconds: number): Promise<number> {
      delivered = 0;
      await clock.run(1_000 * seconds);
      return delivered / MIB / seconds;
    },
    async [Symbol.asyncDispose]() {
      isOver = true;
      await clock.until(Promise.all(reads));
      await node.close();
    },
  };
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

// The pages of 14 users fit into memory together, so at first none of them waits in the queue.
for (const users of [14, 24]) {
  Deno.test(`a full link stays useful to ${users} users of a large node`, async () => {
    await using backfill = await givenBackfill({ rate: 2, latencyMs: 30 }, users, 4 * MIB);
    await backfill.rateFor(45);
    const rate = await backfill.rateFor(60);
    assert.ok(rate >= 0.8 * 2, `${rate} MiB a second`);
  });
}

for (const [users, fileMib] of [[24, 4], [80, 1]] as const) {
  Deno.test(`a small chat doesn't wait behind ${users} pages of ${fileMib} MiB`, async () => {
    await using backfill = await givenBackfill({ rate: 10, latencyMs: 30 }, users, fileMib * MIB);
    const { node } = backfill;
    for (let round = 0; round < 5; round++) {
      await backfill.rateFor(1.5);
      const beganMs = node.clock.monotonicMs();
      assert.equal((await (await node.ask("GET", "/v1/stream/chats/kim")).bytes()).length, 20_000);
      const tookMs = node.clock.monotonicMs() - beganMs;
      assert.ok(tookMs < 1_000, `${tookMs} ms`);
    }
  });
}

Deno.test("a store that takes 3 s for each request isn't taken for a full link", async () => {
  await using backfill = await givenBackfill({ rate: 1_000, latencyMs: 3_000 }, 20, 4 * MIB);
  await backfill.rateFor(30);
  // Without any window, 16 requests at a time deliver 3.33 MiB a second.
  const rate = await backfill.rateFor(60);
  assert.ok(rate >= 0.9 * 3.33, `${rate} MiB a second`);
});
