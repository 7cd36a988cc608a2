/** Changes of a fold, and streams that a fold can't use, never lose messages unasked. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { Ursula } from "../../../client/mod.ts";
import type { FoldList } from "../../../protocol/mod.ts";
import { exampleModule, rebuilt } from "../../folds/modules.ts";
import { Api, freshBucket, send, start } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const server = file.use(() => start({ memory: true, args: ["--raft-group-count", "4"] }));
const api = new Api(server);
const JSON_TYPE = "application/json";

async function newBucket(limits = {}) {
  const name = freshBucket(), ursula = new Ursula(api.url), bucket = ursula.bucket(name);
  await bucket.create(limits);
  return { bucket, name, stream: (id: string) => ursula.stream(`${name}/${id}`) };
}

/** Waits until a limit or `trim` has deleted some messages. */
function hasLost(path: string): Promise<unknown> {
  return eventually(async () => {
    const { headers } = await api.head(path);
    return ["earliest", "snapshot"].some((name) =>
      Number(headers.get(`stream-${name}-offset`)) > 0
    );
  }, `${path} has lost messages`);
}

file.test("new builds of a module keep the totals of all streams and forks", async () => {
  const { bucket, name, stream } = await newBucket({ maxBytes: 4 });
  const module = await exampleModule("balance"), ids = ["a", "b", "c", "d", "own"];
  await bucket.fold.set(module);
  for (const id of ids) await stream(id).create();
  await stream("own").fold.set(module);
  for (const id of ids) await api.append(`/${name}/${id}`, JSON_TYPE, "[100,20,3]");
  for (const id of ids) await hasLost(`/${name}/${id}`);
  await stream("fork").create({ forkOf: `${name}/a` });
  for (const build of [1, 2]) {
    for (const { fold } of [bucket, stream("own")]) {
      await assert.rejects(fold.set(rebuilt(module, build)), { code: "fold_exists" });
      assert.equal(await fold.set(rebuilt(module, build), { replace: true }), true);
      assert.equal(await fold.set(rebuilt(module, build), { replace: true }), false);
    }
    for (const id of [...ids, "fork"]) {
      assert.equal((await api.get(`/${name}/${id}/state`)).text, "123", id);
    }
  }
});

for (const trim of [false, true]) {
  file.test(`another kind of fold has to discard a bucket's states, with trim ${trim}`, async () => {
    const { bucket, name, stream } = await newBucket(trim ? {} : { maxBytes: 30 });
    await bucket.fold.set("latest-by-key");
    await stream("a").create();
    await stream("a").append({ key: "tea", value: 1 });
    // The stream has all its messages.
    await bucket.fold.set("totals-by-key", { trim, snapshotEvery: 1, replace: true });
    await stream("a").append({ key: "tea", value: 2 });
    await hasLost(`/${name}/a`);
    const other = (fold: typeof bucket.fold, discardState = false) =>
      fold.set("latest-by-key", { replace: true, discardState });
    const changes = [other(bucket.fold), other(stream("a").fold)];
    for (const { reason } of await Promise.allSettled(changes) as PromiseRejectedResult[]) {
      assert.equal(reason?.code, "fold_state_needed");
    }
    await assert.rejects(other(bucket.fold), { message: new RegExp(`/${name}/a\\b`) });
    if (!trim) await assert.rejects(bucket.fold.delete(), { code: "fold_state_needed" });
    assert.deepEqual((await stream("a").state()).state, {
      tea: { sum: 3, count: 2, min: 1, max: 2 },
    });
    await other(bucket.fold, true);
    await stream("a").append({ key: "milk", value: 5 });
    assert.doesNotMatch((await api.get(`/${name}/a/state`)).text, /sum/);
  });
}

