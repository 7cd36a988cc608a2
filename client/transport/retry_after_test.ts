/** How long a request waits after `Retry-After`, with simulated time. */

import assert from "node:assert/strict";
import { clientOf, failure } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";

/** Returns how long each of 40 clients waits after one refusal. */
async function waitsAfter(
  retryAfter: string,
  retryMs: number,
  urls = ["http://one"],
): Promise<number[]> {
  using time = new VirtualTime();
  const waits: number[] = [];
  while (waits.length < 40) {
    const refusal = failure(503, "overloaded", { "retry-after": retryAfter });
    const { ursula } = clientOf([refusal, new Response(null, { status: 201 })], { urls, retryMs });
    const startMs = time.nowMs;
    await time.until(ursula.bucket("a").create());
    waits.push(time.nowMs - startMs);
  }
  return waits;
}

function assertSpread(waits: readonly number[], minMs: number, maxMs: number): void {
  assert.ok(waits.every((ms) => ms >= minMs && ms <= maxMs), `${waits}`);
  assert.ok(Math.max(...waits) - Math.min(...waits) > (maxMs - minMs) / 4, `${waits}`);
}

Deno.test("a request adds its backoff to Retry-After, which counts up to 60 seconds", async () => {
  assertSpread(await waitsAfter("1", 30_000), 1_000, 1_200);
  assertSpread(await waitsAfter("86400", Infinity), 60_000, 60_200);
});

Deno.test("a Retry-After in the past doesn't shorten the backoff", async () => {
  assertSpread(await waitsAfter("Thu, 01 Jan 1970 00:00:00 GMT", 30_000), 0, 200);
  assertSpread(await waitsAfter("-5", 30_000), 0, 200);
});

Deno.test("a request is retried within retryMs if Retry-After fits, but not its backoff", async () => {
  const waits = await waitsAfter("1", 1_050);
  assert.ok(waits.every((ms) => ms >= 1_000 && ms <= 1_050), `${waits}`);
});

Deno.test("a request tries the next node at once, despite Retry-After", async () => {
  assert.deepEqual(new Set(await waitsAfter("1", 1_050, ["http://a", "http://b"])), new Set([0]));
});
