import assert from "node:assert/strict";
import { effectiveLimits, readLimits, within } from "./limits.ts";

const read = (value: unknown) => readLimits("limits", value);

Deno.test("readLimits() reads amounts in a time, and names a field that is wrong", () => {
  const { requests, bytes, bucketBytes } = read({
    requests: "50/10s",
    bytes: "1MiB/m",
    bucket_bytes: "2TiB",
  });
  assert.deepEqual(requests, { amount: 50, periodMs: 10_000 });
  assert.deepEqual([bytes, bucketBytes], [{ amount: 2 ** 20, periodMs: 60_000 }, 2 ** 41]);
  for (const requests of [10, "10", "0/s", "10/ms", "10/2d", "1.5/s", "1KiB/s", null]) {
    assert.throws(() => read({ requests }), /limits\.requests: expected .* such as 100\/s/);
  }
  assert.throws(() => read({ conections: 1 }), /did you mean connections/);
});

Deno.test("within() lets a claim lower the limits of its issuer, and never raise them", () => {
  const issuer = read({ connections: 5, requests: "600/m", bytes: "1MiB/s" });
  const claim = read({ connections: "none", requests: "5/s", bytes: "2MiB/s", bucket_bytes: 9 });
  const expected = read({ connections: 5, requests: "5/s", bytes: "1MiB/s", bucket_bytes: 9 });
  assert.deepEqual(within(claim, issuer), expected);
});

Deno.test("effectiveLimits() takes what a token leaves out from the options, and none lifts it", () => {
  const options = read({ connections: 5, requests: "10/s", bytes: "1MiB/s" });
  assert.deepEqual(effectiveLimits(read({ connections: 50, requests: "none" }), options), {
    connections: 50,
    requests: undefined,
    bytes: options.bytes,
    bucketBytes: undefined,
  });
});
