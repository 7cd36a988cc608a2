/** Snapshots and states of folds. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

Deno.test("publishSnapshot() returns whether somebody else was faster", async () => {
  const edits = ursula.stream<number, number[]>("state/edits");
  await edits.create();
  const { offset: first } = await edits.append(1);
  const { offset: second } = await edits.append(2);
  assert.equal(await edits.publishSnapshot([1], first), true);
  assert.equal(await edits.publishSnapshot([1], first), true);
  assert.equal(await edits.publishSnapshot([3], first), false);
  assert.equal(await edits.publishSnapshot([1, 2], second), true);
  assert.equal(await edits.publishSnapshot([1], first), false);
  await assert.rejects(edits.publishSnapshot([], "99999"), { code: "snapshot_beyond_tail" });
  const [batch] = await Array.fromAsync(edits.open({ live: false }).batches());
  assert.deepEqual(batch?.snapshot, { state: [1, 2] });
  assert.equal(batch?.offset, second);
  assert.equal((await edits.info())?.snapshotOffset, second);
});

Deno.test("a snapshot can be bytes", async () => {
  const stream = ursula.stream<Uint8Array, Uint8Array>("state/bytes");
  await stream.create({ contentType: "application/octet-stream" });
  const { offset } = await stream.append(new Uint8Array([1]));
  await stream.publishSnapshot(new Uint8Array([2]), offset);
  const [batch] = await Array.fromAsync(stream.open({ live: false }).batches());
  assert.deepEqual(batch?.snapshot, { state: new Uint8Array([2]) });
});

Deno.test("last() returns pages starting with the newest message", async () => {
  const chat = ursula.stream<number>("state/chat");
  await chat.create();
  await chat.appendBatch([1, 2, 3, 4, 5]);
  const newest = await chat.last(2);
  assert.deepEqual(newest.messages, [4, 5]);
  assert.equal(newest.hasEarlier, true);
  const oldest = await chat.last(9, { before: newest.start });
  assert.deepEqual(oldest.messages, [1, 2, 3]);
  assert.equal(oldest.hasEarlier, false);
  assert.deepEqual((await chat.last(9, { maxBytes: 4 })).messages, [4, 5]);
  const [first] = await Array.fromAsync(chat.open({ maxBytes: 4, live: false }).batches());
  assert.deepEqual([first?.messages, first?.incarnation], [[1, 2], newest.incarnation]);
  await chat.append(6);
  const later = chat.open({ from: newest.offset, live: false });
  assert.deepEqual(await Array.fromAsync(later), [6]);
  const bytes = ursula.stream<Uint8Array>("state/parts");
  await bytes.create({ contentType: "text/plain" });
  await bytes.appendBatch(["a", "b"]);
  assert.equal((await bytes.last(2)).messages.length, 2);
});

Deno.test("a reader can start with the state of the server's fold", async () => {
  interface Price {
    readonly key: string;
    readonly value: number;
  }
  const prices = ursula.stream<Price, Record<string, number>>("state/prices");
  await prices.create();
  await assert.rejects(prices.state(), { code: "fold_not_found" });
  assert.equal(await prices.fold.info(), undefined);
  assert.equal(await prices.fold.set("latest-by-key"), true);
  assert.equal(await prices.fold.set("latest-by-key"), false);
  await assert.rejects(prices.fold.set("yjs"), { code: "fold_exists" });
  await prices.appendBatch([{ key: "tea", value: 3 }, { key: "milk", value: 1 }]);
  const { offset } = await prices.append({ key: "tea", value: 4 });
  const { state, offset: end, error } = await prices.state();
  assert.deepEqual([state, end, error], [{ tea: 4, milk: 1 }, offset, undefined]);
  assert.deepEqual(await prices.fold.info(), {
    fold: "latest-by-key",
    offset,
    lagBytes: 0,
    error: undefined,
  });
  const states: unknown[] = [];
  const reader = prices.open({ from: "state", onSnapshot: (state) => void states.push(state) });
  const next = reader[Symbol.asyncIterator]().next();
  await eventually(() => states.length > 0, "there is a state", 60_000);
  await prices.append({ key: "milk", value: 2 });
  assert.deepEqual((await next).value, { key: "milk", value: 2 });
  assert.deepEqual(states, [{ tea: 4, milk: 1 }]);
  assert.equal(await prices.fold.delete(), true);
  assert.equal(await prices.fold.delete(), false);
});

Deno.test("a bucket's fold is used for all its streams", async () => {
  const { fold } = ursula.bucket("folded");
  await ursula.bucket("folded").create();
  assert.equal(await fold.set("json-merge-patch"), true);
  const stream = ursula.stream<object, object>("folded/1");
  await stream.create();
  await stream.append({ a: 1 });
  await stream.append({ b: 2 });
  assert.deepEqual((await stream.state()).state, { a: 1, b: 2 });
  assert.equal((await fold.info())?.fold, "json-merge-patch");
});
