import assert from "node:assert/strict";
import { checkedListing, completeListing, markEnd, MemoryColdStore } from "./mod.ts";

const KEYS = ["f/1.a", "f/2.a", "f/3.a"];

/** A store with three keys. `change` gets the sorted keys of each listing, and returns others. */
async function given(change: (keys: string[]) => string[] | Promise<string[]>) {
  const store = new MemoryColdStore(), list = store.list.bind(store);
  for (const key of KEYS) await store.put(key, 0, []);
  store.list = async function* (prefix) {
    yield* await change((await Array.fromAsync(list(prefix))).sort());
  };
  return store;
}

Deno.test("checkedListing() finds that a listing ends early, wherever that is", async () => {
  for (let length = 0; length <= KEYS.length + 1; length++) {
    const store = await given((keys) => keys.slice(0, length));
    await markEnd(store, "f/");
    const { keys, gap } = await checkedListing(store, "f/");
    assert.deepEqual([...keys], KEYS.slice(0, length));
    assert.equal(gap?.kind, length > KEYS.length ? undefined : "incomplete", `${length} keys`);
  }
});

Deno.test("completeListing() rejects if a known key isn't listed, unless it was deleted", async () => {
  const store = await given((keys) => keys.filter((key) => key !== "f/2.a"));
  await markEnd(store, "f/");
  await assert.rejects(completeListing(store, "f/", { known: KEYS }), {
    kind: "incomplete",
    message: /listing is incomplete: it lacks f\/2\.a/,
  });
  await store.delete("f/2.a");
  assert.deepEqual(await completeListing(store, "f/", { known: KEYS }), ["f/1.a", "f/3.a"]);
});

Deno.test("completeListing() accepts an end mark that is written during the listing", async () => {
  const store: MemoryColdStore = await given(async (keys) => {
    await markEnd(store, "f/");
    return keys;
  });
  assert.deepEqual(await completeListing(store, "f/"), KEYS);
});
