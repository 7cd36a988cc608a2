/** Tests for the format of plain objects. If one fails, existing objects can't be read any more. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { failsWith, patterned } from "../../tests/cold/expectations.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { objectKey } from "./keys.ts";
import { MemoryColdStore } from "./memory.ts";
import {
  BLOCK_BYTES,
  BLOCK_PAYLOAD_BYTES,
  blockCount,
  type ColdObject,
  decodeHeader,
  HEADER_BYTES,
  ObjectLayout,
  plainBytes,
} from "./layout.ts";
import { checkedParts, checkObject, readBlocks, storedParts } from "./object.ts";
import { encodeObject, plainRange, putObject } from "./object_writer.ts";
import { ColdError } from "./store.ts";

const P = BLOCK_PAYLOAD_BYTES;

function object(bytes: number, number = 5): ColdObject {
  return { formation: "c0ffee", group: 7, number, term: 9, bytes };
}

const { plain } = ObjectLayout;

async function* objectParts(object: ColdObject, pieces: readonly Uint8Array[]) {
  yield* (await encodeObject(object, () => pieces)).parts();
}

async function stored(object: ColdObject, payload: Uint8Array): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const part of objectParts(object, [payload])) parts.push(part.slice());
  return new Uint8Array(Buffer.concat(parts));
}

/** A store with other data under the object's key. */
async function storeWith(object: ColdObject, bytes: Uint8Array): Promise<MemoryColdStore> {
  const store = new MemoryColdStore();
  await store.put(objectKey(object), bytes.length, [bytes]);
  return store;
}

async function readAll(store: MemoryColdStore, object: ColdObject): Promise<Buffer> {
  return Buffer.concat(await readBlocks(store, plain(object), 0, blockCount(object)));
}

Deno.test("the sizes of stored objects don't change", () => {
  assert.deepEqual([HEADER_BYTES, BLOCK_BYTES, P], [128, 65_536, 65_532]);
  const sizes = [0, 1, P, P + 1, 8 << 20].map((bytes) => plainBytes({ bytes }));
  assert.deepEqual(sizes, [128, 133, 65_664, 65_669, 8_389_252]);
});

Deno.test("the format of headers doesn't change", () => {
  const bytes = plain(object(300)).head;
  assert.equal(
    Buffer.from(bytes).toString("hex").replace(/(00)+$/, ""),
    "5572436fc18395a501000000000001000700000006000000050000000000000009000000000000002c01000000000000633066666565",
  );
  assert.deepEqual(decodeHeader(bytes), object(300));
  for (let at = 0; at < bytes.length; at++) {
    const rotten = bytes.slice();
    rotten[at] = (rotten[at] ?? 0) ^ 4;
    assert.equal(decodeHeader(rotten), undefined, `byte ${at}`);
  }
});

Deno.test("the format of blocks doesn't change", async () => {
  const bytes = await stored(object(3), new Uint8Array([1, 2, 3]));
  assert.equal(Buffer.from(bytes.subarray(HEADER_BYTES)).toString("hex"), "010203d49a1368");
});

Deno.test("the result of encodeObject() doesn't depend on how its input is split", async () => {
  const payload = patterned(3 * P + 1_000);
  const made = object(payload.length);
  const once = await stored(made, payload);
  assert.equal(once.length, plainBytes(made));
  const cuts = fc.array(fc.nat(payload.length), { maxLength: 20 });
  await fc.assert(
    fc.property(cuts, async (places) => {
      const sorted = [0, ...places.sort((one, other) => one - other), payload.length];
      const pieces = sorted.map((from, at) => payload.subarray(from, sorted[at + 1]));
      const parts: Uint8Array[] = [];
      for await (const part of objectParts(made, pieces)) parts.push(part.slice());
      assert.equal(Buffer.compare(Buffer.concat(parts), once), 0);
    }),
    { numRuns: 30 },
  );
});

