import assert from "node:assert/strict";
import { variants } from "../../long.ts";
import { freshBucket, offset, start } from "../client.ts";
import { assertError, assertStatus, eventually, pause } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { FEW_GROUPS } from "../node.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
/** More than 1 KiB moves to objects. */
const api = file.serve(
  ...["--cold-flush-min-hot-bytes", "1KiB", "--cold-flush-interval-ms", "20"],
);

const TEXT = "text/plain";
const JSON_TYPE = "application/json";
const EARLIEST = "stream-earliest-offset";

/** Waits until a stream begins at this position. */
async function begins(path: string, position: number): Promise<void> {
  await eventually(
    async () => (await api.head(path)).headers.get(EARLIEST) === offset(position),
    `${path} begins at ${position}`,
  );
}

file.test("Stream-Max-Bytes deletes the oldest messages", async () => {
  const path = await api.create(TEXT, undefined, { "stream-max-bytes": "10" });
  assert.equal((await api.head(path)).headers.get("stream-max-bytes"), "10");
  for (const message of ["aaaa", "bbbb", "cccc", "dd"]) await api.append(path, TEXT, message);
  await begins(path, 4);
  const answer = await api.get(path);
  assert.equal(answer.text, "bbbbccccdd");
  assert.equal(answer.headers.get("stream-first-offset"), offset(4));
  assert.equal((await api.get(`${path}?offset=-1`)).text, "bbbbccccdd");
  assert.equal((await api.get(`${path}?offset=${offset(4)}`)).text, "bbbbccccdd");
  for (const gone of [0, 2]) {
    const answer = await api.get(`${path}?offset=${offset(gone)}`);
    assertError(answer, "offset_trimmed");
    assert.equal(answer.headers.get(EARLIEST), offset(4));
  }
});

file.test("the newest message stays, even if it is larger than the limit", async () => {
  const path = await api.create(JSON_TYPE, '["first"]', { "stream-max-bytes": "5" });
  await api.append(path, JSON_TYPE, '[1,2,"a long message"]');
  await begins(path, 12);
  assert.equal((await api.get(path)).text, '["a long message"]');
});

// `http/timing_test.ts` checks this on simulated time.
file.longTest("Stream-Max-Age deletes old messages", async () => {
  let sentMs = Date.now();
  const path = await api.create(TEXT, "aaaa", { "stream-max-age": "2" });
  /** On a busy machine, even the newest message can be too old by the time of the read. */
  const hasOnly = async (newest: string) => {
    const { text } = await api.get(path);
    if (text !== "" || Date.now() - sentMs < 1_900) assert.equal(text, newest);
  };
  assert.equal((await api.head(path)).headers.get("stream-max-age"), "2");
  await hasOnly("aaaa");
  await pause(1_500);
  sentMs = Date.now();
  await api.append(path, TEXT, "bbbb");
  await eventually(
    async () => Number((await api.head(path)).headers.get(EARLIEST)) >= 4,
    "the first message is deleted",
  );
  await hasOnly("bbbb");
  await begins(path, 8);
  const answer = await api.get(path);
  assertStatus(answer, 200);
  assert.equal(answer.text, "");
  assert.equal(answer.headers.get("stream-next-offset"), offset(8));
  sentMs = Date.now();
  await api.append(path, TEXT, "cccc");
  await hasOnly("cccc");
});

file.test("limits hold for data in objects, and no message is cut", async () => {
  const path = await api.create(TEXT, undefined, { "stream-max-bytes": "3000" });
  const other = await api.create(TEXT, undefined, { "stream-max-age": "3" });
  for (let i = 0; i < 20; i++) {
    const message = `${i}`.padStart(500, "x");
    await Promise.all([api.append(path, TEXT, message), api.append(other, TEXT, message)]);
    await pause(150);
  }
  const size = async (path: string) => (await api.get(path)).text.length;
  // A quarter more is possible, because the message ends are in the object.
  await eventually(async () => await size(path) <= 3_750, "trimmed to its size");
  const kept = (await api.get(path)).text;
  assert.ok(kept.length >= 2_500 && kept.endsWith("xx19"), `${kept.length}`);
  assert.equal(kept.length % 500, 0);
  const isEmpty = async () => {
    const length = await size(other);
    assert.equal(length % 500, 0);
    return length === 0;
  };
  await eventually(isEmpty, "all messages are too old", 60_000, 100);
});

file.test("live reads from the beginning start with the oldest message", async () => {
  const path = await api.create(TEXT, "aaaa", { "stream-max-bytes": "4" });
  await api.append(path, TEXT, "bbbb");
  await begins(path, 4);
  const poll = await api.get(`${path}?offset=-1&live=long-poll`);
  assert.equal(poll.text, "bbbb");
  assert.equal(poll.headers.get("stream-first-offset"), offset(4));
  await using reader = await EventReader.open(`${api.url}${path}?offset=-1&live=sse`);
  assert.equal(await reader.data(), "bbbb");
  const name = path.slice("/v1/stream/".length);
  await using many = await EventReader.open(`${api.url}/__ursula/live?stream=${name}`);
  assert.match(await many.data(), /bbbb/);
});

