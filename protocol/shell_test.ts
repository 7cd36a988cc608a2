import assert from "node:assert/strict";
import * as fc from "fast-check";
import { needing } from "../tests/platform.ts";
import { quoted, quotedFor } from "./shell.ts";

Deno.test(needing("a POSIX shell", "quoted() makes each text one word of a shell"), async () => {
  const unit = fc.constantFrom(..."a1 \n'\"\\$()`*?[]{},;&|<>~#=!%-é");
  const texts = [
    "",
    "a $(echo b)",
    ...await fc.sample(fc.string({ unit }), { numRuns: 300, seed: 1 }),
  ];
  const args = ["-c", `printf '%s\\0' ${texts.map(quoted).join(" ")}`];
  const { stdout } = new Deno.Command("sh", { args }).outputSync();
  assert.deepEqual(new TextDecoder().decode(stdout).split("\0").slice(0, -1), texts);
});

Deno.test("quotedFor() uses no single quotes on Windows, and leaves out what it can't quote", () => {
  const rows = [
    ["C:\\ursula\\nodes.json", "C:\\ursula\\nodes.json"],
    ["C:\\my nodes.json", '"C:\\my nodes.json"'],
    ["a & b's", `"a & b's"`],
    ...["%PATH%", "$(a)", 'a" & b', "a b\\"].map((text) => [text, "…"]),
  ];
  for (const [text = "", word] of rows) assert.equal(quotedFor(true, text), word);
  assert.equal(quotedFor(false, "a b"), "'a b'");
});