Deno.test("encodeObject() needs little memory and returns small parts", async () => {
  const made = object(40 << 20);
  const piece = patterned(1 << 20);
  let bytes = 0;
  const buffers = new Set<ArrayBufferLike>();
  for await (const part of objectParts(made, Array(40).fill(piece))) {
    assert.ok(part.length <= HEADER_BYTES + (1 << 20), `${part.length}`);
    bytes += part.length;
    buffers.add(part.buffer);
  }
  assert.equal(bytes, plainBytes(made));
  assert.equal(buffers.size, 1);
});

Deno.test("encodeObject() throws an error for too many or too few bytes", async () => {
  for (const bytes of [0, 10, P, 2 * P - 1]) {
    await assert.rejects(stored(object(bytes), new Uint8Array(bytes + 1)), RangeError);
    if (bytes > 0) {
      await assert.rejects(stored(object(bytes), new Uint8Array(bytes - 1)), RangeError);
    }
  }
});

Deno.test("readBlocks() returns the written data, at every boundary", async () => {
  for (const bytes of [1, P - 1, P, P + 1, 17 * P, 17 * P + 5]) {
    const payload = patterned(bytes);
    const store = new MemoryColdStore();
    await putObject(store, object(bytes), [payload]);
    assert.equal(Buffer.compare(await readAll(store, object(bytes)), payload), 0);
    await checkObject(store, object(bytes));
  }
  const store = new MemoryColdStore();
  await putObject(store, object(0), []);
  await checkObject(store, object(0));
});

Deno.test("the error for any damaged bit names the object and the block", async () => {
  const made = object(2 * P + 500);
  const bytes = await stored(made, patterned(made.bytes));
  for (let seed = 1; seed <= 150; seed++) {
    const random = new SimRandom(seed);
    const rotten = bytes.slice();
    const at = seed <= 30 ? seed * 4 : random.below(bytes.length);
    rotten[at] = (rotten[at] ?? 0) ^ (1 << random.below(8));
    const store = await storeWith(made, rotten);
    const error = await failsWith("corrupt", checkObject(store, made), objectKey(made));
    const block = Math.floor((at - HEADER_BYTES) / BLOCK_BYTES);
    assert.equal(
      error.offset,
      block < 0 ? 0 : plain(made).start(block),
      `seed ${seed}: ${at} ${error.message}`,
    );
    // Only reads of the damaged block fail.
    if (block < 0) assert.equal((await readAll(store, made)).length, made.bytes);
    else {
      await failsWith("corrupt", readBlocks(store, plain(made), block, 1), objectKey(made));
      const other = block === 0 ? 1 : 0;
      assert.equal((await readBlocks(store, plain(made), other, 1)).length, 1);
    }
  }
});

Deno.test("the error for a truncated object names the object and its end", async () => {
  const made = object(2 * P + 500);
  const bytes = await stored(made, patterned(made.bytes));
  for (const length of [bytes.length - 1, 2 * BLOCK_BYTES, BLOCK_BYTES + 5, 128, 127, 0]) {
    const store = await storeWith(made, bytes.subarray(0, length));
    const error = await failsWith("corrupt", readAll(store, made), objectKey(made));
    assert.equal(error.offset, length);
    await failsWith("corrupt", checkObject(store, made), objectKey(made));
    const passing = checkedParts("peer 2", plain(made), [bytes.subarray(0, length)]);
    const cut = await failsWith("corrupt", drained(passing), objectKey(made));
    assert.equal(cut.offset, length);
    assert.match(cut.message, /^peer 2: /);
  }
});

Deno.test("data of another object, or of another block, is rejected", async () => {
  const made = object(3 * P);
  const bytes = await stored(made, patterned(made.bytes));
  for (const other of [object(3 * P, 6), object(3 * P + 1), { ...made, group: 8 }]) {
    const foreign = await stored(other, patterned(other.bytes));
    const store = await storeWith(made, foreign);
    await failsWith("corrupt", readBlocks(store, plain(made), 1, 1));
    const error = await failsWith("corrupt", checkObject(store, made));
    assert.match(error.message, /header is that of another object: c0ffee/);
  }
  const swapped = bytes.slice();
  swapped.copyWithin(plain(made).start(0), plain(made).start(1), plain(made).start(2));
  await failsWith("corrupt", readBlocks(await storeWith(made, swapped), plain(made), 0, 1));
});

