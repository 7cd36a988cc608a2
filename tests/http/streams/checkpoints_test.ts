import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { patterned } from "../../cold/expectations.ts";
import { variants } from "../../long.ts";
import { type Answer, type Api, fresh, offset } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { type Backend, snapshotFixture } from "../snapshot_node.ts";
import { TestFile } from "../test_file.ts";

const TEXT = "text/plain";
const MIB = 1024 * 1024;

function below(path: string, rest: string): string {
  return `${path.replace("/v1/stream", "")}/${rest}`;
}

function put(
  api: Api,
  path: string,
  rest: string,
  body: string | Uint8Array,
  type = TEXT,
): Promise<Answer> {
  // Bytes are never shared memory here.
  const headers = { "content-type": type };
  return api.send("PUT", below(path, rest), { body: body as BodyInit, headers });
}

function save(api: Api, path: string, at: number, body: string | Uint8Array, type?: string) {
  return put(api, path, `checkpoint/${offset(at)}`, body, type);
}

/** Returns the checkpoint and its offset as one text, or undefined without one. */
async function saved(api: Api, path: string): Promise<string | undefined> {
  const answer = await api.get(below(path, "checkpoint"));
  if (answer.status !== 200) return void assertError(answer, "snapshot_not_found");
  return `${answer.text} at ${Number(answer.headers.get("stream-next-offset"))}`;
}

/** Creates a stream with three messages of two bytes. */
async function withMessages(api: Api): Promise<string> {
  const path = await api.create(TEXT, "aa");
  for (const message of ["bb", "cc"]) await api.append(path, TEXT, message);
  return path;
}

async function forkAt(api: Api, source: string, at: number): Promise<string> {
  const path = fresh();
  const headers = { "stream-forked-from": source, "stream-fork-offset": offset(at) };
  assertStatus(await api.send("PUT", path, { headers }), 201);
  return path;
}

