import assert from "node:assert/strict";
import { COLD_READ_TIMEOUT_MS } from "../../group/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { LATE_MS } from "./fetch_window.ts";
import { Outgoing } from "./outgoing.ts";
import { PageQueue, type Release } from "./page_queue.ts";

const MIB = 1024 * 1024;

/** A queue with 8 MiB for responses, whose pages have 1 MiB. */
function given(waitingMax = 100, fetchBytesMax = 10 * MIB) {
  const clock = new SimClock();
  const outgoing = new Outgoing(clock, 8 * MIB);
  const pages = new PageQueue({ clock, outgoing, fetchBytesMax, waitingMax });
  const started: { readonly key: string; readonly release: Release }[] = [];
  const refused: string[] = [];
  const add = async (
    source: string,
    keys: readonly string[],
    signal = new AbortController().signal,
  ) => {
    for (const key of keys) {
      pages.wait(key, source, MIB, signal).then((release) => {
        if (release === undefined) refused.push(key);
        else started.push({ key, release });
      });
    }
    await clock.run(0);
  };
  /** Finishes one page after the other, and returns their keys. */
  const finishAll = async (): Promise<string[]> => {
    for (const { release } of started) {
      release();
      await clock.run(0);
    }
    return started.map(({ key }) => key);
  };
  return { clock, outgoing, pages, started, refused, add, finishAll };
}

function keysIn(folder: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${folder}/${n}`);
}

Deno.test("PageQueue doesn't delay other sources if one hangs", async () => {
  const { outgoing, pages, started, add, finishAll } = given();
  await add("store", keysIn("cold", 20));
  assert.equal(started.length, 4);
  assert.deepEqual(pages.roomFor(MIB, Infinity), { bytes: 4 * MIB, queuedSources: ["store"] });
  assert.equal(pages.admits("memory", false), true);
  assert.equal(pages.admits("store", false), false);
  assert.equal(pages.admits("store", true), true);
  await add("node 2", keysIn("far", 20));
  await add("memory", keysIn("hot", 20));
  assert.equal(started.length, 12);
  assert.equal((await finishAll()).length, 60);
  assert.deepEqual([outgoing.bytes, pages.size], [0, 0]);
});

Deno.test("PageQueue fetches more from a slow source, but not while its pages are compressed", async () => {
  const { clock, pages, started, add, finishAll } = given();
  await add("store", keysIn("cold", 20));
  const compressed = pages.reserve("store", MIB);
  await clock.run(1_000);
  assert.equal(started.length, 4);
  compressed();
  await clock.run(100);
  assert.equal(started.length, 8);
  await clock.run(1_000);
  assert.equal(started.length, 10, "the budget");
  assert.equal((await finishAll()).length, 20);
});

Deno.test("PageQueue fetches less from a source after timeouts, and more once it is on time", async () => {
  for (const source of ["store", "node 2"]) {
    const { clock, started, add } = given(1_000);
    let ended = 0;
    /** Ends the fetches in progress, and returns how many follow them. */
    const endAll = async (): Promise<number> => {
      for (const { release } of started.slice(ended, ended = started.length)) release();
      await clock.run(1_000);
      return started.length - ended;
    };
    await add(source, keysIn("cold", 100));
    await clock.run(LATE_MS - 100);
    assert.equal(await endAll(), 10, "slow, but not late");
    await clock.run(COLD_READ_TIMEOUT_MS);
    assert.deepEqual([await endAll(), await endAll(), await endAll()], [5, 9, 10]);
  }
});

Deno.test("PageQueue lets no page bypass the queue of a store whose reads were late", async () => {
  const { clock, pages, add } = given();
  const beganMs = clock.monotonicMs();
  await clock.run(LATE_MS - 1);
  pages.noteStoreRead(beganMs);
  assert.deepEqual(pages.roomFor(MIB, Infinity).queuedSources, []);
  await clock.run(1);
  pages.noteStoreRead(beganMs);
  assert.deepEqual(pages.roomFor(MIB, Infinity).queuedSources, ["store"]);
  await clock.run(60_000);
  await add("store", ["cold/0"]);
  assert.deepEqual(pages.roomFor(MIB, Infinity).queuedSources, [], "until that is long ago");
});

Deno.test("PageQueue fetches at most 64 MiB from the store, but more from a node", async () => {
  for (const [source, pages] of [["store", 64], ["node 2", 100]] as const) {
    const { clock, started, add } = given(100, 1024 * MIB);
    await add(source, keysIn("cold", 100));
    await clock.run(5_000);
    assert.equal(started.length, pages);
  }
});

Deno.test("PageQueue has places for other sources if the queue of one is full", async () => {
  const { refused, add, finishAll } = given(3);
  await add("store", keysIn("cold", 8));
  await add("memory", keysIn("hot", 7));
  assert.deepEqual(refused, ["cold/7"]);
  assert.equal((await finishAll()).length, 14);
});

Deno.test("PageQueue never waits for memory that clients hold", async () => {
  const { outgoing, started, add, finishAll } = given();
  outgoing.reserveShared(new Uint8Array(8 * MIB));
  await add("memory", keysIn("hot", 5));
  assert.equal(started.length, 1);
  assert.deepEqual(await finishAll(), keysIn("hot", 5));
});

Deno.test("PageQueue lets folders take turns", async () => {
  const { add, finishAll } = given();
  await add("memory", keysIn("users/greedy", 50));
  await add("memory", ["users/kim/chat"]);
  assert.ok((await finishAll()).indexOf("users/kim/chat") <= 5);
});

Deno.test("PageQueue refuses pages above its limit, and frees the places of those that leave", async () => {
  const { clock, outgoing, pages, refused, add, finishAll } = given(3);
  const leaving = new AbortController();
  await add("memory", keysIn("a", 8), leaving.signal);
  assert.deepEqual(refused, ["a/7"]);
  leaving.abort();
  await clock.run(0);
  assert.deepEqual([pages.size, refused.length], [0, 4]);
  await add("memory", ["b/0"]);
  assert.deepEqual(await finishAll(), [...keysIn("a", 4), "b/0"]);
  assert.equal(outgoing.bytes, 0);
});
