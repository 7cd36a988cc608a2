/** The TypeScript client against a real server. */

import assert from "node:assert/strict";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

interface Order {
  readonly item: string;
}

/** Publishes a snapshot without the client, at the end of the stream. */
async function publish(name: string, body: string): Promise<void> {
  const offset = (await ursula.stream(name).info())?.offset;
  const response = await fetch(`${server.url}/${name}/snapshot/${offset}`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body,
  });
  assert.equal(response.status, 204);
}

Deno.test("open() can start at a time, and last() says when messages were appended", async () => {
  for (const json of [undefined, "text"] as const) {
    const events = ursula.stream<unknown>(`shop/times-${json}`, { json });
    await events.create();
    await events.append(json ? "1" : 1);
    await new Promise((resolve) => setTimeout(resolve, 30));
    const since = new Date();
    await new Promise((resolve) => setTimeout(resolve, 30));
    await events.append(json ? "2" : 2);
    const { times, offsets } = await events.last(2);
    assert.ok((times[0] ?? since) < since && (times[1] ?? since) > since, `${times}`);
    const late: unknown[] = [];
    for await (const batch of events.open({ since }).batches()) {
      if (json) assert.equal(batch.offsets?.[0], offsets[1 + late.length] ?? batch.offsets?.[0]);
      late.push(...batch.messages);
      if (late.length === 1) void events.append(json ? "3" : 3);
      if (late.length === 2) break;
    }
    assert.deepEqual(late.map(Number), [2, 3]);
    const all = await Array.fromAsync(events.open({ since: "1h", live: false }));
    assert.deepEqual(all.map(Number), [1, 2, 3]);
  }
});

Deno.test("open() ends when the stream is closed, or with the signal's reason", async () => {
  const numbers = ursula.stream<number>("shop/numbers");
  await numbers.create();
  const reason = new Error("enough");
  const abort = new AbortController();
  const aborted = Array.fromAsync(numbers.open({ signal: abort.signal }));
  const whole = Array.fromAsync(numbers.open());
  await numbers.append(1);
  abort.abort(reason);
  await assert.rejects(aborted, reason);
  await numbers.close();
  assert.deepEqual(await whole, [1]);
  await assert.rejects(numbers.append(2), { code: "stream_closed", maybeApplied: false });
});

Deno.test("open() ends when the stream is deleted, also if there is a new one", async () => {
  const stream = ursula.stream<number>("shop/again");
  await stream.create();
  const messages = stream.open()[Symbol.asyncIterator]();
  await stream.append(1);
  assert.equal((await messages.next()).value, 1);
  await stream.delete();
  await stream.create();
  await stream.append(2);
  await assert.rejects(messages.next(), { code: "incarnation_mismatch" });
});

Deno.test("a reader starts again with a new snapshot", async () => {
  const edits = ursula.stream<string, string[]>("shop/document");
  await edits.create();
  await edits.append("a");
  await edits.append("b");
  let document: string[] = [];
  const seen: string[][] = [];
  const reader = edits.open({ onSnapshot: (state) => void (document = state) });
  for await (const edit of reader) {
    document.push(edit);
    seen.push(document.slice());
    if (edit === "b") {
      await edits.append("c");
      await publish("shop/document", `["a", "b", "C"]`);
      await edits.append("d");
    }
    if (edit === "d") break;
  }
  assert.deepEqual(seen, [["a"], ["a", "b"], ["a", "b", "C", "d"]]);
  await assert.rejects(Array.fromAsync(edits.open({ live: false })), { code: "snapshot_ignored" });
});

Deno.test("a snapshot is complete even if many messages follow it", async () => {
  const texts = ursula.stream<string, string>("shop/long");
  await texts.create();
  await texts.append("old");
  await publish("shop/long", `"state"`);
  const text = "x".repeat(1_000_000);
  for (let count = 0; count < 6; count++) await texts.append(text);
  const states: string[] = [];
  const reader = texts.open({ live: false, onSnapshot: (state) => void states.push(state) });
  assert.equal((await Array.fromAsync(reader)).length, 6);
  assert.deepEqual(states, ["state"]);
});

