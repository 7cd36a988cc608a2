/** Appends with the TypeScript client and a real server. */

import assert from "node:assert/strict";
import { type Stream, Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

async function textStream(name: string): Promise<Stream<Uint8Array>> {
  const stream = ursula.stream<Uint8Array>(`append/${name}`);
  await stream.create({ contentType: "text/plain" });
  return stream;
}

/** A source whose values come from the test, and that detects when it is cancelled. */
function source<T>() {
  const cancelled = Promise.withResolvers<unknown>();
  let control: ReadableStreamDefaultController<T> | undefined;
  const stream = new ReadableStream<T>({
    start: (controller) => void (control = controller),
    cancel: cancelled.resolve,
  });
  return { stream, control: control as ReadableStreamDefaultController<T>, cancelled };
}

async function textOf(stream: Stream<Uint8Array>): Promise<string> {
  const bytes = await Array.fromAsync(stream.open({ live: false }));
  return await new Blob(bytes as Uint8Array<ArrayBuffer>[]).text();
}

Deno.test("readers get the chunks of a source while it is open", async () => {
  for (const contentType of ["text/plain", "application/json"]) {
    const stream = ursula.stream<unknown>(`append/live-${contentType.length}`);
    await stream.create({ contentType });
    const { stream: tokens, control } = source<string>();
    const appended = stream.append(tokens);
    const reader = stream.open()[Symbol.asyncIterator]();
    for (const token of ["Hello", " ", "world"]) {
      control.enqueue(token);
      const { value } = await reader.next();
      assert.equal(value instanceof Uint8Array ? new TextDecoder().decode(value) : value, token);
    }
    control.close();
    assert.equal((await appended).offset, (await stream.info())?.offset);
    await reader.return();
  }
});

Deno.test("if a source fails, earlier data is stored, and later appends come after it", async () => {
  const stream = await textStream("failure");
  const { stream: tokens, control } = source<string>();
  const failure = new Error("the model is overloaded");
  const appended = stream.append(tokens);
  const later = stream.append("!");
  control.enqueue("half an ");
  await stream.open()[Symbol.asyncIterator]().next();
  control.enqueue("answer");
  // An error discards values that weren't read yet.
  await new Promise((resolve) => setTimeout(resolve));
  control.error(failure);
  await assert.rejects(appended, failure);
  await later;
  assert.equal(await textOf(stream), "half an answer!");
});

Deno.test("a source stores nothing after a value that the server refuses", async () => {
  const stream = ursula.stream<unknown>("append/hole");
  await stream.create();
  const tooDeep = JSON.parse("[".repeat(1_100) + "]".repeat(1_100));
  const values = [1, 2, 3, tooDeep, 4, 5];
  await assert.rejects(stream.append(ReadableStream.from(values)), { code: "invalid_json" });
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), [1, 2, 3]);
});

Deno.test("a reader can stop a model by closing the stream", async () => {
  const stream = await textStream("stop");
  const { stream: tokens, control, cancelled } = source<string>();
  const aborted = Promise.withResolvers<void>();
  const appended = stream.append(({ signal }) => {
    signal.addEventListener("abort", () => aborted.resolve());
    return tokens;
  });
  control.enqueue("Well");
  // Closing or reloading a page must not stop the source.
  for await (const _ of ursula.stream("append/stop").open()) break;
  const closing = ursula.stream("append/stop").close();
  await assert.rejects(appended, { code: "stream_closed", maybeApplied: true });
  await Promise.all([aborted.promise, cancelled.promise, closing]);
  assert.equal(await textOf(stream), "Well");
  await stream.close();
});

