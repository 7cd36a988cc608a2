/** Events that are deleted before a worker has processed them. */

import assert from "node:assert/strict";
import { givenJobs, JOBS } from "../../tests/fixtures/jobs.ts";

const STREAM = "/v1/stream/jobs/a";
const MAX_AGE = { "stream-max-age": "2s" };

for (const concurrency of [undefined, 2]) {
  for (const limit of [MAX_AGE, { "stream-ttl": "2" }]) {
    const name = `${Object.keys(limit)}, ${concurrency ? "with" : "without"} concurrency`;
    Deno.test(`only events that no worker finishes are lost (${name})`, async () => {
      await using node = await givenJobs({ concurrency, lease_ttl_ms: 15_000 });
      const lostAfter = async (ms: number): Promise<number> => {
        await node.clock.run(ms);
        return (await node.json("GET", `${JOBS}?limit=0`)).messages_lost;
      };
      await node.json("PUT", "/v1/stream/jobs/cancelled", [1], limit);
      await node.json("DELETE", "/v1/stream/jobs/cancelled");
      await node.json("PUT", "/v1/stream/jobs/slow", [1, 2], limit);
      const slow = await node.claim() ?? assert.fail();
      assert.equal(await lostAfter(10_000), 0);
      await slow.end();
      assert.equal(await lostAfter(3_000), 0);

      await node.json("PUT", "/v1/stream/jobs/crashed", [1, 2], limit);
      await node.claim();
      assert.deepEqual([await lostAfter(10_000), await lostAfter(10_000)], [0, 2]);
      await node.json("PUT", STREAM, [1, 2, 3], limit);
      assert.equal(await lostAfter(10_000), 5);
      const { last_lost_at, last_lost_stream } = await node.json("GET", JOBS);
      assert.equal(last_lost_stream, "jobs/a");
      assert.ok(node.clock.wallMs() - Date.parse(last_lost_at) < 10_000);
    });
  }
}

Deno.test("events behind a worker that hangs are lost at once, and its next claim says so", async () => {
  await using node = await givenJobs({ concurrency: 2 });
  await node.json("PUT", STREAM, [1], MAX_AGE);
  const hanging = await node.claim();
  await node.clock.run(1_500);
  await node.json("POST", STREAM, [2, 3]);
  await node.clock.run(10_000);
  const { messages_lost, streams } = await node.json("GET", `${JOBS}?limit=0`);
  assert.deepEqual([messages_lost, streams], [2, []]);
  await hanging?.end();
  await node.json("POST", STREAM, 4);
  assert.equal((await node.claim())?.stream.lost_bytes, 6);
});

Deno.test("webhooks report losses once there are some", async () => {
  const webhook = { url: "https://hooks.example/" };
  await using node = await givenJobs({ type: "webhook", webhook, wake_stream: undefined });
  await node.json("PUT", STREAM, [1, 2], MAX_AGE);
  await node.json("PUT", "/v1/stream/jobs/b", [1]);
  await node.clock.run(20_000);
  assert.deepEqual([node.sent[0]?.messages_lost, node.sent.at(-1)?.messages_lost], [undefined, 2]);
});