Deno.test("many JSON messages after a snapshot come from a normal read, each once", async () => {
  // Without `onSnapshot`, a reader first tries a normal read from the beginning.
  const inline = ["", "/bootstrap"], apart = [...inline, "", "/snapshot"];
  const cases = [[200, 1, inline], [2_000, 50, apart], [5, 100_000, apart]] as const;
  for (const [count, length, expectedRoutes] of cases) {
    const name = `shop/after-${count}`, texts = ursula.stream<string, string>(name);
    await texts.create();
    await texts.append("old");
    await publish(name, `"state"`);
    const sent = Array.from({ length: count }, (_, index) => `${index}`.padEnd(length));
    await Promise.all(sent.map((text) => texts.append(text)));
    const routes: string[] = [];
    const watched = new Ursula(server.url, {
      fetch(input, init) {
        routes.push(/\/(bootstrap|snapshot)/.exec(String(input))?.[0] ?? "");
        return fetch(input, init);
      },
    });
    const batches = await Array.fromAsync(watched.stream(name).open({ live: false }).batches());
    assert.deepEqual(batches.flatMap(({ snapshot }) => snapshot ?? []), [{ state: "state" }]);
    assert.deepEqual(batches.flatMap(({ messages }) => messages), sent);
    assert.deepEqual(routes.toSorted(), expectedRoutes.toSorted());
    assert.equal(batches.length, 1);
    assert.equal(batches.at(-1)?.offset, (await texts.info())?.offset);
  }
});

Deno.test("many messages of bytes after a JSON snapshot aren't joined", async () => {
  for (const contentType of ["application/octet-stream", "application/x-ndjson"]) {
    const name = `shop/after-${contentType.slice(-6)}`, stream = ursula.stream<Uint8Array>(name);
    await stream.create({ contentType });
    await stream.append(Uint8Array.of(1));
    await publish(name, `"state"`);
    const sent = Array.from({ length: 300 }, (_, index) => new Uint8Array(1_000).fill(index));
    await Promise.all(sent.map((bytes) => stream.append(bytes)));
    assert.deepEqual(await Array.fromAsync(stream.open({ live: false, onSnapshot() {} })), sent);
  }
});

Deno.test("append() with ifMatch fails if another writer was faster", async () => {
  const stream = ursula.stream<number>("shop/ifmatch");
  await stream.create();
  const { offset } = await stream.append(1);
  await stream.append(2, { ifMatch: offset });
  const late = stream.append(3, { ifMatch: offset });
  await assert.rejects(late, (error: UrsulaError) => {
    assert.equal(error.code, "offset_mismatch");
    assert.equal(error.maybeApplied, false);
    assert.ok(error.offset !== undefined && error.offset > offset);
    return true;
  });
  await stream.append(4);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), [1, 2, 4]);
});

Deno.test("a JSON message can be an array", async () => {
  const stream = ursula.stream<number[]>("shop/arrays");
  await stream.create();
  await stream.append([1, 2]);
  await stream.appendBatch([[3], [], [4, 5]]);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), [[1, 2], [3], [], [4, 5]]);
});

Deno.test("a stream of bytes accepts text, bytes, files and streams", async () => {
  const stream = ursula.stream<Uint8Array>("shop/bytes");
  await stream.create({ contentType: "text/plain" });
  await stream.append("a");
  await stream.append(new Uint8Array([98]));
  await stream.append(new Blob(["c", "d"]));
  const body = new Response("ef").body;
  assert.ok(body !== null);
  await stream.append(body);
  await stream.appendBatch(["g", new Uint8Array([104])]);
  const chunks = await Array.fromAsync(stream.open({ live: false }));
  assert.equal(await new Blob(chunks as Uint8Array<ArrayBuffer>[]).text(), "abcdefgh");
});

