import assert from "node:assert/strict";
import type { Unavailable } from "../../group/mod.ts";
import { patterned } from "../../tests/cold/expectations.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { Outgoing } from "../transport/outgoing.ts";
import { parseRange, snapshotBytes } from "./snapshots.ts";

function check(length: number, rows: readonly (readonly [header: string, expected: string])[]) {
  for (const [header, expected] of rows) {
    const found = parseRange(header, length);
    const text = typeof found === "object" ? `${found.from}..${found.to}` : String(found);
    assert.equal(text, expected, header);
  }
}

Deno.test("parseRange() reads a single range in all forms", () => {
  check(10, [
    ["bytes=0-0", "0..1"],
    ["bytes=0-9", "0..10"],
    ["bytes=3-5", "3..6"],
    ["Bytes= 3-5 ", "3..6"],
    ["bytes=3-", "3..10"],
    ["bytes=9-", "9..10"],
    ["bytes=3-99999999999999999999999", "3..10"],
    ["bytes=-3", "7..10"],
    ["bytes=-10", "0..10"],
    ["bytes=-11", "0..10"],
    ["bytes=007-08", "7..9"],
  ]);
});

Deno.test("parseRange() reports a range outside of the body", () => {
  check(10, [
    ["bytes=10-", "not_satisfiable"],
    ["bytes=10-20", "not_satisfiable"],
    ["bytes=99999999999999999999999-", "not_satisfiable"],
    ["bytes=-0", "not_satisfiable"],
  ]);
  check(0, [["bytes=0-", "not_satisfiable"], ["bytes=-1", "undefined"]]);
});

Deno.test("parseRange() ignores everything but a single range of bytes", () => {
  const headers = [
    "",
    "bytes",
    "bytes=",
    "bytes=-",
    "bytes=5-3",
    "bytes=a-b",
    "bytes=1-2,4-5",
    "bytes=1 - 2",
    "bytes=+1-2",
    "bytes=0x1-2",
    "items=0-1",
    "0-1",
  ];
  check(10, headers.map((header) => [header, "undefined"]));
  assert.equal(parseRange(null, 10), undefined);
});

const MIB = 1024 * 1024;

/** A snapshot whose pieces are fetched, and the offsets of these requests. */
function given(length: number, failure?: { readonly from: number; readonly result: Unavailable }) {
  const bytes = patterned(length);
  const asked: number[] = [];
  const fetch = (offset: number, wanted: number): Promise<Uint8Array | Unavailable> => {
    asked.push(offset);
    if (failure !== undefined && offset >= failure.from) return Promise.resolve(failure.result);
    return Promise.resolve(bytes.subarray(offset, offset + wanted));
  };
  return { asked, bytes, fetch, outgoing: new Outgoing(new SimClock(), 1024 * MIB) };
}

async function streamOf(body: ReturnType<typeof snapshotBytes>) {
  const found = await body;
  assert.ok(found instanceof ReadableStream);
  return found;
}

Deno.test("snapshotBytes() returns one piece as bytes, and several as a stream", async () => {
  const { bytes, fetch, outgoing } = given(3 * MIB + 5);
  assert.deepEqual(await snapshotBytes(outgoing, fetch, 7, 7), new Uint8Array(0));
  assert.deepEqual(await snapshotBytes(outgoing, fetch, 7, 9), bytes.subarray(7, 9));
  assert.deepEqual(await snapshotBytes(outgoing, fetch, 5, MIB + 5), bytes.subarray(5, MIB + 5));
  for (const [from, to] of [[0, 3 * MIB + 5], [1, 2 * MIB], [MIB, 3 * MIB]] as const) {
    const stream = await streamOf(snapshotBytes(outgoing, fetch, from, to));
    const whole = await new Response(stream).bytes();
    assert.ok(whole.every((byte, at) => byte === bytes[from + at]) && whole.length === to - from);
  }
});

Deno.test("snapshotBytes() fetches a piece when the client has taken the last one", async () => {
  const { asked, fetch, outgoing } = given(16 * MIB);
  const reader = (await streamOf(snapshotBytes(outgoing, fetch, 0, 16 * MIB))).getReader();
  const settled = () => new Promise((resolve) => setTimeout(resolve, 5));
  for (let taken = 0; taken < 4; taken++) {
    await settled();
    assert.ok(asked.length <= taken + 2, `${asked.length} asked for, ${taken} taken`);
    await reader.read();
  }
  await reader.cancel();
  await settled();
  assert.ok(asked.length <= 6);
});

Deno.test("snapshotBytes() counts its piece, which is only short while memory is", async () => {
  const { asked, fetch, outgoing } = given(16 * MIB), others = outgoing.holding();
  const reader = (await streamOf(snapshotBytes(outgoing, fetch, 0, 16 * MIB))).getReader();
  for (const [taken, length] of [[0, MIB], [9 * outgoing.bytesMax, MIB / 16], [0, MIB]] as const) {
    others.set(taken);
    assert.equal((await reader.read()).value?.length, length);
    assert.equal(outgoing.bytes, taken + length);
  }
  assert.equal(asked.length, 3);
  await reader.cancel();
  assert.equal(outgoing.bytes, 0);
});

Deno.test("snapshotBytes() returns an error for the first piece, and ends the body later", async () => {
  const result = { unavailable: "cold_unavailable" } as const;
  const first = given(3 * MIB, { from: 0, result });
  assert.deepEqual(await snapshotBytes(first.outgoing, first.fetch, 0, 3 * MIB), result);
  const later = given(3 * MIB, { from: 2 * MIB, result });
  const reader = (await streamOf(snapshotBytes(later.outgoing, later.fetch, 0, 3 * MIB)))
    .getReader();
  await reader.read();
  await reader.read();
  await assert.rejects(reader.read(), /cold_unavailable/);
});
