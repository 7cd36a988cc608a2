import assert from "node:assert/strict";
import { backoffMs } from "./backoff.ts";

const BACKOFF = { minMs: 100, maxMs: 500 };

Deno.test("backoffMs() doubles up to the maximum, however many failures there are", () => {
  const pauses = [1, 2, 3, 4, 5_000].map((failures) => backoffMs(BACKOFF, failures));
  assert.deepEqual(pauses, [100, 200, 400, 500, 500]);
});

Deno.test("backoffMs() takes up to half off at random", () => {
  const withChance = (value: number) =>
    backoffMs(BACKOFF, 2, { next: () => value, bytes: () => assert.fail() });
  assert.deepEqual([0, 0.5].map(withChance), [100, 150]);
});