Deno.test("a source ends when its stream is deleted or the caller aborts", async () => {
  const stream = await textStream("deleted");
  const first = source<string>();
  // They can fail before the deletion is answered.
  const appended = assert.rejects(stream.append(first.stream), { code: "stream_not_found" });
  first.control.enqueue("a");
  for await (const _ of stream.open()) break;
  await stream.delete();
  await appended;
  await first.cancelled.promise;

  const second = source<string>();
  await stream.create({ contentType: "text/plain" });
  const interrupted = assert.rejects(stream.append(second.stream), {
    code: /^(stream_not_found|incarnation_mismatch)$/,
  });
  second.control.enqueue("a");
  for await (const _ of stream.open()) break;
  await stream.delete();
  await stream.create({ contentType: "text/plain" });
  // If the client has already noticed the deletion, it has cancelled the source.
  if (second.control.desiredSize !== 0) second.control.enqueue("b");
  await interrupted;

  const stop = new AbortController();
  const [reading, waiting] = [source<string>(), source<string>()];
  const appends = [reading, waiting].map(({ stream: tokens }) =>
    assert.rejects(stream.append(tokens, { signal: stop.signal }), { name: "AbortError" })
  );
  reading.control.enqueue("b");
  for await (const _ of stream.open()) break;
  stop.abort();
  await Promise.all([...appends, reading.cancelled.promise, waiting.cancelled.promise]);
  await stream.append("c");
  assert.equal(await textOf(stream), "bc");
});

Deno.test("a source can be anything for `for await`, or empty", async () => {
  const numbers = ursula.stream<number>("append/numbers");
  await numbers.create();
  async function* count() {
    yield* [1, 2, 3];
    await Promise.resolve();
  }
  await numbers.append(count());
  await numbers.append(() => Promise.resolve(count()));
  const { offset } = await numbers.append(new ReadableStream({ start: (c) => c.close() }));
  assert.equal(offset, (await numbers.info())?.offset);
  assert.deepEqual(await Array.fromAsync(numbers.open({ live: false })), [1, 2, 3, 1, 2, 3]);
  await numbers.append(new Response("[4, 5]").body as ReadableStream<never>);
  assert.deepEqual((await numbers.last(2)).messages, [4, 5]);

  const values = [null, { json: "[6]" }, "a"];
  const others = ursula.stream<unknown>("append/values");
  await others.create();
  await others.append(ReadableStream.from(values));
  assert.deepEqual(await Array.fromAsync(others.open({ live: false })), values);
});

Deno.test("messages of a text never end inside of a character", async () => {
  const text = "é€😀";
  for (const chunks of [text.split(""), [...new TextEncoder().encode(text)]]) {
    const stream = await textStream(`characters-${chunks.length}`);
    const { stream: tokens, control } = source<string | Uint8Array>();
    const appended = stream.append(tokens);
    for (const chunk of chunks) {
      control.enqueue(typeof chunk === "string" ? chunk : new Uint8Array([chunk]));
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
    control.close();
    await appended;
    const { messages } = await stream.last(9);
    const decoder = new TextDecoder("utf-8", { fatal: true });
    assert.equal(messages.map((message) => decoder.decode(message)).join(""), text);
  }
});

Deno.test("messages are stored separately, and each append returns its end", async () => {
  const bytes = ursula.stream<Uint8Array>("append/whole");
  await bytes.create({ contentType: "application/octet-stream" });
  const reused = new Uint8Array(2);
  const appends = [1, 2, 3].map((value) => bytes.append(reused.fill(value)));
  const ends = await Promise.all(appends);
  const { messages, offsets, offset } = await bytes.last(9);
  assert.deepEqual(messages.map((message) => [...message]), [[1, 1], [2, 2], [3, 3]]);
  assert.deepEqual(ends.map((end) => end.offset), [...offsets.slice(1), offset]);

  const edits = ursula.stream<string, string>("append/ends", { json: "text" });
  await edits.create();
  const texts = [`{ "a\\" b" : 1 }`, ` "é {" `, "3"];
  const [first, second] = await Promise.all(texts.map((text) => edits.append(text)));
  const page = await edits.last(9);
  assert.deepEqual(page.messages, [`{"a\\" b":1}`, `"é {"`, "3"]);
  assert.deepEqual([first?.offset, second?.offset], page.offsets.slice(1));
});

Deno.test("close() comes after all appends, and can be repeated by everybody", async () => {
  const stream = await textStream("close");
  const appends = ["a", "b"].map((text) => stream.append(text));
  const { offset } = await stream.close();
  await Promise.all(appends);
  assert.equal(await textOf(stream), "ab");
  assert.deepEqual(await ursula.stream("append/close").close(), { offset });
  await assert.rejects(stream.append("c"), { code: "stream_closed" });
});
