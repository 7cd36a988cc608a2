import assert from "node:assert/strict";
import { Api, fresh, offset, serve, start } from "../client.ts";
import { assertError, assertStatus, hasLiveReaders, pause } from "../expect.ts";
import { type Control, EventReader } from "../sse.ts";

const api = serve();

/** Less than the time between two keep-alives, each of which would begin the wait again. */
const AT_ONCE_MS_MAX = 12_000;

const sse = (path: string, query = "offset=-1") =>
  EventReader.open(`${api.url}${path}?${query}&live=sse`);

Deno.test("SSE returns existing data, then new data, each followed by a control event", async () => {
  const path = await api.create("text/plain", "a");
  await using reader = await sse(path);
  assertHeaders(reader.response);
  assert.equal(await reader.data(), "a");
  assertControl(await reader.control(), 1);
  for (let at = 2; at < 20; at++) {
    await api.append(path, "text/plain", String(at % 10));
    assert.equal(await reader.data(), String(at % 10));
    assertControl(await reader.control(), at);
  }
});

Deno.test("SSE at the tail sends a control event immediately", async () => {
  const path = await api.create("text/plain", "abc");
  for (const from of ["now", "3"]) {
    await using reader = await sse(path, `offset=${from}`);
    assertControl(await reader.control(AT_ONCE_MS_MAX), 3);
    await api.append(path, "text/plain", "d");
    assert.equal(await reader.data(), "d");
    await reader.control();
    await api.delete(path);
    await api.put(path, "text/plain", "abc");
  }
});

Deno.test("SSE sends binary data as base64 with a header", async () => {
  for (const type of ["application/octet-stream", "image/png", "application/x-protobuf"]) {
    const bytes = Uint8Array.from({ length: 1000 }, (_, at) => (at * 7) & 0xff);
    const path = await api.create(type, bytes);
    await using reader = await sse(path);
    assert.equal(reader.response.headers.get("stream-sse-data-encoding"), "base64");
    assert.deepEqual(fromBase64(await reader.data()), bytes);
    await reader.control();
    for (const size of [1, 2, 3, 4]) {
      await api.append(path, type, bytes.subarray(0, size));
      assert.deepEqual(fromBase64(await reader.data()), bytes.subarray(0, size));
      await reader.control();
    }
  }
});

Deno.test("responses with events begin in the same way, whatever they are about", async () => {
  const path = await api.create("application/json", "1");
  const targets = [`${path}?offset=-1&live=sse`, `/__ursula/live?stream=${path.slice(11)}`];
  for (const target of targets) {
    for (const accept of ["*/*", "text/event-stream"]) {
      // Only `fetch` sends a language by itself.
      const sent = { accept, "accept-language": "" };
      await using reader = await EventReader.open(api.url + target, sent);
      const charset = accept === "*/*" ? "; charset=utf-8" : "";
      const { headers } = reader.response;
      assert.equal(headers.get("content-type"), `text/event-stream${charset}`, target);
      assert.equal(headers.get("x-accel-buffering"), "no", target);
      const first = await reader.nextOrComment();
      assert.equal(first?.event, "comment");
      assert.ok((await reader.next())?.data);
    }
  }
});

Deno.test("SSE sends text and JSON unchanged", async () => {
  for (const type of ["text/plain", "text/event-stream", "application/json"]) {
    const path = await api.create(type);
    await using reader = await sse(path);
    assert.equal(reader.response.headers.get("stream-sse-data-encoding"), null, type);
    assert.match(reader.response.headers.get("content-type") ?? "", /^text\/event-stream/);
  }
});

Deno.test("SSE and long-polls get the same message in their own formats", async () => {
  await using server = await start();
  const api = new Api(() => server);
  const path = await api.create("application/json");
  // Readers get data in the order in which they started to wait. So try both orders.
  for (const [at, sseFirst] of [true, false].entries()) {
    const from = offset(at * 8);
    const poll = () => api.get(`${path}?offset=${from}&live=long-poll`);
    await hasLiveReaders(server, 0);
    const early = sseFirst ? undefined : poll();
    if (!sseFirst) await hasLiveReaders(server, 1);
    await using reader = await EventReader.open(`${api.url}${path}?offset=${from}&live=sse`);
    await reader.control();
    const late = sseFirst ? poll() : undefined;
    await hasLiveReaders(server, 2);
    await api.append(path, "application/json", `{"n": ${at}}`);
    assert.equal((await (early ?? late))?.text, `[{"n":${at}}]`);
    assert.equal(await reader.data(), `[{"n":${at}}]`);
    assert.equal((await reader.control()).streamNextOffset, offset(at * 8 + 8));
  }
});