file.test("PATCH changes the limits of a stream", async () => {
  const path = await api.create(TEXT, "aaaa");
  await api.append(path, TEXT, "bbbb");
  const change = (headers: Record<string, string>) => api.send("PATCH", path, { headers });
  assertError(await change({}), "invalid_retention");
  for (const wrong of ["0", "-1", "1.5", "", "all"]) {
    assertError(await change({ "stream-max-bytes": wrong }), "invalid_retention");
    assertError(await change({ "stream-max-age": wrong }), "invalid_retention");
  }
  assertStatus(await change({ "stream-max-bytes": "5", "stream-max-age": "60" }), 204);
  await begins(path, 4);
  assertStatus(await change({ "stream-max-bytes": "none" }), 204);
  const { headers } = await api.head(path);
  assert.equal(headers.get("stream-max-bytes"), null);
  assert.equal(headers.get("stream-max-age"), "60");
  assertError(
    await api.send("PATCH", "/v1/stream/tests/missing", { headers: { "stream-max-age": "1" } }),
    "stream_not_found",
  );
});

const LIMITS = [
  ["stream-max-age", "3155760000", "stream-max-bytes"],
  ["stream-max-bytes", "9007199254740991", "stream-max-age"],
] as const;
for (const [name, largest, other] of LIMITS) {
  file.test(`${name}: none never lowers a limit, unlike inherit`, async () => {
    const bucket = `/${freshBucket()}`, source = await api.create(TEXT, "aaaa");
    await api.send("PUT", bucket, { headers: { [name]: "5000" } });
    // A fork is in the group of its source.
    const paths = ["plain", "fork1", "fork2", "fork3"].map((id) => `${bucket}/${id}`);
    for (const [at, path] of paths.entries()) {
      const fork: Record<string, string> = at > 0 ? { "stream-forked-from": source } : {};
      assertStatus(await api.put(path, TEXT, undefined, { ...fork, [name]: "unlimited" }), 201);
      const change = (value: string, more = {}) =>
        api.send("PATCH", path, { headers: { [name]: value, ...more } });
      const limits = async () => {
        const { headers } = await api.head(path);
        return [headers.get(name), headers.get(other)];
      };
      assert.deepEqual(await limits(), [largest, null]);
      for (const [own, shown] of [["5001", "5001"], ["unlimited", largest]] as const) {
        assertStatus(await change(own), 204);
        const refused = await change("none", { [other]: "7000" });
        assertError(refused, "invalid_retention");
        assert.match(refused.text, /5000.*inherit.*unlimited/);
        assert.deepEqual(await limits(), [shown, null]);
      }
      assertError(await change("none", { "stream-incarnation": "0" }), "incarnation_mismatch");
      assertStatus(await change("6000", { [other]: "none" }), 204);
      for (const own of ["inherit", "4999", "5000"]) {
        assertStatus(await change(own), 204);
        assertStatus(await change("none"), 204);
        assert.deepEqual(await limits(), ["5000", null]);
      }
    }
    const missing = await api.send("PATCH", `${bucket}/missing`, { headers: { [name]: "none" } });
    assertError(missing, "stream_not_found");
  });
}

file.test("each word removes a bucket's limit, but only none a quota or a default TTL", async () => {
  const bucket = `/${freshBucket()}`;
  const put = (headers: Record<string, string>) => api.send("PUT", bucket, { headers });
  for (const word of ["none", "inherit", "unlimited"]) {
    await put({ "stream-max-age": "1d", "stream-max-bytes": "1MB" });
    assertStatus(await put({ "stream-max-age": word, "stream-max-bytes": word }), 200);
    assert.doesNotMatch((await api.get(bucket)).text, /max_/);
    for (const name of ["stream-default-ttl", "stream-folder-quota"]) {
      assertStatus(await put({ [name]: word }), word === "none" ? 200 : 400);
    }
  }
});

file.test("PATCH refuses a setting that it can't change", async () => {
  const path = await api.create(TEXT, "aaaa", { "stream-ttl": "600" });
  const settings = { "stream-ttl": "6000", "stream-expires-at": "2098-01-01T00:00:00Z" };
  for (const [name, value] of Object.entries(settings)) {
    const headers = { [name]: value, "stream-max-age": "1d" };
    assertError(await api.send("PATCH", path, { headers }), "invalid_retention");
  }
  assert.equal((await api.head(path)).headers.get("stream-max-age"), null);
});

