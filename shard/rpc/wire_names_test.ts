import assert from "node:assert/strict";
import { OUTCOMES } from "./call_codec.ts";
import type { Validator } from "./question.ts";
import { QUESTIONS } from "./questions.ts";

interface Row {
  readonly handle: unknown;
  readonly sent?: Record<"fields" | "result", Validator>;
}

/** The names in a field, with those of nested fields in braces. */
function namesIn({ parts }: Validator): string {
  if (parts === undefined) return "";
  const names = Object.entries(parts).map(([name, part]) => name + namesIn(part));
  return `{${names.sort().join(" ")}}`;
}

Deno.test("questions and results keep the names that nodes of other releases read", async () => {
  const questions = Object.entries<Row>(QUESTIONS).flatMap(([name, { sent }]) =>
    sent === undefined
      ? []
      : [`question ${name} ${namesIn(sent.fields)} -> ${namesIn(sent.result)}`]
  );
  const outcomes = Array.from(OUTCOMES, ([name, field]) => `outcome ${name} ${namesIn(field)}`);
  // Add new names to the file, but never change or remove one. Five fields of `read` have
  // other names on the wire, which the tests of `encodeQuestion()` check.
  const known = await Deno.readTextFile(new URL("./wire_names.txt", import.meta.url));
  const lines = [...questions, ...outcomes].map((line) => line.trimEnd());
  assert.deepEqual(lines.sort(), known.trimEnd().split("\n"));
});
