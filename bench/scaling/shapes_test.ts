import assert from "node:assert/strict";
import { nameOf, parseShape, SHAPES, slowdownOf } from "./shapes.ts";

Deno.test("slowdownOf() fits each shape into 1.2 real cores", () => {
  assert.deepEqual(SHAPES.map(slowdownOf), [2, 4, 7, 5, 10, 20, 10]);
});

Deno.test("parseShape() reads what nameOf() writes, and nothing else", () => {
  assert.deepEqual(SHAPES.map(nameOf).map(parseShape), SHAPES);
  for (const text of ["", "3", "0x4", "3x0", "3x4x", "3×4"]) {
    assert.throws(() => parseShape(text), /NODESxSHARDS/);
  }
});
