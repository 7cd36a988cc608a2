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

const THROWN = { "an error": new Error("log in"), "a string": "log in" };

for (const [index, [what, thrown]] of Object.entries(THROWN).entries()) {
  Deno.test(`a handler's write uses up no attempt if its token function throws ${what}`, async () => {
    const bucket = `ended-${index}`;
    const direct = new Ursula(server.url);
    await direct.stream(`${bucket}/in`).create();
    const jobs = direct.subscription(bucket);
    await jobs.create({
      pattern: `${bucket}/in`,
      concurrency: 1,
      maxAttempts: 1,
      deadLetterStream: `${bucket}/dead`,
    });
    await direct.stream(`${bucket}/in`).append(1);
    let isLoggedIn = true;
    const token = () => isLoggedIn ? "any" : Promise.reject(thrown);
    const mails = new Ursula(server.url, { token, retryMs: 50 }).stream(`${bucket}/mails`);
    await mails.create();
    isLoggedIn = false;
    await assert.rejects(mails.appendBatch([1, 2]), (error) => error === thrown);
    const stop = new AbortController();
    const errors: unknown[] = [];
    const handler = async () => {
      await mails.append("sent").catch((error) => {
        errors.push(error);
        isLoggedIn = true;
        throw error;
      });
      stop.abort();
    };
    const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(20_000)]);
    await jobs.work(handler, { signal });
    assert.deepEqual(errors, [thrown]);
    assert.deepEqual((await mails.last(5)).messages, ["sent"]);
  });
}
