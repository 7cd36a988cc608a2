import assert from "node:assert/strict";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { HeldStore } from "./held_store.ts";

Deno.test("a file is deleted once nobody copies a backup that needs it", async () => {
  const inner = new GivenStore();
  const store = new HeldStore(inner);
  for (const key of ["f0/a.json", "f0/b.json", "f0/c.json", "f0/d.json"]) {
    await store.put(key, 0, []);
  }
  store.hold("first", new Set(["f0/a.json", "f0/b.json"]));
  store.hold("second", new Set(["f0/b.json", "f0/c.json"]));
  for (const key of ["f0/a.json", "f0/b.json", "f0/d.json"]) await store.delete(key);
  assert.deepEqual(await inner.keys(), ["f0/a.json", "f0/b.json", "f0/c.json"]);
  await store.release("first");
  assert.deepEqual(await inner.keys(), ["f0/b.json", "f0/c.json"]);
  await store.release("second");
  assert.deepEqual(await inner.keys(), ["f0/c.json"], "nobody has deleted it");
});
