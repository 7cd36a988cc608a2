import assert from "node:assert/strict";
import { formationsOf, hasObjectsOf, markedFor, markKey, writeMark } from "./marker.ts";
import { MemoryColdStore } from "./memory.ts";

const MAIN = { clusterId: "main", groupCount: 4 };

Deno.test("a store knows the formations of each cluster, whatever characters its id has", async () => {
  const store = new MemoryColdStore();
  await writeMark(store, "f1", MAIN, true);
  await writeMark(store, "f2", MAIN, true);
  await writeMark(store, "f3", { ...MAIN, clusterId: "../main/ä" }, true);
  assert.deepEqual((await formationsOf(store, "main")).sort(), ["f1", "f2"]);
  assert.deepEqual(await formationsOf(store, "../main/ä"), ["f3"]);
  assert.deepEqual(await formationsOf(store, "mai"), []);
  assert.deepEqual(
    [await markedFor(store, "f3"), await markedFor(store, "f4")],
    ["../main/ä", undefined],
  );
});

Deno.test("a cluster whose folder was removed has no data any more", async () => {
  const store = new MemoryColdStore();
  for (const formation of ["f1", "f2"]) await writeMark(store, formation, MAIN, true);
  for await (const key of store.list("f1/")) await store.delete(key);
  assert.deepEqual(await formationsOf(store, "main"), ["f2"]);
});

Deno.test("a cluster in memory isn't found after its end", async () => {
  const store = new MemoryColdStore();
  await writeMark(store, "f1", MAIN, false);
  assert.equal(await markedFor(store, "f1"), "main");
  assert.deepEqual(await formationsOf(store, "main"), []);
});

Deno.test("writeMark() leaves no formation that can't be found, also if it is interrupted", async () => {
  const store = new MemoryColdStore();
  const put = store.put.bind(store);
  store.put = (key, ...rest) =>
    key === markKey("f1") ? Promise.reject(new Error("cut")) : put(key, ...rest);
  await assert.rejects(writeMark(store, "f1", MAIN, true), /cut/);
  assert.equal(await markedFor(store, "f1"), undefined);
  store.put = put;
  await writeMark(store, "f1", MAIN, true);
  assert.deepEqual(await formationsOf(store, "main"), ["f1"]);
});

Deno.test("hasObjectsOf() only counts objects, not marks or backups", async () => {
  const store = new MemoryColdStore();
  await writeMark(store, "f1", MAIN, true);
  await store.put("f1/backups/a.json", 0, []);
  assert.equal(await hasObjectsOf(store, "f1"), false);
  await store.put("f1/0/000000000001-1.object", 0, []);
  assert.deepEqual(
    [await hasObjectsOf(store, "f1"), await hasObjectsOf(store, "f")],
    [true, false],
  );
});
