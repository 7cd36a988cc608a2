import assert from "node:assert/strict";
import { durationsIn } from "./durations.ts";

Deno.test("durationsIn() adds up the tests of each file, without their steps", () => {
  const test = (name: string, file: string, seconds: number) =>
    `<testcase name="${name}" classname="./${file}" time="${seconds}" line="1" col="6">`;
  const first = test("one", "a.ts", 2) + test("one &gt; step", "a.ts", 2) + test("two", "b.ts", 1);
  assert.deepEqual(durationsIn([first, test("three", "b.ts", 1.5)]), [["b.ts", 2.5], ["a.ts", 2]]);
});
