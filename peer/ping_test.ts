import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { decodePing, encodePing } from "./ping.ts";

Deno.test("decodePing() reads what encodePing() writes", () => {
  for (const draining of [false, true]) {
    for (const [at, reaches] of [[], [2], [3, 0xffff_ffff]].entries()) {
      const ping = { wallMs: 1_795_000_000_000.5, draining, versionUsed: at + 1, reaches };
      assert.deepEqual(decodePing(encodePing(ping)), ping);
    }
  }
});

Deno.test("decodePing() returns undefined for anything else", () => {
  const whole = encodePing({
    wallMs: 1,
    draining: true,
    versionUsed: 1,
    reaches: [2],
  });
  for (let length = 0; length < whole.length; length++) {
    const isShorterPing = length === whole.length - 4;
    const read = decodePing(whole.subarray(0, length));
    assert.equal(read !== undefined, isShorterPing, `${length} bytes`);
  }
  const nonsense = new Uint8Array(12);
  new DataView(nonsense.buffer).setFloat64(0, NaN, true);
  assert.equal(decodePing(nonsense), undefined);
});

Deno.test("the format of a ping never changes", () => {
  const ping = {
    wallMs: 1_767_225_600_000.5,
    draining: true,
    versionUsed: 1,
    reaches: [2, 300],
  };
  const hex = "000880aa6db7794201000000020000002c010000";
  assert.equal(Buffer.from(encodePing(ping)).toString("hex"), hex);
  const fromFullDisk = Buffer.from(hex, "hex").with(8, 3);
  assert.deepEqual(decodePing(fromFullDisk), ping, "0.11.0 sets another bit");
});

Deno.test("a ping says how full the memory is", () => {
  const ping = { wallMs: 1, draining: true, versionUsed: 1, reaches: [2] };
  const rows = [
    [1e5, 0, 0],
    [7e9, 0.99, 31 / 32],
    [2 ** 42, 1.25, 1.25],
    [1e6, 9, 63 / 32],
  ] as const;
  for (const [bytesMax, usedPart, known] of rows) {
    const sent = encodePing({ ...ping, memory: { bytesMax, usedPart } });
    const { memory, ...rest } = decodePing(sent) ?? assert.fail();
    assert.deepEqual([rest, memory?.usedPart], [ping, known]);
    assert.ok(memory && memory.bytesMax <= bytesMax && memory.bytesMax >= 0.999 * bytesMax);
  }
});
