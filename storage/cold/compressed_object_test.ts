/** Tests for compressed objects. If one with stored files fails, existing objects can't be read. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gunzipSync, zstdCompressSync } from "node:zlib";
import { failsWith } from "../../tests/cold/expectations.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { contentOf } from "../../tests/fixtures/stored_object.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { COMPRESSED_TERM_MIN, objectKey } from "./keys.ts";
import { BLOCK_PAYLOAD_BYTES, type ColdObject, ObjectLayout, plainBytes } from "./layout.ts";
import { MemoryColdStore } from "./memory.ts";
import { checkedParts, checkObject, readLayout } from "./object.ts";
import { encodeObject, plainRange, storedRange } from "./object_writer.ts";
import { ColdReader } from "./reader.ts";
import { beginRecovering, copyObject, RecoveredStore } from "./recovered.ts";

const P = BLOCK_PAYLOAD_BYTES;

/** Remembers the lengths that it was asked for. */
class CountingStore extends MemoryColdStore {
  readonly asked: number[] = [];

  override get(key: string, start: number, length: number): Promise<Uint8Array> {
    this.asked.push(length);
    return super.get(key, start, length);
  }

  async set(object: ColdObject, bytes: Uint8Array): Promise<this> {
    await this.put(objectKey(object), bytes.length, [bytes]);
    return this;
  }
}

function objectOf({ length }: Uint8Array, term = COMPRESSED_TERM_MIN): ColdObject {
  return { formation: "c0ffee", group: 7, number: 5, term, bytes: length };
}

function text(length: number): Uint8Array {
  let all = "";
  for (let n = 0; all.length < length; n++) all += `{"type":"text-delta","delta":"${n % 997}"},`;
  return new TextEncoder().encode(all.slice(0, length));
}

async function encoded(payload: Uint8Array, level?: number, made = objectOf(payload)) {
  const { layout, parts } = await encodeObject(made, () => [payload], { level });
  const bytes = joined(await Array.fromAsync(parts(), (part) => part.slice()));
  assert.equal(bytes.length, layout.size);
  return { made, layout, bytes, store: await new CountingStore().set(made, bytes) };
}

async function read(reader: ColdReader, object: ColdObject, offset = 0, length = object.bytes) {
  return joined(await Array.fromAsync(reader.read(object, offset, length)));
}

function assertSame(actual: Uint8Array, expected: Uint8Array): void {
  assert.equal(Buffer.compare(actual, expected), 0);
}

for (const name of ["plain.object.gz", "compressed.object"]) {
  Deno.test(`the stored file ${name} can be read`, async () => {
    const file = await Deno.readFile(new URL(`../../tests/cold/testdata/${name}`, import.meta.url));
    const isPlain = name.endsWith(".gz");
    const payload = joined([text(2 * P), Uint8Array.of(1, 2, 3)]);
    const made = objectOf(payload, isPlain ? COMPRESSED_TERM_MIN - 1 : COMPRESSED_TERM_MIN);
    const store = await new CountingStore().set(made, isPlain ? gunzipSync(file) : file);
    assertSame(await read(new ColdReader({ store }), made), payload);
    assert.equal(store.asked.length, isPlain ? 1 : 2);
    await checkObject(store, made);
    if (isPlain) assertSame((await encoded(payload, undefined, made)).bytes, gunzipSync(file));
  });
}

Deno.test("a compressed object has its data at every boundary, and next to random blocks", async () => {
  const random = new SimRandom(1).bytes(2 * P + 7);
  const mixed = [joined([random, text(3 * P), random]), joined([text(P), random, text(P)])];
  for (const payload of [...[500, P - 1, P, P + 1, 17 * P + 5].map(text), ...mixed]) {
    const { made, layout, bytes, store } = await encoded(payload);
    assert.ok(layout.isCompressed && layout.size < plainBytes(made) - 100);
    assertSame(await read(new ColdReader({ store }), made), payload);
    assertSame(contentOf(bytes), payload);
    await checkObject(store, made);
  }
});

