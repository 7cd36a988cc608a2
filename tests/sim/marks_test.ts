import assert from "node:assert/strict";
import { findMarks, marksIn, unreachedByAll, watchMarks } from "./marks.ts";
import { sizeOf } from "./marks_example.ts";

Deno.test("watchMarks() returns the marks whose statements haven't run", async () => {
  const marks = findMarks(["tests/sim"]);
  assert.deepEqual(marks.map(({ name }) => name), ["large", "small", "unused"]);
  const unreached = await watchMarks(marks);
  await sizeOf(11, Promise.resolve());
  void sizeOf(1, new Promise(() => {}));
  assert.deepEqual((await unreached()).map(({ name }) => name), ["small", "unused"]);
});

Deno.test("findMarks() finds marks in the product, each with a name of its own", () => {
  const names = findMarks().map(({ name }) => name);
  assert.ok(names.length > 0);
  assert.deepEqual([...new Set(names)], names);
});

Deno.test("marksIn() refuses a mark behind code, which would never be reported", () => {
  const mark = "// mark: rare";
  assert.deepEqual(marksIn("a.ts", `  ${mark}\n  run();\n`), [{ path: "a.ts", name: "rare" }]);
  assert.throws(() => marksIn("a.ts", `\nrun(); ${mark}\n`), /a\.ts:2: .*line of its own/);
});

Deno.test("unreachedByAll() leaves out what any process has reached", () => {
  assert.deepEqual(unreachedByAll([["a", "b"], ["b", "c"]]), ["b"]);
});