file.test("a binding shows whether it takes numeric keys, and a swap switches them on", async () => {
  const { name, stream } = await newBucket(), path = `/${name}/a`;
  const bind = async (settings: object, more = {}) => {
    const body = JSON.stringify({ builtin: "latest-by-key", ...settings });
    const headers = { "content-type": JSON_TYPE, ...more };
    const { status, text } = await api.send("PUT", `${path}/fold`, { headers, body });
    return [status, JSON.parse(text).numeric_keys];
  };
  await stream("a").create();
  await api.append(path, JSON_TYPE, '{"key":9007199254740993,"value":1}');
  assert.deepEqual(await bind({ numeric_keys: "yes" }), [400, undefined]);
  assert.deepEqual(await bind({ builtin: "yjs", numeric_keys: true }), [400, undefined]);
  assert.deepEqual(await bind({ numeric_keys: false }), [201, false]);
  assert.deepEqual(await bind({}), [200, false]);
  assert.equal((await api.get(`${path}/state`)).text, "{}");
  assert.deepEqual(await bind({}, { "stream-replace": "true" }), [201, true]);
  assert.equal(JSON.parse((await api.get(`${path}/fold`)).text).numeric_keys, true);
  assert.equal((await api.get(`${path}/state`)).text, '{"9007199254740993":1}');
});

file.test("trim leaves a picture among documents, which the list of folds names", async () => {
  const { bucket, name } = await newBucket(), picture = "not an update".repeat(10);
  await bucket.fold.set("yjs", { trim: true, snapshotEvery: 10 });
  await api.put(`/${name}/photo`, "image/png", picture);
  await eventually(async () => {
    const { folds }: FoldList = JSON.parse(
      (await send(`${server().adminUrl}/__ursula/folds`, "GET")).text,
    );
    return folds.some((one) =>
      one.bucket === name && one.stream === "photo" && one.state === "unused"
    );
  }, "the list names the picture");
  assert.equal((await api.get(`/${name}/photo`)).text, picture);
});

file.test("trim and a maximum age erase the deleted text of a small document", async () => {
  const { bucket, name } = await newBucket({ maxAgeSeconds: 1 }), doc = new Y.Doc();
  const path = `/v1/yjs/${name}/docs/minutes`, updates: Uint8Array<ArrayBuffer>[] = [];
  await bucket.fold.set("yjs", { trim: true });
  doc.on("update", (update) => updates.push(Uint8Array.of(update.length, ...update)));
  doc.getText().insert(0, "hunter2 stays");
  doc.getText().delete(0, 7);
  const headers = { "content-type": "application/octet-stream" };
  assertStatus(await api.send("PUT", path, { headers }), 201);
  for (const body of updates) assertStatus(await api.send("POST", path, { headers, body }), 204);
  await eventually(async () => {
    const { text } = await api.get(`/${name}/minutes/bootstrap`);
    return text.includes(" stays") && !text.includes("hunter2");
  }, "only the deleted text is gone");
});

file.test("the state of a failed Yjs fold is still served, but not by state()", async () => {
  const { name, stream } = await newBucket(),
    path = `/${name}/a`,
    type = "application/octet-stream";
  await api.put(path, type, "x");
  await api.put(`${path}/snapshot/1`, type, "not a document");
  await stream("a").fold.set("yjs");
  const { status, headers } = await api.get(`${path}/state`);
  assert.deepEqual(
    [status, headers.get("stream-fold-error")?.split(":")[0]],
    [200, "invalid_state"],
  );
  await assert.rejects(stream("a").state(), { code: "fold_failed" });
});

file.test("a binding shows whether it counts decimal strings, and a swap switches them on", async () => {
  for (const owner of ["a", "streams"]) {
    const { name, stream } = await newBucket(), path = `/${name}/a`;
    const bind = async (settings: object, more = {}) => {
      const body = JSON.stringify({ builtin: "totals-by-key", ...settings });
      const headers = { "content-type": JSON_TYPE, ...more };
      const { status, text } = await api.send("PUT", `/${name}/${owner}/fold`, { headers, body });
      return [status, JSON.parse(text).decimal_strings];
    };
    const sum = async () => JSON.parse((await api.get(`${path}/state`)).text).tea.sum;
    await stream("a").create();
    await api.append(path, JSON_TYPE, '[{"key":"tea","value":30},{"key":"tea","value":"12.50"}]');
    for (
      const wrong of [{ decimal_strings: 1 }, { builtin: "latest-by-key", decimal_strings: true }]
    ) {
      assert.deepEqual(await bind(wrong), [400, undefined]);
    }
    assert.deepEqual(await bind({ decimal_strings: false }), [201, false]);
    assert.deepEqual([await bind({}), await sum()], [[200, false], 30]);
    assert.deepEqual(
      [await bind({}, { "stream-replace": "true" }), await sum()],
      [[201, true], 42.5],
    );
    assert.equal(JSON.parse((await api.get(`${path}/fold`)).text).decimal_strings, true);
  }
});