Deno.test("appendBatch() respects the limits, and returns the result of each message", async () => {
  const stream = ursula.stream<number>("shop/batch");
  await stream.create();
  const numbers = Array.from({ length: 1_300 }, (_, at) => at);
  const results = await stream.appendBatch(numbers);
  assert.equal(results.at(-1)?.offset, (await stream.info())?.offset);
  assert.equal(results.length, numbers.length);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), numbers);
  await stream.close();
  await assert.rejects(stream.appendBatch([1, 2]), (error: UrsulaError) => {
    assert.equal(error.code, "stream_closed");
    assert.equal(error.maybeApplied, false);
    assert.equal(error.results?.length, 2);
    return true;
  });
});

Deno.test("buckets and streams can be listed and deleted", async () => {
  const bucket = ursula.bucket("listed");
  assert.equal(await bucket.create(), true);
  assert.equal(await bucket.create(), false);
  await ursula.stream("listed/a/b").create({ ttlSeconds: 60 });
  await ursula.stream("listed/c").create({ contentType: "text/plain" });
  const [first, second] = await Array.fromAsync(bucket.streams());
  assert.equal(first?.name, "listed/a/b");
  assert.equal(second?.contentType, "text/plain");
  assert.deepEqual(
    (await Array.fromAsync(bucket.streams({ prefix: "c" }))).map(({ name }) => name),
    ["listed/c"],
  );
  assert.equal((await ursula.stream(first.name).info())?.ttlSeconds, 60);
  assert.deepEqual(await Array.fromAsync(ursula.buckets({ prefix: "li" })), ["listed"]);
  await assert.rejects(bucket.delete(), { code: "bucket_not_empty" });
  for await (const { name } of bucket.streams()) {
    assert.equal(await ursula.stream(name).delete(), true);
    assert.equal(await ursula.stream(name).delete(), false);
  }
  assert.equal(await bucket.delete(), true);
  assert.equal(await bucket.delete(), false);
  assert.equal(await ursula.stream("listed/c").info(), undefined);
  await assert.rejects(ursula.stream("listed/c").append(1), { code: "stream_not_found" });
});

Deno.test("open() starts with the oldest message that a limit has left", async () => {
  const stream = ursula.stream<number>("kept/a", { json: "text" });
  await stream.create({ maxBytes: 8, maxAgeSeconds: 60 });
  const saved = await stream.append(100);
  for (const number of [200, 300]) await stream.append(number);
  const read = async (from?: string) => {
    const batches = await Array.fromAsync(stream.open({ from, live: false }).batches());
    return batches.flatMap(({ messages, offsets }) =>
      messages.map((one, i) => [one, offsets?.[i]])
    );
  };
  const left = [["200", "00000000000000000004"], ["300", "00000000000000000008"]];
  await eventually(async () => (await read()).length <= 2, "retention has run", 60_000, 100);
  assert.deepEqual(await read(), left);
  // Nothing replaces the deleted messages, so the reader continues with the next one.
  assert.deepEqual(await read("00000000000000000000"), left);
  assert.equal(saved.offset, "00000000000000000004");
  await stream.retain({ maxAgeSeconds: 0 });
  const { maxAgeSeconds, maxBytes } = await stream.info() ?? {};
  assert.deepEqual([maxAgeSeconds, maxBytes], [undefined, 8]);
});

Deno.test("appendBatch() stores the valid messages around invalid ones, each with its offset", async () => {
  const stream = ursula.stream("shop/mixed-batch");
  await stream.create();
  const raw = ["{", ' [ 2, "ä" ]\r\n', "[]", '\uFEFF{ "a": 1 }', "[[]]"].map((text) =>
    new TextEncoder().encode(text)
  );
  const { results = [] }: UrsulaError = await stream.appendBatch([1, ...raw, [3]]).catch((error) =>
    error
  );
  assert.deepEqual(
    results.map((result) => "code" in result ? result.code : Number(result.offset)),
    [2, "invalid_json", 9, "empty_json_array", 17, 20, 24],
  );
});

Deno.test("delete() returns false for a deleted stream that still has a fork", async () => {
  const source = ursula.stream("forked-and-deleted/source");
  await source.create();
  await ursula.stream("forked-and-deleted/fork").create({ forkOf: source.name });
  assert.deepEqual([await source.delete(), await source.delete()], [true, false]);
});