Deno.test("checkedParts() accepts a peer's copy, however it is split", async () => {
  const made = object(5 * P + 3);
  const payload = patterned(made.bytes);
  const from = new MemoryColdStore();
  const to = new MemoryColdStore();
  await putObject(from, made, [payload]);
  const key = objectKey(made);
  await to.put(
    key,
    plainBytes(made),
    checkedParts("peer", plain(made), storedParts(from, plain(made))),
  );
  assert.equal(Buffer.compare(await readAll(to, made), payload), 0);
  const bytes = await stored(made, payload);
  const crumbs = Array.from(
    { length: Math.ceil(bytes.length / 999) },
    (_, at) => bytes.subarray(at * 999, (at + 1) * 999),
  );
  assert.equal(await drained(checkedParts("peer", plain(made), crumbs)), bytes.length);
  const longer = checkedParts("peer", plain(made), [...crumbs, new Uint8Array(1)]);
  await failsWith("corrupt", drained(longer));
});

Deno.test("checkedParts() prevents storing damaged data", async () => {
  const made = object(2 * P);
  const bytes = await stored(made, patterned(made.bytes));
  bytes[bytes.length - 1] = (bytes[bytes.length - 1] ?? 0) ^ 1;
  const store = new MemoryColdStore();
  const putting = store.put(
    objectKey(made),
    bytes.length,
    checkedParts("peer", plain(made), [bytes]),
  );
  await assert.rejects(putting, ColdError);
  assert.equal(await store.stat(objectKey(made)), undefined);
});

async function drained(parts: AsyncIterable<Uint8Array>): Promise<number> {
  let bytes = 0;
  for await (const part of parts) bytes += part.length;
  return bytes;
}

function objectOf(bytes: number) {
  return { formation: "f0", group: 1, number: 2, term: 3, bytes };
}

/** Splits data into parts of odd lengths, some of them empty. */
function* piecesOf(payload: Uint8Array): Generator<Uint8Array> {
  for (let at = 0, size = 1; at < payload.length; at += size, size = (size * 7 + 3) % 9_973) {
    yield payload.subarray(at, at);
    yield payload.subarray(at, at + size);
  }
}

async function whole(payload: Uint8Array): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const part of objectParts(objectOf(payload.length), [payload])) {
    parts.push(part.slice());
  }
  return joined(parts);
}

Deno.test("plainRange() returns the same bytes as a store, for any range", async () => {
  const random = new SimRandom(1);
  for (const length of [0, 1, 65_532, 65_533, 200_000]) {
    const payload = random.bytes(length);
    const object = objectOf(length);
    const stored = await whole(payload);
    assert.equal(stored.length, plainBytes(object));
    for (const at of [0, 1, 127, 128, 129, 65_663, 65_664, 65_665, 131_199, 131_201]) {
      for (const size of [0, 1, 128, 65_536, 65_537, 150_000, stored.length]) {
        const [start, end] = [Math.min(at, stored.length), Math.min(at + size, stored.length)];
        const made = plainRange(object, piecesOf(payload), start, end - start);
        assert.deepEqual(made, stored.subarray(start, end), `${length}: ${start} to ${end}`);
      }
    }
  }
});

Deno.test("plainRange() throws an error for ranges outside of the object or its data", () => {
  const payload = new Uint8Array(100);
  assert.throws(() => plainRange(objectOf(100), [payload], 0, 1_000), RangeError);
  assert.throws(() => plainRange(objectOf(100), [payload], -1, 1), RangeError);
  assert.throws(() => plainRange(objectOf(101), [payload], 0, 200), RangeError);
});