function onBackend(backend: Backend): void {
  const file = new TestFile();
  const node = snapshotFixture(file, backend);
  const test = (name: string, run: (api: Api) => Promise<void>) =>
    file.test(`${backend}: ${name}`, async () => {
      await run(node().api);
      assert.deepEqual(node().errors, []);
    });

  test("a checkpoint keeps the messages, and only its own route shows it", async (api) => {
    const path = await withMessages(api);
    assert.equal(await saved(api, path), undefined);
    assertStatus(await save(api, path, 4, "STATE"), 204);
    assert.equal(await saved(api, path), "STATE at 4");
    assert.equal((await api.get(`${path}?offset=-1`)).text, "aabbcc");
    assert.equal((await api.head(path)).headers.get("stream-snapshot-offset"), null);
    assertError(await api.get(below(path, "snapshot")), "snapshot_not_found");
    assert.doesNotMatch((await api.get(below(path, "bootstrap"))).text, /STATE/);
  });

  test("a lenient reader gets 204 without a checkpoint, but 404 without a stream", async (api) => {
    const path = await withMessages(api), headers = { prefer: "handling=lenient" };
    const url = below(path, "checkpoint");
    for (const method of ["GET", "HEAD"]) {
      assertStatus(await api.send(method, url, { headers }), 204);
    }
    assertError(await api.send("DELETE", url, { headers }), "snapshot_not_found");
    assertStatus(await api.get(below(fresh(), "checkpoint"), headers), 404);
    await save(api, path, 4, "STATE");
    assert.equal((await api.get(url, headers)).text, "STATE");
  });

  test("a checkpoint is replaced at the same or a later offset, and can be deleted", async (api) => {
    const path = await withMessages(api);
    for (const [at, state] of [[2, "one"], [4, "wrong"], [4, "right"], [4, "right"]] as const) {
      assertStatus(await save(api, path, at, state), 204);
      assert.equal(await saved(api, path), `${state} at ${at}`);
    }
    assertError(await save(api, path, 2, "late"), "snapshot_conflict");
    assertStatus(await api.send("DELETE", below(path, "checkpoint")), 204);
    assertError(await api.send("DELETE", below(path, "checkpoint")), "snapshot_not_found");
    assertStatus(await save(api, path, 0, "start"), 204);
    assert.equal(await saved(api, path), "start at 0");
  });

  test("a bad save is refused, and leaves the checkpoint", async (api) => {
    const path = await withMessages(api);
    await save(api, path, 2, "good");
    assertError(await save(api, path, 3, "x"), "offset_not_boundary");
    assertError(await save(api, path, 8, "x"), "snapshot_beyond_tail");
    assertError(await save(api, path, 4, ""), "empty_body");
    assertError(await save(api, path, 4, '{"a":', "application/json"), "invalid_json");
    assertError(await put(api, path, "checkpoint/now", "x"), "invalid_offset");
    assertError(
      await put(api, path, "checkpoint/4?incarnation=a.0.1", "x"),
      "incarnation_mismatch",
    );
    assertError(await save(api, fresh(), 0, "x"), "stream_not_found");
    assert.equal(await saved(api, path), "good at 2");
  });

  test("a download is only resumed or revalidated while the checkpoint is the same", async (api) => {
    const path = await withMessages(api), url = below(path, "checkpoint");
    await save(api, path, 4, "first");
    const etag = (await api.get(url)).headers.get("etag") ?? "";
    const resume = () => api.send("GET", url, { headers: { range: "bytes=2-", "if-range": etag } });
    const revalidate = () => api.send("GET", url, { headers: { "if-none-match": etag } });
    assert.equal((await resume()).text, "rst");
    assertStatus(await revalidate(), 304);
    await save(api, path, 4, "first", "a/b");
    assert.equal((await revalidate()).headers.get("content-type"), "a/b");
    await save(api, path, 4, "other");
    assert.equal((await resume()).text, "other");
  });

  test("a checkpoint above 1 MiB is stored whole, and replaces a small one", async (api) => {
    const path = await withMessages(api), state = patterned(2 * MIB + 5);
    await save(api, path, 2, "small");
    assertStatus(await save(api, path, 4, state, "application/octet-stream"), 204);
    assert.equal(Buffer.compare((await api.get(below(path, "checkpoint"))).bytes, state), 0);
    assertError(await save(api, path, 2, state), "snapshot_conflict");
  });

  test("a snapshot drops the checkpoint, unless it is earlier and has a state", async (api) => {
    const cases = [[2, "s", "STATE at 4"], [4, "s"], [6, "s"], [2, ""]] as const;
    for (const [at, snapshot, left] of cases) {
      const path = await withMessages(api);
      await save(api, path, 4, "STATE");
      assertStatus(await put(api, path, `snapshot/${offset(at)}`, snapshot), 204);
      assert.equal(await saved(api, path), left);
      assertError(await save(api, path, 0, "x"), snapshot ? "offset_trimmed" : "history_limited");
    }
  });

  test("a stream with retention refuses a checkpoint, unless its limit is unlimited", async (api) => {
    for (const name of ["stream-max-age", "stream-max-bytes"]) {
      const path = await withMessages(api);
      await api.send("PATCH", path, { headers: { [name]: "100000" } });
      assertError(await save(api, path, 2, "x"), "history_limited");
      await api.send("PATCH", path, { headers: { [name]: "unlimited" } });
      assertStatus(await save(api, path, 2, "x"), 204);
    }
  });

  test("the paths of the State Protocol still reach a stream named checkpoint", async (api) => {
    for (const name of ["checkpoint", "checkpoint/1"]) {
      const headers = { "content-type": "application/json" };
      assertStatus(await api.send("PUT", `/v1/state/${name}`, { headers }), 201);
      assertStatus(await api.head(`/v1/streams/${name}`), 200);
    }
  });

  test("a fork at or after the checkpoint keeps it when its source loses it", async (api) => {
    const path = await withMessages(api);
    await save(api, path, 4, "STATE");
    const forks = await Promise.all([2, 4, 6].map((at) => forkAt(api, path, at)));
    assertStatus(await api.send("DELETE", path), 204);
    assertError(await api.get(below(path, "checkpoint")), "stream_gone");
    const found = await Promise.all(forks.map((fork) => saved(api, fork)));
    assert.deepEqual(found, [undefined, "STATE at 4", "STATE at 4"]);
    for (const fork of forks) {
      assertStatus(await save(api, fork, 2, "own"), fork === forks[0] ? 204 : 409);
      assertStatus(await api.send("DELETE", below(fork, "checkpoint")), 204);
    }
  });
}

for (const backend of variants(["none", "fs", "shared", "memory"] as const, 2)) onBackend(backend);
