import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { Outgoing } from "./outgoing.ts";
import { OVERDUE_MS, PageQueue, RECOVERED_MS, type Release } from "./page_queue.ts";

const MIB = 1024 * 1024;

/** A queue with 8 MiB for responses, whose pages have 1 MiB. */
function given(waitingMax = 100) {
  const clock = new SimClock();
  const outgoing = new Outgoing(clock, 8 * MIB);
  const pages = new PageQueue({ clock, outgoing, fetchBytesMax: 10 * MIB, waitingMax });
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

Deno.test("PageQueue doesn't fetch more from a source while a fetch is overdue, or just after", async () => {
  const { clock, started, add, finishAll } = given();
  await add("store", keysIn("early", 4));
  await clock.run(OVERDUE_MS);
  await add("store", keysIn("cold", 20));
  await add("node 2", keysIn("far", 20));
  const count = (folder: string) => started.filter(({ key }) => key.startsWith(folder)).length;
  await clock.run(1_000);
  assert.deepEqual([count("cold"), count("far")], [0, 10]);
  for (const { release } of started.slice(0, 4)) release();
  await clock.run(1_000);
  assert.equal(count("cold"), 4, "one for each that has ended");
  await clock.run(RECOVERED_MS + 1_000);
  assert.equal(count("cold"), 4, "those are slow, too");
  assert.equal((await finishAll()).length, 44);
});

Deno.test("PageQueue fetches more again once a source is on time", async () => {
  const { clock, started, add } = given();
  await add("store", keysIn("early", 4));
  await clock.run(OVERDUE_MS);
  await add("store", keysIn("cold", 100));
  await clock.run(100);
  let ended = 0;
  for (let passedMs = 0; passedMs <= RECOVERED_MS; passedMs += 1_000) {
    for (const { release } of started.slice(ended, ended = started.length)) release();
    await clock.run(1_000);
  }
  assert.equal(started.length - ended, 10);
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
