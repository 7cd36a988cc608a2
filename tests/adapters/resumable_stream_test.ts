/** What `@ursula/adapters` has instead of `resumable-stream` and storages of Redis. */

import assert from "node:assert/strict";
import type { ResumableStreamContext } from "resumable-stream";
import { createUrsulaAdapter } from "../../adapters/ai_resumable_stream.ts";
import { createResumableStreamContext } from "../../adapters/resumable_stream.ts";
import { Ursula } from "../../client/mod.ts";
import { nodeFixture } from "../http/node.ts";
import { load } from "./libraries.ts";

const node = nodeFixture([]);

const model = (text: string) => () => ReadableStream.from([text]);

async function read(answer: ReadableStream<string> | null | undefined): Promise<string> {
  return answer ? (await Array.fromAsync(answer)).join("") : `${answer}`;
}

Deno.test("an answer continues after a reload, without its first characters", async () => {
  const ursula = new Ursula(node().url);
  const context: ResumableStreamContext = createResumableStreamContext({ ursula });
  const opened = Promise.withResolvers<void>();
  async function* words() {
    yield "Your tea ";
    await opened.promise;
    yield "is ready";
  }
  const first = await context.createNewResumableStream("tea", () => ReadableStream.from(words()));
  await first?.cancel();
  const again = await context.resumeExistingStream("tea", 5);
  opened.resolve();
  assert.equal(await read(again), "tea is ready");
  assert.equal(await context.hasExistingStream("tea"), "DONE");
  assert.equal(await context.resumableStream("tea", model("another")), null);
  assert.equal(await context.resumeExistingStream("cake"), undefined);
});

Deno.test("answers with other prefixes are separate", async () => {
  const ursula = new Ursula(node().url);
  const [kim, lee] = [
    createResumableStreamContext({ ursula, keyPrefix: "kim" }),
    createResumableStreamContext({ ursula, keyPrefix: "lee" }),
  ];
  assert.equal(await read(await kim.resumableStream("1", model("for Kim"))), "for Kim");
  assert.equal(await read(await lee.resumableStream("1", model("for Lee"))), "for Lee");
  await assert.rejects(lee.createNewResumableStream("1", model("")), /already an answer/);
});

Deno.test("an id with slashes never names a stream of another answer", async () => {
  const ursula = new Ursula(node().url);
  const context = createResumableStreamContext({ ursula, keyPrefix: "slashes", replace: true });
  await read(await context.createNewResumableStream("kim", model("for Kim")));
  await read(await context.createNewResumableStream("kim/~later", model("elsewhere")));
  assert.equal(await context.hasExistingStream("kim"), "DONE");

  const adapter = createUrsulaAdapter(ursula);
  await adapter.requestStop({ streamId: "slashes", generationId: "kim/1" });
  const chunks = model("text")(), written: Promise<unknown>[] = [];
  const waitUntil = (promise: Promise<unknown>) => void written.push(promise);
  await adapter.createStream({
    streamId: "slashes/kim/1/stop",
    generationId: "2",
    chunks,
    waitUntil,
  });
  await Promise.all(written);
  assert.equal(await ursula.stream("answers/slashes/kim/1/stop").info(), undefined);
});

Deno.test("an answer of ai-resumable-stream continues until somebody stops it", async () => {
  const adapter = createUrsulaAdapter(new Ursula(node().url));
  const id = { streamId: "chat-1", generationId: "answer-1" };
  assert.equal(await adapter.resumeStream({ streamId: "chat-1" }), null);
  const answer = new TransformStream<string, string>();
  const writer = answer.writable.getWriter();
  await adapter.createStream({ ...id, chunks: answer.readable });
  await adapter.onStopRequested({ ...id, onStop: () => void writer.close() });
  await writer.write("Your tea");
  const resumed = await adapter.resumeStream({ streamId: "chat-1" });
  await adapter.requestStop({ streamId: "chat-1" });
  assert.equal(await read(resumed), "Your tea");
  assert.equal(await adapter.resumeStream({ streamId: "chat-1" }), null);
});

Deno.test("resumableStream() continues an answer that has begun, without its first characters", async () => {
  const context = ours();
  const { readable, writable } = new TransformStream<string, string>();
  const first = await context.resumableStream("tea", () => readable);
  const again = await context.resumableStream("tea", model("Your coffee"), 5);
  await ReadableStream.from(["Your tea ", "is ready"]).pipeTo(writable);
  assert.deepEqual([await read(first), await read(again)], ["Your tea is ready", "tea is ready"]);
});

