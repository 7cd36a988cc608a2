import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { sliceOf } from "../../stream/mod.ts";
import { PIECE_BYTES, PiecePool, written } from "./piece_pool.ts";

function filled(letter: string, ...lengths: number[]) {
  return lengths.map((length) => sliceOf(Buffer.alloc(length, letter)));
}

Deno.test("PiecePool.copy() returns exactly the bytes of the slices, also in used memory", () => {
  const pool = new PiecePool(8 * PIECE_BYTES);
  const all = [[3 * PIECE_BYTES], [1, PIECE_BYTES, 0, PIECE_BYTES / 2], [PIECE_BYTES - 1, 1], [9]];
  for (const [at, lengths] of all.entries()) {
    const slices = filled(String(at), ...lengths);
    const pieces = pool.copy(slices);
    assert.ok(Buffer.concat(pieces).equals(Buffer.concat(slices.map(({ slab }) => slab.bytes))));
    pieces.forEach(written);
  }
});

Deno.test("memory is only used again after written(), once, and up to the pool's size", () => {
  const pool = new PiecePool(2 * PIECE_BYTES);
  const first = pool.copy(filled("a", 4 * PIECE_BYTES));
  const reused = () =>
    pool.copy(filled("b", 4 * PIECE_BYTES))
      .filter((piece) => first.some(({ buffer }) => buffer === piece.buffer)).length;
  assert.equal(reused(), 0);
  for (const piece of [...first.slice(0, 1), ...first.slice(0, 1)]) written(piece);
  assert.equal(reused(), 1);
  first.forEach(written);
  assert.equal(reused(), 2);
  assert.equal(reused(), 0);
});