file.test("a create confirms the same limits, and conflicts with others", async () => {
  const path = await api.create(TEXT, "x", { "stream-max-bytes": "10" });
  assertStatus(await api.put(path, TEXT), 200);
  assertStatus(await api.put(path, TEXT, undefined, { "stream-max-bytes": "10" }), 200);
  assertError(
    await api.put(path, TEXT, undefined, { "stream-max-bytes": "11" }),
    "stream_exists",
  );
  assertError(
    await api.put(path, TEXT, undefined, { "stream-max-bytes": "x" }),
    "invalid_retention",
  );
});

file.test("a bucket's limits apply to all its streams, also to later ones", async () => {
  const bucket = freshBucket();
  const paths = Array.from({ length: 20 }, (_, at) => `/${bucket}/${at}`);
  const fill = async (path: string) => {
    assertStatus(await api.put(path, TEXT, "aaaa"), 201);
    await api.append(path, TEXT, "bbbb");
  };
  assertStatus(await api.send("PUT", `/${bucket}`), 201);
  await Promise.all(paths.slice(0, 10).map(fill));
  assertStatus(
    await api.send("PUT", `/${bucket}`, { headers: { "stream-max-bytes": "4" } }),
    200,
  );
  await Promise.all(paths.slice(10).map(fill));
  await Promise.all(paths.map((path) => begins(path, 4)));
  // Its size depends on how much was deleted by now.
  const { bytes: _, ...described } = JSON.parse((await api.get(`/${bucket}`)).text);
  assert.deepEqual(described, {
    bucket_id: bucket,
    streams: 20,
    max_bytes: 4,
  });
  // A delete that fails closes the bucket for a while.
  assertError(await api.delete(`/${bucket}`), "bucket_not_empty");
  assert.equal((await api.head(`/${bucket}/0`)).headers.get("stream-max-bytes"), "4");
  await Promise.all(paths.map((path) => api.delete(path)));
  assertStatus(await api.delete(`/${bucket}`), 204);
  assertStatus(await api.send("PUT", `/${bucket}`), 201);
  await fill(`/${bucket}/0`);
  assert.equal((await api.head(`/${bucket}/0`)).headers.get("stream-max-bytes"), null);
});

file.test("a fork keeps what it has inherited", async () => {
  const path = await api.create(TEXT, "aaaa", { "stream-max-bytes": "4" });
  const fork = `${path}-fork`;
  const headers = { "stream-forked-from": path };
  assertStatus(await api.put(fork, undefined, undefined, headers), 201);
  await api.append(path, TEXT, "bbbb");
  await begins(path, 4);
  assert.equal((await api.get(fork)).text, "aaaa");
  assertStatus(await api.put(`${path}-later`, undefined, undefined, headers), 201);
  assert.equal((await api.get(`${path}-later`)).text, "bbbb");
});

for (const trim of variants([true, false])) {
  file.test(`a fold has all messages, also deleted ones; trim: ${trim}`, async () => {
    await using server = await start({ args: FEW_GROUPS });
    const ask = async (method: string, path: string, body?: string) => {
      const headers = { "content-type": JSON_TYPE, "stream-max-bytes": "40" };
      const answer = await fetch(`${server.url}/folded/a${path}`, { method, headers, body });
      assert.ok(answer.ok, `${method} ${path}: ${answer.status}`);
      return answer;
    };
    await (await fetch(`${server.url}/folded`, { method: "PUT" })).body?.cancel();
    await (await ask("PUT", "")).body?.cancel();
    await (await ask("PUT", "/fold", JSON.stringify({ builtin: "latest-by-key", trim }))).text();
    for (let i = 0; i < 10; i++) {
      const message = JSON.stringify({ key: `${i}`, value: "some text" });
      await (await ask("POST", "", message)).body?.cancel();
    }
    const begins = async () => Number((await ask("HEAD", "")).headers.get(EARLIEST));
    await eventually(async () => await begins() > 200, "trimmed");
    const state = await (await ask("GET", "/state")).json();
    await server.stop();
    await server.restart();
    assert.deepEqual(await (await ask("GET", "/state")).json(), state);
    assert.equal(Object.keys(state).length, 10);
  });
}

file.test("limits, and what they have deleted, outlast a restart", async () => {
  await using server = await start({ args: FEW_GROUPS });
  const path = "/v1/stream/kept/a";
  const send = (method: string, body?: string) =>
    fetch(server.url + path, {
      method,
      headers: { "content-type": TEXT, "stream-max-bytes": "4" },
      body,
    });
  assert.equal((await send("PUT", "aaaa")).status, 201);
  await (await send("POST", "bbbb")).body?.cancel();
  const text = async () => await (await send("GET")).text();
  await eventually(async () => await text() === "bbbb", "trimmed");
  await server.stop();
  await server.restart();
  assert.equal(await text(), "bbbb");
  await (await send("POST", "cccc")).body?.cancel();
  await eventually(async () => await text() === "cccc", "trimmed again");
});
