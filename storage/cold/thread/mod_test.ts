/** `contract_test.ts` tests the methods of a store in a real thread. */

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { MessagePort } from "node:worker_threads";
import { failsWith } from "../../../tests/cold/expectations.ts";
import { SimClock } from "../../../tests/sim/clock.ts";
import { SimDisk } from "../../../tests/sim/disk.ts";
import { SimRandom } from "../../../tests/sim/random.ts";
import { MemoryColdStore } from "../memory.ts";
import { ColdError, type ColdStore, unlessAborted } from "../store.ts";
import type { StoreWorker } from "./connection.ts";
import { StoreThread } from "./mod.ts";
import { StoreServer } from "./server.ts";

const S3 = { kind: "s3", bucket: "objects" } as const;
const KEY = "00f0/1/a.object";

/** A thread whose server runs in this one, on a store in memory. */
async function given(open?: () => Promise<ColdStore>) {
  const inner: ColdStore = new MemoryColdStore(),
    workers: EventEmitter[] = [],
    lines: string[] = [];
  const spawn = () => {
    const [worker, port] = [new EventEmitter(), new EventEmitter()];
    const sendTo = (end: EventEmitter) => (message: unknown) =>
      queueMicrotask(() => end.emit("message", structuredClone(message)));
    Object.assign(port, { postMessage: sendTo(worker) });
    Object.assign(worker, {
      postMessage: sendTo(port),
      terminate: () => port.removeAllListeners(),
    });
    new StoreServer(port as MessagePort, open ?? (() => Promise.resolve(inner)));
    workers.push(worker);
    return worker as unknown as StoreWorker;
  };
  const random = new SimRandom(1), fallback = new MemoryColdStore();
  const openCold = () => Promise.resolve(fallback);
  const io = { clock: new SimClock(), random, disk: new SimDisk({ random }), openCold };
  const thread = new StoreThread(spawn);
  const store = await thread.open(S3, io, (line) => lines.push(line));
  return { thread, store, inner, fallback, workers, lines };
}

/** Makes `get()` hang until it is aborted. Resolves with its signal once it is called. */
function hang(store: ColdStore): Promise<AbortSignal | undefined> {
  return new Promise((resolve) => {
    store.get = (_key, _start, _length, signal) => {
      resolve(signal);
      return unlessAborted(new Promise(() => {}), signal);
    };
  });
}

Deno.test("a store in a thread throws the same ColdError", async () => {
  const { store, inner } = await given();
  const error = new ColdError("corrupt", "s3://objects", KEY, "too short", { offset: 7 });
  inner.get = () => Promise.reject(error);
  assert.deepEqual(await store.get(KEY, 0, 1).catch((reason) => reason), error);
});

Deno.test("aborting a call aborts it in the thread, and throws the signal's reason", async () => {
  const { store, inner } = await given();
  const called = hang(inner), aborting = new AbortController(), reason = { why: "stopping" };
  const result = store.get(KEY, 0, 1, aborting.signal).catch((reason) => reason);
  const signal = await called;
  aborting.abort(reason);
  assert.equal(await result, reason);
  assert.equal(signal?.aborted, true);
});

Deno.test("an upload whose parts fail stores nothing, and throws their error", async () => {
  const { store } = await given();
  const error = new Error("the data is gone");
  const parts = function* () {
    yield new Uint8Array(2);
    throw error;
  };
  assert.equal(await store.put(KEY, 4, parts()).catch((reason) => reason), error);
  assert.equal(await store.stat(KEY), undefined);
});

Deno.test("a long listing arrives whole, and stops in the thread when its reader does", async () => {
  const { store, inner } = await given();
  const keys = Array.from({ length: 3_000 }, (_, n) => `00f0/1/${n}.object`);
  let listed = 0, ended = Promise.withResolvers<void>();
  inner.list = async function* () {
    try {
      for (listed = 0; listed < keys.length;) yield await Promise.resolve(keys[listed++] ?? "");
    } finally {
      ended.resolve();
    }
  };
  assert.deepEqual(await Array.fromAsync(store.list("00f0/")), keys);
  ended = Promise.withResolvers();
  for await (const _ of store.list("00f0/")) break;
  await ended.promise;
  assert.equal(listed, 1_000);
});

Deno.test("calls fail when the thread dies, and the next one starts a new thread", async () => {
  const { store, inner, workers } = await given();
  const called = hang(inner),
    failed = failsWith("unavailable", store.get(KEY, 0, 1));
  await called;
  workers[0]?.emit("error", new Error("out of memory"));
  await failed;
  await store.put(KEY, 1, [new Uint8Array(1)]);
  assert.deepEqual([(await inner.stat(KEY))?.size, workers.length], [1, 2]);
});

Deno.test("a closed thread doesn't start again", async () => {
  const { thread, store, workers } = await given();
  thread.close();
  await failsWith("unavailable", store.stat(KEY));
  assert.equal(workers.length, 1);
});

Deno.test("a store that its thread can't open runs without it, unless its options are wrong", async () => {
  const { store, fallback, lines } = await given(() => Promise.reject(new Error("no module")));
  assert.equal(store, fallback);
  assert.match(lines.join(), /run on the event loop.*no module/);
  await assert.rejects(given(() => Promise.reject(new RangeError("bad root"))), RangeError);
});

Deno.test("an upload posts no typed arrays, which are slow on Deno", async () => {
  const { store, inner, workers: [worker] } = await given();
  const thread = worker as unknown as StoreWorker, { postMessage } = thread, posted: unknown[] = [];
  thread.postMessage = (message) => {
    posted.push(...Object.values(message));
    postMessage(message);
  };
  await store.put(KEY, 2, [Uint8Array.of(1, 2, 3).subarray(1)]);
  assert.deepEqual(await inner.get(KEY, 0, 2), Uint8Array.of(2, 3));
  assert.deepEqual(posted.filter(ArrayBuffer.isView), []);
});