Deno.test("data that doesn't shrink is stored as a plain object", async () => {
  for (const length of [0, 1, 20, P, 3 * P + 1]) {
    const payload = new SimRandom(1).bytes(length);
    const { made, bytes, store } = await encoded(payload);
    assertSame(bytes, plainRange(made, [payload], 0, plainBytes(made)));
    assertSame(await read(new ColdReader({ store }), made), payload);
    await checkObject(store, made);
  }
});

Deno.test("an object with more frames than stay in memory is complete", async () => {
  const payload = new SimRandom(1).bytes(6 << 20).map((byte) => byte & 63);
  const { layout, bytes } = await encoded(payload);
  assert.ok(layout.isCompressed && layout.size > 4.4 * 2 ** 20);
  assertSame(contentOf(bytes), payload);
});

Deno.test("a small read fetches one frame, and only the first reads of an object its index", async () => {
  const payload = text(40 * P);
  const { made, layout, store } = await encoded(payload);
  const reader = new ColdReader({ store });
  const small = async (block: number) =>
    assertSame(
      await read(reader, made, block * P, 99),
      payload.subarray(block * P, block * P + 99),
    );
  await Promise.all([small(3), small(20)]);
  await small(39);
  const frames = [3, 20, 39].map((block) => layout.start(block + 1) - layout.start(block));
  assert.deepEqual(store.asked, [128 + 2 * 40, ...frames]);
  assert.ok(Math.max(...frames) < P / 8);
});

Deno.test("a reader goes on if the object is replaced with a copy that is compressed differently", async () => {
  const payload = text(4 * P);
  const { made, store } = await encoded(payload);
  const reader = new ColdReader({ store });
  const copies = [-5, 1, 9].map(async (level) => (await encoded(payload, level)).bytes);
  const all = [plainRange(made, [payload], 0, plainBytes(made)), ...await Promise.all(copies)];
  for (const [block, copy] of all.entries()) {
    await store.set(made, copy);
    assertSame(await read(reader, made, block * P, P), payload.subarray(block * P, block * P + P));
  }
});

Deno.test("the cache holds far more data than its size, and stays within that", async () => {
  const payload = text(160 * P), cacheBytesMax = 16 * P;
  const { made, store } = await encoded(payload);
  const reader = new ColdReader({ store, cacheBytesMax });
  const readAll = async () => {
    for (let at = 0; at < payload.length; at += P) {
      assertSame(await read(reader, made, at, P), payload.subarray(at, at + P));
      assert.ok(reader.usage().bytes <= cacheBytesMax);
    }
  };
  await readAll();
  const requests = store.asked.length;
  await readAll();
  assert.equal(store.asked.length, requests);
  reader.forget(made);
  assert.equal(reader.usage().bytes, 0);
});

Deno.test("a crowd decompresses each block once", async () => {
  const { made, store } = await encoded(text(3 * P));
  const reader = new ColdReader({ store });
  const reads = Array.from({ length: 20 }, () => Array.fromAsync(reader.read(made, 0, made.bytes)));
  const buffers = (await Promise.all(reads)).flat().map(({ buffer }) => buffer);
  assert.equal(new Set(buffers).size, 3);
});

Deno.test("decompressed blocks use the room that stored ones leave", async () => {
  const { made, store } = await encoded(text(12 * P));
  const reader = new ColdReader({ store, cacheBytesMax: 16 * P });
  const blocks = () => Array.fromAsync(reader.read(made, 0, made.bytes), ({ buffer }) => buffer);
  assert.equal(new Set([...await blocks(), ...await blocks()]).size, 12);
});

Deno.test("an object that is forgotten while its read is queued leaves nothing behind", async () => {
  const { made, store } = await encoded(text(2 * P));
  const reader = new ColdReader({ store, fetchesMax: 1 });
  const reads = [0, P].map((offset) => read(reader, made, offset, 9));
  reader.forget(made);
  await Promise.all(reads);
  assert.equal(reader.usage().bytes, 0);
});

