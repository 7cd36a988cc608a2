/** Workers whose token function fails. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();

Deno.test("a worker without a token reports that, and can still be stopped", async () => {
  const direct = new Ursula(server.url);
  await direct.stream("tokenless/in").create();
  await direct.subscription("tokenless").create({
    pattern: "tokenless/in",
    wakeStream: "tokenless/wakes",
  });
  await direct.stream("tokenless/in").append(1);
  let isBroken = false;
  const token = () => isBroken ? assert.fail("logged out") : "any";
  const stop = new AbortController();
  const handler = async () => {
    isBroken = true;
    // This ends the worker's long-poll.
    await direct.stream("tokenless/wakes").append({});
    return "done";
  };
  const worker = new Ursula(server.url, { token, retryMs: Infinity }).subscription("tokenless");
  await worker.work(handler, {
    output: "tokenless/out",
    graceMs: 0,
    signal: stop.signal,
    onError: (error) => stop.abort(error),
  });
  assert.match(`${stop.signal.reason}`, /logged out/);
});
