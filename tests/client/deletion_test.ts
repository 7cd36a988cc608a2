/** What `deleteStreams()` says about the data that forks keep. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const { url } = await sharedServer();

/** Returns a bucket that erases data, and in which `kim/a` has a fork. @param check replaces the check */
async function forkedBucket(check?: (asked: URL) => Response | Promise<Response>) {
  const name = `forks-${crypto.randomUUID()}`;
  const ursula = new Ursula(url, {
    retryMs: Infinity,
    async fetch(input, init) {
      const asked = new URL(String(input));
      if (asked.pathname === `/${name}`) return Response.json({ erased_within_ms: 1_000 });
      return await (check && asked.searchParams.has("deleted") ? check(asked) : fetch(input, init));
    },
  });
  for (const stream of ["kim/a", "kim/b"]) await ursula.stream(`${name}/${stream}`).create();
  await ursula.stream(`${name}/fork`).create({ forkOf: `${name}/kim/a` });
  return ursula.bucket(name);
}

Deno.test("deleteStreams() names the streams that forks keep, and has no date for them", async () => {
  const bucket = await forkedBucket();
  for (const expected of [2, 0]) {
    const { deleted, keptForForks, erasedBy } = await bucket.deleteStreams({ prefix: "kim/" });
    assert.deepEqual([deleted, erasedBy], [expected, undefined]);
    assert.deepEqual(keptForForks, [`${bucket.name}/kim/a`]);
  }
  for (const which of [{ prefix: "kim", exact: true }, { prefix: "" }]) {
    const { keptForForks, erasedBy } = await bucket.deleteStreams(which);
    assert.equal(keptForForks, undefined);
    assert.ok(erasedBy instanceof Date);
  }
});

const refusal = (status: number, code: string) => () =>
  Response.json({ error: { code, message: code } }, { status });

const CHECKS = {
  "the token may not check": refusal(403, "forbidden"),
  "an older node leads a group": refusal(503, "no_leader"),
  "the server ignores the parameter": (asked: URL) => {
    asked.searchParams.delete("deleted");
    return fetch(asked);
  },
};

for (const [what, check] of Object.entries(CHECKS)) {
  Deno.test(`deleteStreams() succeeds without a date if ${what}`, async () => {
    const bucket = await forkedBucket(check);
    const { deleted, erasedBy, forksUnchecked } = await bucket.deleteStreams({ prefix: "kim/" });
    assert.deepEqual([deleted, erasedBy], [2, undefined]);
    assert.ok(forksUnchecked instanceof Error);
  });
}