Deno.test("SSE preserves line breaks, and streams can't create events", async () => {
  const text = "one\ntwo\n\nevent: control\ndata: {}\n\n: comment\nid: 7\n";
  const path = await api.create("text/plain", text);
  await using reader = await sse(path);
  assert.equal(await reader.data(), text);
  assertControl(await reader.control(), text.length);
  for (
    const evil of [
      "a\r\nevent: control\r\ndata: {}\r\n\r\nb",
      "a\r\revent: control\r\rb",
      "\n",
      "\r",
    ]
  ) {
    await api.append(path, "text/plain", evil);
    const data = await reader.data();
    assert.equal(data.replaceAll(/[\r\n]+/g, "\n"), evil.replaceAll(/[\r\n]+/g, "\n"));
    const control = await reader.control();
    assert.match(control.streamNextOffset, /^\d{20}$/);
  }
});

Deno.test("SSE never splits a character that was appended at once", async () => {
  const path = await api.create("text/plain");
  await using reader = await sse(path);
  await reader.control();
  const text = "é€😀".repeat(20_000);
  await api.append(path, "text/plain", text);
  let got = "";
  while (got.length < text.length) {
    got += await reader.data();
    await reader.control();
  }
  assert.equal(got, text);
});

Deno.test("SSE ends with streamClosed when the stream is closed", async () => {
  const path = await api.create("text/plain", "a");
  await using reader = await sse(path);
  assert.equal(await reader.data(), "a");
  await reader.control();
  await api.post(path, "text/plain", "b", { "stream-closed": "true" });
  assert.equal(await reader.data(), "b");
  assertClosed(await reader.control(), 2);
  assert.equal(await reader.next(), undefined);
});

Deno.test("SSE ends with streamClosed when the stream is closed without data", async () => {
  const path = await api.create("text/plain", "a");
  await using reader = await sse(path, "offset=now");
  await reader.control();
  await api.post(path, undefined, undefined, { "stream-closed": "true" });
  assertClosed(await reader.control(), 1);
  assert.equal(await reader.next(), undefined);
});

Deno.test("SSE of a closed stream returns the remaining data and ends", async () => {
  const path = await api.create("application/json", "[1,2]", { "stream-closed": "true" });
  {
    await using reader = await sse(path);
    assert.deepEqual(JSON.parse(await reader.data()), [1, 2]);
    assertClosed(await reader.control(), 4);
    assert.equal(await reader.next(), undefined);
  }
  await using reader = await sse(path, "offset=4");
  assertClosed(await reader.control(), 4);
  assert.equal(await reader.next(), undefined);
});

Deno.test("SSE ends without streamClosed when the stream is deleted", async () => {
  const path = await api.create("text/plain", "a");
  await using reader = await sse(path);
  assert.equal(await reader.data(), "a");
  await api.delete(path);
  for (const event of await reader.rest(AT_ONCE_MS_MAX)) {
    assert.doesNotMatch(event.data, /streamClosed/);
  }
});

Deno.test("SSE ends when the stream is soft-deleted", async () => {
  const path = await api.create("text/plain", "a");
  assertStatus(await api.put(fresh(), undefined, undefined, { "stream-forked-from": path }), 201);
  await using reader = await sse(path);
  assert.equal(await reader.data(), "a");
  await api.delete(path);
  for (const event of await reader.rest(AT_ONCE_MS_MAX)) {
    assert.doesNotMatch(event.data, /streamClosed/);
  }
});

Deno.test("SSE needs an existing stream, an offset, and a valid mode", async () => {
  const path = await api.create("text/plain", "a");
  assertError(await api.get(`${fresh()}?offset=0&live=sse`), "stream_not_found");
  assertError(await api.get(`${path}?live=sse`), "offset_required");
  assertError(await api.get(`${path}?offset=0&live=websocket`), "invalid_live");
});

Deno.test("responses with events have headers for proxies and caches", async () => {
  const path = await api.create("text/plain", "one", { "stream-closed": "true" });
  const { headers } = await api.get(`${path}?offset=-1&live=sse`);
  assert.equal(headers.get("x-accel-buffering"), "no");
  assert.match(headers.get("vary") ?? "", /\blast-event-id\b/);
  const id = { "last-event-id": "from another server" };
  assertError(await api.get(`${path}?offset=-1&live=sse`, id), "invalid_offset");
});

Deno.test("SSE sends text as UTF-8, or refuses it if its encoding is unknown", async () => {
  const texts = [
    ["iso-8859-1", [0x63, 0x61, 0x66, 0xe9]],
    ["utf-16", [0xff, 0xfe, 0x63, 0, 0x61, 0, 0x66, 0, 0xe9, 0]],
  ] as const;
  for (const [charset, values] of texts) {
    const bytes = new Uint8Array(values);
    const type = `text/plain; charset=${charset}`;
    const path = await api.create(type, bytes, { "stream-closed": "true" });
    const events = await api.get(`${path}?offset=-1&live=sse`);
    assert.match(events.text, /^data:café$/m, charset);
    assert.deepEqual((await api.get(path)).bytes, bytes);
  }
  const odd = await api.create("text/plain; charset=utf-7", "x");
  const refused = await api.get(`${odd}?offset=-1&live=sse`);
  assertError(refused, "invalid_live");
  assert.match(refused.text, /charset/);
});

