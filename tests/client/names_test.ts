/** Names that look like routes, in the calls that the contract doesn't have. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { until } from "../contract/until.ts";
import { sharedServer } from "./server.ts";

const ursula = new Ursula((await sharedServer()).url);

Deno.test("create() makes a Yjs document in the default bucket", async () => {
  const stream = ursula.stream("names-document");
  assert.equal(await stream.create({ yjs: true }), true);
  assert.equal((await stream.fold.info())?.fold, "yjs");
});

Deno.test("a reader reports a gap in a stream that has no route for bootstraps", async () => {
  const stream = ursula.stream("v1/stream");
  await stream.create({ maxAgeSeconds: 1 });
  const { offset: from } = await stream.append(1);
  await stream.append(2);
  await until("retention has run", async () => (await stream.last(1)).messages.length === 0);
  await stream.retain({ maxAgeSeconds: 0 });
  await stream.append(3);
  const batches = await Array.fromAsync(stream.open({ from, live: false }).batches());
  assert.deepEqual(batches.map(({ messages, skipped }) => [messages, skipped]), [[[3], true]]);
});

Deno.test("a call without a route rejects, and doesn't throw", async () => {
  const stream = ursula.stream("v1/append-batch"), bucket = ursula.bucket("..");
  const calls = [
    stream.state(),
    stream.fold.info(),
    stream.fold.delete(),
    stream.cancel("key"),
    bucket.delete(),
    bucket.fold.delete(),
    bucket.deleteStreams({ prefix: "" }),
  ];
  await Promise.all(calls.map((call) => assert.rejects(call, TypeError)));
});