Deno.test("a block that doesn't decompress isn't cached, and its repair is found", async () => {
  const payload = text(P), made = objectOf(payload), frame = text(9);
  const layout = ObjectLayout.compressed(made, [frame.length]);
  const store = await new CountingStore().set(
    made,
    storedRange(layout, [frame].values(), 0, layout.size),
  );
  const reader = new ColdReader({ store });
  await failsWith("corrupt", read(reader, made), objectKey(made));
  assert.equal(reader.usage().bytes, 0);
  await store.set(made, (await encoded(payload)).bytes);
  assertSame(await read(reader, made), payload);
});

Deno.test("checkedParts() refuses an object that is pieced together from two copies", async () => {
  const [one, other] = [await encoded(text(4 * P)), await encoded(text(4 * P), -5)];
  for (const cut of [100, one.layout.start(0), one.layout.start(2)]) {
    const parts = [one.bytes.subarray(0, cut), other.bytes.subarray(cut, one.bytes.length)];
    await failsWith("corrupt", Array.fromAsync(checkedParts("peer", one.layout, parts)));
  }
});

Deno.test("every damaged bit and every cut of a compressed object is found", async () => {
  const { made, layout, bytes } = await encoded(text(P + 300));
  for (let at = 0; at < bytes.length; at += at < layout.start(0) + 16 ? 1 : 37) {
    for (const damaged of [bytes.with(at, (bytes[at] ?? 0) ^ 1 << at % 8), bytes.subarray(0, at)]) {
      const store = await new CountingStore().set(made, damaged);
      await failsWith("corrupt", checkObject(store, made), objectKey(made));
      await failsWith("corrupt", read(new ColdReader({ store }), made), objectKey(made));
    }
  }
});

Deno.test("a block with a right checksum is refused unless it decompresses to its size", async () => {
  const made = objectOf(new Uint8Array(P));
  const frameOf = (length: number) => zstdCompressSync(new Uint8Array(length));
  const whole = zstdCompressSync(text(P));
  const frames = [
    frameOf(64 << 20),
    frameOf(P + 1),
    frameOf(P - 1),
    whole.subarray(0, -9),
    text(9),
  ];
  for (const frame of [...frames, new Uint8Array(0)]) {
    const layout = ObjectLayout.compressed(made, [frame.length]);
    const bytes = storedRange(layout, [frame].values(), 0, layout.size);
    const store = await new CountingStore().set(made, bytes);
    const error = await failsWith("corrupt", read(new ColdReader({ store }), made));
    assert.match(error.message, /does not decompress to 65532 bytes/);
  }
});

Deno.test("a reader lets other work run when it has decompressed for 2 ms", async () => {
  const { made, store } = await encoded(text(48 * P));
  const clock = new SimClock();
  let nowMs = 0;
  clock.monotonicMs = () => nowMs += 2;
  const reader = new ColdReader({ store, clock });
  let done = 0;
  const reads = [0, 16, 32].map((at) => read(reader, made, at * P, 16 * P).then(() => done++));
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(done, 1);
  await clock.until(Promise.all(reads));
});

Deno.test("a recovered cluster reads and copies a compressed object of the older one", async () => {
  const payload = joined([text(2 * P), new SimRandom(1).bytes(P), text(500)]);
  const { made: older, store: inner } = await encoded(payload);
  const expected = await encoded(payload, undefined, { ...older, formation: "new" });
  const { made, layout } = expected;
  await beginRecovering(inner, made, [older.formation]);
  const store = new RecoveredStore(inner);
  assertSame(await read(new ColdReader({ store }), made), payload);
  for (const start of [0, 127, 130, layout.start(0), layout.start(1) - 1, layout.size - 3]) {
    for (const length of [0, 1, 3, layout.size - start]) {
      const bytes = await store.get(objectKey(made), start, length);
      assertSame(bytes, expected.bytes.subarray(start, start + length));
    }
  }
  await copyObject(inner, older, inner, made);
  assert.equal((await readLayout(inner, made)).size, layout.size);
  assertSame(await inner.get(objectKey(made), 0, layout.size), expected.bytes);
});
