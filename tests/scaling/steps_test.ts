import assert from "node:assert/strict";
import { countSteps } from "./steps.ts";

function sumOf(text: string): number {
  let sum = 0;
  for (let at = 0; at < text.length; at++) sum += text.charCodeAt(at);
  return sum;
}

Deno.test("countSteps() counts the characters of a loop that has often run before", async () => {
  const text = "x".repeat(1_000);
  for (let round = 0; round < 3; round++) {
    for (let n = 0; n < 20_000; n++) sumOf(text);
    const steps = await countSteps(() => sumOf(text));
    assert.ok(steps >= 1_000 && steps < 1_100, `${steps} steps`);
  }
});
