import assert from "node:assert/strict";
import { type Answer, fresh, offset, serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { EventReader } from "../sse.ts";

const api = serve();
const OCTETS = "application/octet-stream";

/** Reads all pages from the start to the tail. */
async function pages(path: string, query: string): Promise<Answer[]> {
  const all: Answer[] = [];
  let from = "-1";
  for (;;) {
    const answer = await api.get(`${path}?offset=${from}&${query}`);
    assertStatus(answer, 200);
    all.push(answer);
    const next = answer.headers.get("stream-next-offset") ?? "";
    if (answer.headers.get("stream-up-to-date") === "true") return all;
    assert.ok(next > from || from === "-1", "a page makes progress");
    assert.ok(answer.bytes.length > 0, "a page before the tail is not empty");
    from = next;
  }
}

Deno.test("max_bytes limits a read to whole messages, at least one", async () => {
  for (const type of [OCTETS, "text/plain; charset=utf-8"]) {
    const path = await api.create(type);
    const messages = ["aé€😀".repeat(50), "ß", "x".repeat(1000), "y", "z"];
    for (const message of messages) await api.append(path, type, message);
    const texts = async (query: string) => (await pages(path, query)).map((page) => page.text);
    assert.deepEqual(await texts("max_bytes=1"), messages);
    assert.deepEqual(await texts("max-bytes=2"), [...messages.slice(0, 3), "yz"]);
    assert.deepEqual(await texts("max_bytes=all"), [messages.join("")]);
  }
});

Deno.test("a read that ends before the tail has a link to the next page", async () => {
  const path = await api.create("text/plain", "abc");
  for (const message of ["def", "ghi"]) await api.append(path, "text/plain", message);
  let url = new URL(`${api.url}${path}?key=a%20b&offset=-1&max_bytes=4`);
  const texts: string[] = [];
  for (;;) {
    const answer = await api.get(url.pathname + url.search);
    texts.push(answer.text);
    const link = /^<(.*)>; rel="next"$/.exec(answer.headers.get("link") ?? "")?.[1];
    assert.equal(link === undefined, answer.headers.has("stream-up-to-date"));
    if (link === undefined) break;
    url = new URL(link, url);
  }
  assert.deepEqual(texts, ["abc", "def", "ghi"]);
  assert.match(url.search, /^\?offset=0+6&incarnation=[^&]+&key=a%20b&max_bytes=4$/);
});

Deno.test("max_bytes works for text with invalid UTF-8", async () => {
  const body = new Uint8Array([
    0xff,
    0xff,
    0x80,
    0x80,
    0x80,
    0x80,
    0x80,
    0x80,
    0x80,
    0xf0,
    0x9f,
    0xe2,
  ]);
  const path = await api.create("text/plain", body);
  for (const max of [1, 2, 3, 4]) {
    assert.deepEqual(joined(await pages(path, `max_bytes=${max}`)), body);
  }
});

Deno.test("max_bytes limits a read of JSON to whole messages, at least one", async () => {
  const messages = Array.from(
    { length: 50 },
    (_, at) => JSON.stringify({ at, pad: "x".repeat(at) }),
  );
  const path = await api.create("application/json", `[${messages.join(",")}]`);
  for (const max of [1, 20, 100, 1000]) {
    const all = await pages(path, `max_bytes=${max}`);
    for (const page of all) {
      assert.ok(page.bytes.length <= max + 2 || JSON.parse(page.text).length === 1);
    }
    const read = all.map((page) => page.text.slice(1, -1)).join(",");
    assert.equal(read, messages.join(","));
  }
});

Deno.test("max_bytes must be a positive number", async () => {
  const path = await api.create("text/plain", "abc");
  for (const max of ["0", "-1", "x", "", "1.5", "1e3"]) {
    assertError(await api.get(`${path}?max_bytes=${max}`), "invalid_max_bytes", max);
  }
});

Deno.test("a response has up to 4 MiB, even with a higher max_bytes", async () => {
  const path = await api.create(OCTETS);
  for (let at = 0; at < 9; at++) await api.append(path, OCTETS, new Uint8Array(1 << 20).fill(at));
  for (const query of ["", "?max_bytes=99999999"]) {
    const answer = await api.get(path + query);
    assert.equal(answer.bytes.length, 4 << 20);
    assert.equal(answer.headers.get("stream-next-offset"), offset(4 << 20));
    assert.equal(answer.headers.get("stream-up-to-date"), null);
  }
  const polled = await api.get(`${path}?offset=0&live=long-poll`);
  assert.equal(polled.bytes.length, 4 << 20);
  const all = joined(await pages(path, ""));
  for (let at = 0; at < 9; at++) assert.equal(all[at << 20], at);
});

Deno.test("SSE returns a lot of existing data in parts without gaps", async () => {
  const path = await api.create("text/plain");
  for (let at = 0; at < 6; at++) await api.append(path, "text/plain", String(at).repeat(1 << 20));
  await using reader = await EventReader.open(`${api.url}${path}?offset=-1&live=sse`);
  let text = "";
  let from = 0;
  while (text.length < 6 << 20) {
    const data = await reader.data();
    assert.ok(data.length <= 4 << 20);
    text += data;
    const control = await reader.control();
    assert.ok(Number(control.streamNextOffset) > from);
    from = Number(control.streamNextOffset);
    assert.equal(from, text.length);
    assert.equal(control.upToDate ?? false, text.length === 6 << 20);
  }
  for (let at = 0; at < 6; at++) assert.equal(text[(at << 20) + 5], String(at));
});

Deno.test("only a response that reaches the end says that the stream is closed", async () => {
  const path = await api.create("text/plain", "abc");
  await api.append(path, "text/plain", "def", { "stream-closed": "true" });
  const part = await api.get(`${path}?max_bytes=3`);
  assert.equal(part.headers.get("stream-closed"), null);
  assert.equal(part.headers.get("stream-up-to-date"), null);
  for (const query of ["", "?offset=3", "?offset=6", "?offset=now"]) {
    assert.equal((await api.get(path + query)).headers.get("stream-closed"), "true", query);
  }
});

Deno.test("all byte values are returned unchanged, for appends of any size", async () => {
  const path = await api.create(OCTETS);
  const parts: Uint8Array[] = [];
  for (const size of [1, 2, 255, 256, 4095, 4096, 4097, 65_535, 65_536, 65_537, 1_048_577]) {
    const part = Uint8Array.from({ length: size }, (_, at) => (at * 31 + size) & 0xff);
    parts.push(part);
    await api.append(path, OCTETS, part);
  }
  const all = joined(await pages(path, ""));
  assert.deepEqual(all, new Uint8Array(await new Blob(parts as BlobPart[]).arrayBuffer()));
});

Deno.test("reads contain every append that was acknowledged before", async () => {
  const path = await api.create("text/plain");
  let text = "";
  for (let at = 0; at < 100; at++) {
    await api.append(path, "text/plain", `${at},`);
    text += `${at},`;
    assert.equal((await api.get(path)).text, text);
  }
});

Deno.test("concurrent appends are all complete and have different offsets", async () => {
  const path = await api.create("text/plain");
  const tails = await Promise.all(
    Array.from(
      { length: 200 },
      (_, at) => api.append(path, "text/plain", `<${String(at).padStart(3, "0")}>`),
    ),
  );
  assert.equal(new Set(tails).size, 200);
  const text = (await api.get(path)).text;
  assert.equal(text.length, 1000);
  for (const [at, tail] of tails.entries()) {
    const end = Number(tail);
    assert.equal(text.slice(end - 5, end), `<${String(at).padStart(3, "0")}>`);
  }
});

Deno.test("HEAD has the same headers as GET, without a body", async () => {
  const path = await api.create("text/html; charset=utf-8", "abc", { "stream-ttl": "600" });
  const answer = await api.head(path);
  assertStatus(answer, 200);
  assert.equal(answer.text, "");
  assert.equal(answer.headers.get("content-type"), "text/html; charset=utf-8");
  assert.equal(answer.headers.get("stream-next-offset"), offset(3));
  assert.equal(answer.headers.get("stream-ttl"), "600");
  assert.equal(answer.headers.get("stream-closed"), null);
  await api.post(path, undefined, undefined, { "stream-closed": "true" });
  assert.equal((await api.head(path)).headers.get("stream-closed"), "true");
});

Deno.test("the default content type is application/octet-stream", async () => {
  const path = fresh();
  const answer = await api.put(path, undefined, new Uint8Array([1, 2]));
  assertStatus(answer, 201);
  assert.equal(answer.headers.get("content-type"), OCTETS);
  assert.equal((await api.get(path)).headers.get("content-type"), OCTETS);
});

Deno.test("a repeated PUT returns 200 with the same configuration and 409 with another one", async () => {
  const path = await api.create("text/plain", "abc");
  const again = await api.put(path, "text/plain", "other body");
  assertStatus(again, 200);
  assert.equal(again.headers.get("stream-next-offset"), offset(3));
  assert.equal((await api.get(path)).text, "abc");
  assertStatus(await api.put(path, "TEXT/PLAIN"), 200);
  assertError(
    await api.put(path, "text/plain", undefined, { "stream-closed": "true" }),
    "stream_exists",
  );
  await api.post(path, undefined, undefined, { "stream-closed": "true" });
  assertError(await api.put(path, "text/plain"), "stream_exists");
  assertStatus(await api.put(path, "text/plain", undefined, { "stream-closed": "true" }), 200);
});

Deno.test("one of many creates at the same time returns 201, and the others return 200", async () => {
  for (let round = 0; round < 10; round++) {
    const path = fresh();
    const answers = await Promise.all(
      Array.from({ length: 12 }, () => api.put(path, "text/plain", "once")),
    );
    assert.equal(answers.filter((answer) => answer.status === 201).length, 1);
    assert.equal(answers.filter((answer) => answer.status === 200).length, 11);
    assert.equal((await api.get(path)).text, "once");
  }
});

function joined(all: readonly Answer[]): Uint8Array {
  const bytes = new Uint8Array(all.reduce((sum, page) => sum + page.bytes.length, 0));
  let at = 0;
  for (const page of all) {
    bytes.set(page.bytes, at);
    at += page.bytes.length;
  }
  return bytes;
}

Deno.test("a GET with offset=now has all headers of HEAD, because caches turn one into the other", async () => {
  const settings = { "stream-ttl": "3600", "stream-max-age": "7d" };
  const input = await api.create("text/plain", "in");
  const path = await api.create("text/plain", "abc", settings);
  const written = { "stream-seq": "5", "stream-input": `${input} -1 ${offset(2)}~a.1` };
  assertStatus(await api.post(path, "text/plain", "d", written), 204);
  const query = `input=${encodeURIComponent(input)}`;
  const head = await api.head(`${path}?offset=now&${query}`);
  const get = await api.get(`${path}?offset=now&${query}`);
  const names = [...head.headers.keys()].filter((name) =>
    /^(stream-|cache-|content-type)/.test(name)
  );
  for (const name of names) assert.equal(get.headers.get(name), head.headers.get(name), name);
  const wanted = ["stream-ttl", "stream-max-age", "stream-bytes", "stream-seq", "stream-input"];
  assert.deepEqual(wanted.map((name) => get.headers.get(name)), [
    "3600",
    "604800",
    "4",
    "5",
    `${offset(2)}~a.1`,
  ]);
  assert.equal(get.text, "");
  assertError(await api.get(`${path}?offset=now&input=%2F`), "invalid_input");
  assertStatus(await api.get(`${path}?offset=-1&input=%2F`), 200);
});
