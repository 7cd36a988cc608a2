import assert from "node:assert/strict";
import { toOffset } from "../encoding/offsets.ts";
import { OffsetMemory } from "./offset_memory.ts";

Deno.test("OffsetMemory keeps the last 256 offsets, and a repeated one takes no room", () => {
  const memory = new OffsetMemory();
  for (let at = 0; at <= 256; at++) memory.note(toOffset(at), "a");
  for (let poll = 0; poll < 1_000; poll++) memory.note(toOffset(256), "a");
  const found = [0, 1, 256, 257].map((at) => memory.forState(toOffset(at)));
  assert.deepEqual(found, [undefined, "a", "a", undefined]);
});

Deno.test("OffsetMemory keeps both ends of a long page, and nothing older", () => {
  const memory = new OffsetMemory(), offsets = Array.from({ length: 999 }, (_, at) => toOffset(at));
  memory.note(toOffset(5), "old");
  memory.keep({ offsets, offset: toOffset(999), incarnation: "new" });
  const found = [0, 5, 998, 999].map((at) => memory.forState(toOffset(at)));
  assert.deepEqual(found, ["new", undefined, "new", "new"]);
});

Deno.test("OffsetMemory prefers a read to the end that an earlier refusal has named", () => {
  const memory = new OffsetMemory(), end = toOffset(4);
  memory.noteEnd(end, "a");
  assert.deepEqual([memory.forAppend(end), memory.forState(end)], ["a", undefined]);
  memory.note(end, "b");
  assert.equal(memory.forAppend(end), "b");
});
