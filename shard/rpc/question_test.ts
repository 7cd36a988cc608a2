import assert from "node:assert/strict";
import { joinQuestions } from "./question.ts";

Deno.test("joinQuestions() has the rows of all tables", () => {
  assert.deepEqual(joinQuestions({ a: 1, b: 2 }, { c: 3 }), { a: 1, b: 2, c: 3 });
});

Deno.test("joinQuestions() throws when two tables have the same name", () => {
  assert.throws(() => joinQuestions({ a: 1 }, { b: 2 }, { a: 3 }), /two questions are called a$/);
});
