import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { Worker } from "node:worker_threads";
import { EarlyThreads } from "./early_threads.ts";

class FakeWorker extends EventEmitter {
  isEnded = false;

  terminate(): void {
    this.isEnded = true;
  }
}

/** @param spawnsMax further threads can't be created */
function threadsOf(count: number, spawnsMax = Infinity) {
  const workers: FakeWorker[] = [];
  const threads = new EarlyThreads(count, () => {
    if (workers.length >= spawnsMax) throw new Error("no more threads");
    workers.push(new FakeWorker());
    return workers.at(-1) as unknown as Worker;
  });
  const take = () => workers.indexOf(threads.take() as unknown as FakeWorker);
  return { threads, workers, take };
}

Deno.test("EarlyThreads starts its threads at once, and gives each away once", async () => {
  const { threads, workers, take } = threadsOf(2);
  assert.equal(workers.length, 2);
  let isLoaded = false;
  void threads.loaded.then(() => isLoaded = true);
  workers[0]?.emit("message", { type: "loaded" });
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(isLoaded, false);
  workers[1]?.emit("message", { type: "loaded" });
  await threads.loaded;
  assert.deepEqual([take(), take(), take()], [0, 1, 2]);
});

Deno.test("EarlyThreads replaces a thread that fails before anybody listens to it", async () => {
  const { threads, workers, take } = threadsOf(3);
  workers[0]?.emit("error", new Error("no memory"));
  for (const worker of workers.slice(1)) worker.emit("message", { type: "loaded" });
  await threads.loaded;
  workers[1]?.emit("exit", 1);
  assert.deepEqual([take(), take()], [2, 3]);
});

Deno.test("EarlyThreads leaves the error of a missing thread to the node", () => {
  const { take } = threadsOf(2, 1);
  assert.equal(take(), 0);
  assert.throws(take, /no more threads/);
});

Deno.test("EarlyThreads.close() only ends the threads that nobody has taken", () => {
  const { threads, workers, take } = threadsOf(2);
  take();
  threads.close();
  assert.deepEqual(workers.map(({ isEnded }) => isEnded), [false, true]);
});
