import assert from "node:assert/strict";
import * as fc from "fast-check";
import { anyCharacter } from "../tests/fixtures/characters.ts";
import { formatOffset, OFFSET_BEYOND_ANY_TAIL, parseOffset } from "./offset.ts";

Deno.test("formatOffset() pads to 20 digits", () => {
  assert.equal(formatOffset(0), "00000000000000000000");
  assert.equal(formatOffset(1234), "00000000000000001234");
  assert.equal(formatOffset(Number.MAX_SAFE_INTEGER), "00009007199254740991");
});

Deno.test("parseOffset() reads what formatOffset() writes", async () => {
  await fc.assert(fc.property(fc.maxSafeNat(), (offset) => {
    const text = formatOffset(offset);
    assert.equal(text.length, 20);
    assert.equal(parseOffset(text), offset);
  }));
});

Deno.test("formatOffset() returns texts that sort like numbers", async () => {
  await fc.assert(fc.property(fc.maxSafeNat(), fc.maxSafeNat(), (a, b) => {
    assert.equal(formatOffset(a) < formatOffset(b), a < b);
  }));
});

Deno.test("parseOffset() reads every accepted form", () => {
  const rows: [string, number | string][] = [
    ["-1", "start"],
    ["now", "now"],
    ["0", 0],
    ["7", 7],
    ["00000000000000000007", 7],
    ["0000000000000000_0000000000000042", 42],
    ["0000000000000001_0000000000000000", OFFSET_BEYOND_ANY_TAIL],
    ["9007199254740993", OFFSET_BEYOND_ANY_TAIL],
    ["99999999999999999999", OFFSET_BEYOND_ANY_TAIL],
    ["0000000000000000_9999999999999999", OFFSET_BEYOND_ANY_TAIL],
  ];
  for (const [text, expected] of rows) assert.equal(parseOffset(text), expected, text);
});

Deno.test("parseOffset() refuses everything else", () => {
  const refused = [
    "",
    "-",
    "-2",
    "--1",
    "Now",
    "now ",
    "+1",
    "1.0",
    "1e3",
    "0x10",
    "0,1",
    "0 1",
    "0/1",
    "000000000000000000000",
    "0_0",
    "0000000000000000_000000000000004",
    "0000000000000000-0000000000000042",
    "000000000000000a_0000000000000042",
    "0000000000000000_00000000000000x2",
    "٣",
  ];
  for (const text of refused) assert.equal(parseOffset(text), undefined, text);
});

Deno.test("parseOffset() never throws", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: anyCharacter, maxLength: 40 }), (text) => void parseOffset(text)),
  );
});
