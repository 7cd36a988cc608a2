/** What clients learn of events that workers can't process. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

Deno.test("programs see events that were given up, and retry them", async () => {
  const packer = ursula.subscription("packer");
  assert.equal(await packer.info(), undefined);
  const wakeStream = "wakes/packer", deadLetterStream = "failures/packer";
  await packer.create({ pattern: "parcels/*", wakeStream, deadLetterStream, maxAttempts: 1 });
  const stream = ursula.stream<{ item: string }>("parcels/1");
  await stream.create();
  for (const item of ["tea", "glass", "cups"]) await stream.append({ item });
  const messages = { waiting: 0, running: 0, failed: 0 };
  const none = { waiting: 0, running: 0, failing: 0, givenUp: 0 };
  const idle = { ...none, messages, lastError: undefined, failingSince: undefined };
  assert.deepEqual(await packer.info(), {
    ...idle,
    waiting: 1,
    messages: { ...messages, waiting: 3 },
  });

  const packed: string[] = [];
  let isCareful = false;
  const stop = new AbortController();
  const work = packer.work<{ item: string }>(({ messages }) => {
    for (const { item } of messages) {
      if (item === "glass" && !isCareful) throw new Error("it is broken");
    }
    packed.push(...messages.map(({ item }) => item));
  }, { signal: stop.signal, onError: () => {} });
  await eventually(() => Promise.resolve(packed.includes("cups")), "the others are packed");
  const isIdle = async () => (await packer.info())?.running === 0;
  await eventually(isIdle, "the worker has acknowledged everything");
  assert.deepEqual(await packer.info(), {
    ...idle,
    givenUp: 1,
    messages: { ...messages, failed: 1 },
  });

  const failed = await Array.fromAsync(packer.failed<{ item: string }>());
  assert.deepEqual(failed, [{
    stream: "parcels/1",
    message: { item: "glass" },
    error: "Error: it is broken",
    attempts: 1,
  }]);
  isCareful = true;
  const { events, offset } = await packer.retry();
  assert.equal(events, 1);
  await eventually(() => Promise.resolve(packed.includes("glass")), "it is packed, too");
  await eventually(isIdle, "the worker has acknowledged it");
  assert.deepEqual(await packer.info(), idle);
  assert.deepEqual(await Array.fromAsync(packer.failed({ from: offset })), []);
  assert.equal((await packer.retry({ from: offset })).events, 0);
  stop.abort();
  await work;

  await stream.delete();
  const [gone] = await Array.fromAsync(packer.failed());
  assert.equal(gone?.message, undefined);
  await packer.delete();
  await assert.rejects(packer.retry(), { code: "SUBSCRIPTION_NOT_FOUND" });
});
