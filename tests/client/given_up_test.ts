/** What clients learn of events that workers can't process. */

import assert from "node:assert/strict";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { publishAtOnce, sharedServer } from "./server.ts";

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
  const none = { waiting: 0, running: 0, failing: 0, givenUp: 0, lost: 0 };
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
  const id = `${(await stream.info())?.incarnation}.f`;
  assert.deepEqual(failed, [{
    id,
    status: "open",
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
  assert.deepEqual(await Array.fromAsync(packer.failed(), ({ status }) => status), ["resolved"]);
  assert.equal((await packer.retry()).events, 0);
  assert.equal((await packer.retry({ replay: true })).events, 1);
  assert.deepEqual([await packer.discard(id), await packer.discard(id)], [true, false]);
  assert.deepEqual(await packer.info(), idle);

  await stream.delete();
  const [gone] = await Array.fromAsync(packer.failed());
  assert.equal(gone?.message, undefined);
  await packer.delete();
  await assert.rejects(packer.retry(), { code: "SUBSCRIPTION_NOT_FOUND" });
});

Deno.test("a worker only gives up the event that fails, also right after a snapshot", async () => {
  const sorter = ursula.subscription("sorter");
  const deadLetterStream = "failures/sorter";
  await sorter.create({ pattern: "mail/*", wakeStream: "wakes/sorter", deadLetterStream });
  const letters = { "mail/many": [1, 0, 2], "mail/one": [0] };
  for (const [name, messages] of Object.entries(letters)) {
    const stream = ursula.stream<number>(name);
    await stream.create();
    await publishAtOnce(`${server.url}/${name}`, (await stream.append(9)).offset, "earlier");
    for (const message of messages) await stream.append(message);
  }
  const sorted: Record<string, unknown[]> = {};
  const stop = new AbortController();
  const work = sorter.work<number>(({ stream, snapshot, messages }) => {
    if (messages.includes(0)) throw new GiveUp("no address");
    (sorted[stream] ??= []).push(...snapshot ? [snapshot.state] : [], ...messages);
  }, { signal: stop.signal, onError: () => {} });
  await eventually(async () => (await sorter.info())?.waiting === 0, "all are done or given up");
  stop.abort();
  await work;
  assert.deepEqual(sorted, { "mail/many": ["earlier", 1, 2], "mail/one": ["earlier"] });
  assert.deepEqual(await Array.fromAsync(sorter.failed(), ({ message }) => message), [0, 0]);
});

Deno.test("a reader that a limit has overtaken gets messages one by one, and no rows", async () => {
  const stream = ursula.stream("rows/limited");
  await stream.create();
  await stream.fold.set("state-protocol", { compact: true });
  const changes = ["a", "b", "c", "d"].map((key) => (
    { type: "row", key, value: 1, headers: { operation: "insert" } }
  ));
  const { offset: from } = await stream.append(changes[0]);
  for (const change of changes.slice(1)) await stream.append(change);
  await stream.retain({ maxBytes: 2 * Number(from) });
  await eventually(async () => (await stream.last(4)).messages.length === 2, "two are deleted");
  const batches = stream.open({ from, maxBytes: 1, live: false }).batches();
  const found = await Array.fromAsync(batches, ({ messages }) => messages);
  assert.deepEqual(found, [[changes[2]], [changes[3]]]);
});