Deno.test("the cursor never decreases, on one connection and after reconnects", async () => {
  const path = await api.create("text/plain", "a");
  let cursor = 0;
  let from = "-1";
  for (let round = 0; round < 8; round++) {
    const query = `offset=${from}${round === 0 ? "" : `&cursor=${cursor}`}`;
    await using reader = await sse(path, query);
    if (round === 0) await reader.data();
    let last = cursor;
    for (let at = 0; at < 3; at++) {
      if (at > 0) {
        await api.append(path, "text/plain", "x");
        await reader.data();
      }
      const control = await reader.control();
      const now = Number(control.streamCursor);
      if (at === 0) assert.ok(now > cursor, `${now} is not above ${cursor}`);
      assert.ok(now >= last, `${now} after ${last}`);
      last = now;
      from = control.streamNextOffset;
    }
    cursor = last;
    const polled = await api.get(`${path}?offset=0&live=long-poll&cursor=${cursor}`);
    const after = Number(polled.headers.get("stream-cursor"));
    assert.ok(after > cursor);
    cursor = after;
  }
});

Deno.test("an unknown cursor is rejected, or the response has a higher one", async () => {
  const path = await api.create("text/plain", "a");
  for (const cursor of ["", "abc", "-5", "0", "99999999999", "9007199254740991", "1".repeat(40)]) {
    const answer = await api.get(`${path}?offset=0&live=long-poll&cursor=${cursor}`);
    if (answer.status === 400) {
      assertError(answer, "invalid_cursor", cursor);
      continue;
    }
    assertStatus(answer, 200, cursor);
    const given = answer.headers.get("stream-cursor") ?? "";
    assert.match(given, /^\d+$/);
    if (/^\d+$/.test(cursor)) assert.ok(BigInt(given) > BigInt(cursor), `${given} for ${cursor}`);
  }
});

Deno.test("300 SSE readers of one stream get every message once and in order", async () => {
  const path = await api.create("text/plain");
  const readers = await Promise.all(Array.from({ length: 300 }, () => sse(path, "offset=now")));
  const texts = readers.map(async (reader) => {
    let text = "";
    while (text.length < 100) {
      const event = await reader.next();
      assert.ok(event, "ended early");
      if (event.event === "data") text += event.data;
    }
    return text;
  });
  let expected = "";
  for (let at = 0; at < 20; at++) {
    const message = `<${String(at).padStart(3, "0")}>`;
    expected += message;
    await api.append(path, "text/plain", message);
  }
  for (const text of await Promise.all(texts)) assert.equal(text, expected);
  await Promise.all(readers.map((reader) => reader[Symbol.asyncDispose]()));
});

Deno.test("a stream still works after a reader has disconnected", async () => {
  const path = await api.create("text/plain");
  for (let at = 0; at < 50; at++) {
    const reader = await sse(path, "offset=now");
    await reader[Symbol.asyncDispose]();
    await api.append(path, "text/plain", "x");
  }
  assert.equal((await api.get(path)).text.length, 50);
});

Deno.test("a reader that reconnects because of --sse-max-age misses nothing", async () => {
  await using server = await start({ memory: true, args: ["--sse-max-age", "1s"] });
  const url = `${server.url}${fresh()}`;
  const type = { "content-type": "text/plain" };
  await (await fetch(url, { method: "PUT", headers: type })).bytes();
  let expected = "";
  const writing = (async () => {
    for (let at = 0; at < 80; at++) {
      await (await fetch(url, { method: "POST", headers: type, body: `${at};` })).bytes();
      expected += `${at};`;
      await pause(40);
    }
  })();
  let text = "";
  let from = "-1";
  let connections = 0;
  while (!text.endsWith("79;")) {
    await using reader = await EventReader.open(`${url}?offset=${from}&live=sse`);
    connections++;
    for (let event = await reader.next(); event !== undefined; event = await reader.next()) {
      if (event.event === "data") text += event.data;
      else from = JSON.parse(event.data).streamNextOffset;
    }
  }
  await writing;
  assert.equal(text, expected);
  assert.ok(connections > 2, `${connections} connections`);
});

function assertHeaders(response: Response): void {
  assert.equal(response.status, 200);
  assert.match(response.headers.get("content-type") ?? "", /^text\/event-stream/);
  assert.equal(response.headers.get("content-encoding"), null);
}

function assertControl(control: Control, tail: number): void {
  assert.equal(control.streamNextOffset, offset(tail));
  assert.match(control.streamCursor ?? "", /^\d+$/);
  assert.equal(control.upToDate, true);
  assert.equal(control.streamClosed, undefined);
}

function assertClosed(control: Control, tail: number): void {
  assert.equal(control.streamNextOffset, offset(tail));
  assert.equal(control.streamClosed, true);
}

function fromBase64(text: string): Uint8Array {
  return Uint8Array.from(atob(text.replaceAll(/[\r\n]/g, "")), (unit) => unit.charCodeAt(0));
}
