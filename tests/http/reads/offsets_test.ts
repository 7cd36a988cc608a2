import assert from "node:assert/strict";
import { Api, offset, serve, start } from "../client.ts";
import { assertError, assertStatus, hasLiveReaders } from "../expect.ts";

const api = serve();

Deno.test("offsets can have 1 to 20 digits or the format of the reference server", async () => {
  const path = await api.create("text/plain", "abcdef");
  for (
    const form of ["2", "02", offset(2), "0000000000000000_0000000000000002", "0".repeat(18) + "2"]
  ) {
    const answer = await api.get(`${path}?offset=${form}`);
    assertStatus(answer, 200, form);
    assert.equal(answer.text, "cdef", form);
    assert.equal(answer.headers.get("stream-next-offset"), offset(6));
  }
  for (const start of ["", "?offset=-1", "?offset=0"]) {
    assert.equal((await api.get(path + start)).text, "abcdef");
  }
});

Deno.test("every offset of the server has 20 digits", async () => {
  const path = await api.create("text/plain", "abc");
  const tail = await api.append(path, "text/plain", "d");
  assert.match(tail, /^\d{20}$/);
  for (
    const answer of [await api.get(path), await api.head(path), await api.put(path, "text/plain")]
  ) {
    assert.equal(answer.headers.get("stream-next-offset"), offset(4));
  }
});

Deno.test("an invalid offset returns 400", async () => {
  const path = await api.create("text/plain", "abc");
  const wrong = [
    "",
    "abc",
    "-2",
    "-0",
    "+1",
    "1.0",
    "0x1",
    "1e1",
    "%201",
    "1%20",
    "NOW",
    "%00",
    "1,2",
    "1".repeat(21),
    "0_0",
    "0000000000000000_000000000000000",
    "0000000000000000_00000000000000000",
    "000000000000000a_0000000000000000",
    "../../etc/passwd",
    "%F0%9F%98%80",
    "x".repeat(4_000),
  ];
  for (const text of wrong) {
    for (const live of ["", "&live=long-poll", "&live=sse"]) {
      const answer = await api.get(`${path}?offset=${text}${live}`);
      assertError(answer, "invalid_offset", text.slice(0, 40) + live);
    }
  }
});

Deno.test("an offset after the end is an error, also for live reads", async () => {
  const text = await api.create("text/plain", "abc");
  const json = await api.create("application/json", "[1]");
  const closed = await api.create("text/plain", "abc");
  await api.post(closed, undefined, undefined, { "stream-closed": "true" });
  for (const [path, end] of [[text, 3], [json, 2], [closed, 3]] as const) {
    assertStatus(await api.get(`${path}?offset=${end}`), 200);
    for (const from of [`${end + 1}`, "1000000", offset(99), "9007199254740990"]) {
      for (const live of ["", "&live=long-poll", "&live=sse"]) {
        const answer = await api.get(`${path}?offset=${from}${live}`);
        assertError(answer, "offset_beyond_tail", from + live);
        assert.equal(answer.headers.get("stream-next-offset"), offset(end));
      }
      const head = await api.head(`${path}?offset=${from}`);
      const incarnation = head.headers.get("stream-incarnation");
      const named = await api.head(`${path}?offset=${from}&incarnation=${incarnation}`);
      const cuts = [head, named].map(({ headers }) => headers.get("stream-truncated-offset"));
      assert.deepEqual(cuts, [null, offset(end)], from);
    }
  }
});

Deno.test("with an offset that no stream can have, clients wait for the end of the stream", async () => {
  const path = await api.create("text/plain", "abc");
  for (const from of ["9007199254740991", "9".repeat(20)]) {
    const query = `?offset=${from}`;
    assert.equal((await api.get(path + query)).text, "");
    const idle = await api.get(`${path}${query}&live=long-poll&timeout_ms=10`);
    assert.deepEqual([idle.status, idle.headers.has("stream-cursor")], [204, true]);
  }
  const waiting = api.get(`${path}?offset=9007199254740991&live=long-poll`);
  await api.append(path, "text/plain", "d");
  await api.post(path, undefined, undefined, { "stream-closed": "true" });
  const { status, headers } = await waiting;
  assert.deepEqual([status, headers.get("stream-closed")], [204, "true"]);
});

Deno.test("offset=now returns no data and the tail", async () => {
  await using server = await start();
  const api = new Api(() => server);
  const path = await api.create("application/json", "[1,2]");
  const answer = await api.get(`${path}?offset=now`);
  assert.equal(answer.text, "[]");
  assert.equal(answer.headers.get("stream-next-offset"), offset(4));
  assert.equal(answer.headers.get("stream-up-to-date"), "true");
  const waiting = api.get(`${path}?offset=now&live=long-poll&timeout_ms=30000`);
  await hasLiveReaders(server, 1);
  await api.append(path, "application/json", "[3]");
  assert.equal((await waiting).text, "[3]");
});

Deno.test("reading from any offset returns the rest", async () => {
  const path = await api.create("text/plain", "0123456789");
  for (let from = 0; from <= 10; from++) {
    assert.equal((await api.get(`${path}?offset=${offset(from)}`)).text, "0123456789".slice(from));
  }
});