const { createResumableStreamContext: createOriginal } = await load("resumable-stream/generic");

/** The package itself, with as much of Redis as it uses. */
function original(): ResumableStreamContext {
  const values = new Map<string, string>(), listeners = new Map<string, (text: string) => void>();
  const done = <T>(value?: T) => Promise.resolve(value as T);
  const redis = {
    connect: done,
    subscribe: (name: string, hear: (text: string) => void) => done(void listeners.set(name, hear)),
    unsubscribe: (name: string) => done(listeners.delete(name)),
    publish: (name: string, text: string) => done(listeners.get(name)?.(text)),
    set: (name: string, value: string) => done(values.set(name, value)),
    get: (name: string) => done(values.get(name) ?? null),
    incr(name: string) {
      const count = Number(values.get(name) ?? 0) + 1;
      if (!count) return Promise.reject(new Error("ERR value is not an integer or out of range"));
      values.set(name, `${count}`);
      return done(count);
    },
  };
  return createOriginal({ waitUntil: null, publisher: redis, subscriber: redis });
}

const ours = (options = {}) =>
  createResumableStreamContext({
    ursula: new Ursula(node().url),
    keyPrefix: crypto.randomUUID(),
    ...options,
  });

/** An answer that the test writes. */
function answer() {
  const { readable, writable } = new TransformStream<string, string>();
  const end = (...texts: string[]) => ReadableStream.from(texts).pipeTo(writable);
  return { make: () => readable, end, writable };
}

const STORIES: Record<string, (context: ResumableStreamContext) => Promise<unknown[]>> = {
  async "an answer from its start to its end"(context) {
    const tea = answer(), seen: unknown[] = [];
    const look = async () => seen.push(await context.hasExistingStream("1"));
    await look();
    seen.push(await context.resumeExistingStream("1"));
    const first = await context.resumableStream("1", tea.make);
    await look();
    const others = [
      await context.resumableStream("1", model("another")),
      await context.resumeExistingStream("1"),
    ];
    await tea.end("Your ", "", "tea");
    for (const one of [first, ...others]) seen.push(await read(one));
    await look();
    return [...seen, await context.resumeExistingStream("1")];
  },
  async "a second answer after the first"(context) {
    const first = await read(await context.createNewResumableStream("1", model("tea")));
    const cake = answer(), second = await context.createNewResumableStream("1", cake.make);
    const state = await context.hasExistingStream("1");
    const resumed = await context.resumeExistingStream("1");
    await cake.end("cake");
    return [first, state, await read(second), await read(resumed)];
  },
  async "a second answer during the first"(context) {
    const tea = answer(), first = await context.createNewResumableStream("1", tea.make);
    const cake = answer(), second = await context.createNewResumableStream("1", cake.make);
    const resumed = await context.resumeExistingStream("1");
    await Promise.all([tea.end("tea"), cake.end("cake")]);
    return [await read(first), await read(second), await read(resumed)];
  },
  async "a function that throws"(context) {
    const broken = () => assert.fail("no model");
    return [await context.resumableStream("1", broken).catch(({ message }) => message)];
  },
};

for (const [name, story] of Object.entries(STORIES)) {
  Deno.test(`the adapter does what resumable-stream does: ${name}`, async () => {
    assert.deepEqual(await story(ours({ replace: true })), await story(original()));
  });
}

Deno.test("an id is free again after its function has thrown", async () => {
  const context = ours();
  await assert.rejects(context.resumableStream("1", () => assert.fail("no model")), /no model/);
  assert.equal(await read(await context.resumableStream("1", model("tea"))), "tea");
});

Deno.test("readers of both adapters get an error if the source of an answer breaks", async () => {
  const { error } = console, written: Promise<unknown>[] = [];
  const waitUntil = (promise: Promise<unknown>) => void written.push(promise);
  console.error = () => {};
  try {
    const context = ours({ waitUntil }), tea = answer(), cake = answer();
    const first = await context.createNewResumableStream("1", tea.make);
    const adapter = createUrsulaAdapter(new Ursula(node().url));
    const id = { streamId: "broken", generationId: "1" };
    await adapter.createStream({ ...id, chunks: cake.make(), waitUntil });
    const resumed = [await context.resumeExistingStream("1"), await adapter.resumeStream(id)];
    for (const { writable } of [tea, cake]) await writable.abort(new Error("overloaded"));
    await assert.rejects(read(first), /overloaded/);
    for (const one of resumed) await assert.rejects(read(one), /broken off/);
    await Promise.all(written);
  } finally {
    console.error = error;
  }
});
