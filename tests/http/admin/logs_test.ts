import assert from "node:assert/strict";
import { start } from "../client.ts";
import { eventually } from "../expect.ts";

Deno.test("--log-requests logs a line for each request of all shards", async () => {
  await using server = await start({
    memory: true,
    args: ["--core-count", "2", "--log-requests", "--log-format", "json"],
  });
  const url = `${server.url}/v1/stream/a`;
  const asked = 12;
  for (let i = 0; i < asked; i++) {
    // Use a new connection each time, so that both shards get requests.
    const headers = { "content-type": "text/plain", "connection": "close" };
    const answer = await fetch(`${url}?token=secret${i}`, { method: "PUT", headers });
    await answer.body?.cancel();
  }
  let log = "";
  // The log of the second shard takes a little longer.
  await eventually(async () => {
    log = await server.stderr();
    return log.split('"request"').length > asked;
  }, "each request has a line");
  const lines = log.trimEnd().split("\n").map((line) => JSON.parse(line));
  for (const line of lines) {
    assert.deepEqual(Object.keys(line).slice(0, 3), ["time", "level", "message"]);
  }
  const requests = lines.filter(({ message }) => message === "request");
  assert.equal(requests.length, asked);
  for (const { level, fields } of requests) {
    assert.equal(level, "info");
    assert.equal(fields.method, "PUT");
    assert.equal(fields.path, "/v1/stream/a");
    assert.match(fields.remote, /^127\.0\.0\.1:\d+$/);
    assert.ok(fields.shard === 0 || fields.shard === 1);
    assert.ok(fields.ms >= 0);
  }
  assert.doesNotMatch(log, /secret/);
});
