/** Streams that are deleted and created again. Old and new messages must not be mixed. */

import assert from "node:assert/strict";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);
const MISMATCH = { code: "incarnation_mismatch" };

/** Creates the stream. Deletes an existing one first. */
async function fill(name: string, messages: readonly string[]): Promise<void> {
  const stream = ursula.stream<string>(name);
  await stream.delete();
  await stream.create();
  await Promise.all(messages.map((message) => stream.append(message)));
}

Deno.test("an offset with its incarnation isn't used in another stream", async () => {
  const stream = ursula.stream<string>("again/saved");
  await fill("again/saved", ["a", "b"]);
  const [batch] = await Array.fromAsync(stream.open({ live: false }).batches());
  assert.ok(batch !== undefined);
  const saved = { from: batch.offset, incarnation: batch.incarnation };
  await stream.append("c");
  assert.deepEqual(await Array.fromAsync(stream.open({ ...saved, live: false })), ["c"]);
  await fill("again/saved", ["d", "e", "f"]);
  await assert.rejects(Array.fromAsync(stream.open({ ...saved, live: false })), MISMATCH);
  await assert.rejects(Array.fromAsync(stream.open(saved)), MISMATCH);
});

Deno.test("an offset after the end of a new stream is an error", async () => {
  const stream = ursula.stream<string>("again/shorter");
  await fill("again/shorter", ["a", "b"]);
  const from = (await stream.info())?.offset;
  assert.deepEqual(await Array.fromAsync(stream.open({ from, live: false })), []);
  await fill("again/shorter", ["c"]);
  await assert.rejects(Array.fromAsync(stream.open({ from })), { code: "offset_beyond_tail" });
});

Deno.test("all open readers notice that there is a new stream", async () => {
  const stream = ursula.stream<string>("again/open");
  // More than one response.
  const old = Array(6).fill("old".repeat(300_000));
  await fill("again/open", old);
  const within = stream.open();
  const behind = within[Symbol.asyncIterator]();
  await behind.next();
  const atEnd = stream.open({ from: "now" }).batches();
  await atEnd.next();
  const waiting = atEnd.next();
  waiting.catch(() => {});
  await fill("again/open", old);
  const rest = async () => {
    for (let next; (next = await behind.next()) && !next.done;);
  };
  await assert.rejects(rest(), MISMATCH);
  await assert.rejects(waiting, (error: UrsulaError) => {
    assert.match(error.code, /stream_not_found|incarnation_mismatch/);
    return true;
  });
});

Deno.test("older pages don't come from another stream", async () => {
  const stream = ursula.stream<string>("again/pages");
  await fill("again/pages", ["a", "b", "c"]);
  const { messages, start: before, incarnation } = await stream.last(1);
  assert.deepEqual(messages, ["c"]);
  assert.deepEqual((await stream.last(1, { before, incarnation })).messages, ["b"]);
  await fill("again/pages", ["d", "e", "f"]);
  await assert.rejects(stream.last(1, { before, incarnation }), MISMATCH);
});

Deno.test("a claim doesn't get the events of a stream that has replaced its own", async () => {
  const subscription = ursula.subscription("again");
  await subscription.create({ pattern: "claimed/*", wakeStream: "wakes/again" });
  await fill("claimed/1", ["a"]);
  const claim = () => eventually(() => subscription.claim(), "there is a claim", 60_000);
  const wake = await claim();
  await fill("claimed/1", ["b", "c"]);
  const got: unknown[] = [];
  await wake.process(({ messages }) => got.push(...messages));
  assert.equal(got.length, 0);
  await (await claim()).process(({ messages }) => got.push(...messages));
  assert.deepEqual(got, ["b", "c"]);
});
