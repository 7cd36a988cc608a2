import assert from "node:assert/strict";
import { Semaphore } from "./semaphore.ts";

const never = new AbortController().signal;

/** Records which work has started. */
function queue(semaphore: Semaphore) {
  const begun: string[] = [];
  const acquire = (name: string, bytes: number, signal = never) =>
    semaphore.acquire(bytes, signal).then(
      () => void begun.push(name),
      () => void begun.push(`${name}!`),
    );
  return { begun, acquire };
}

const settled = () => new Promise((resolve) => setTimeout(resolve, 0));

Deno.test("Semaphore lets in what fits, and the rest in order", async () => {
  const semaphore = new Semaphore(10, 3);
  const { begun, acquire } = queue(semaphore);
  acquire("a", 6);
  acquire("b", 6);
  acquire("c", 1);
  await settled();
  assert.deepEqual(begun, ["a"], "c would fit, but b was first");
  assert.equal(semaphore.tryAcquire(1), false);
  assert.deepEqual([semaphore.waiting, semaphore.isFull], [2, false]);
  acquire("d", 6);
  assert.ok(semaphore.isFull);
  semaphore.release(6);
  await settled();
  assert.deepEqual(begun, ["a", "b", "c"]);
  semaphore.release(1);
  semaphore.release(6);
  await settled();
  assert.deepEqual(begun, ["a", "b", "c", "d"]);
  assert.deepEqual([semaphore.size, semaphore.waiting], [6, 0]);
});

Deno.test("Semaphore lets what is larger than the bound go alone", async () => {
  const semaphore = new Semaphore(10, 3);
  const { begun, acquire } = queue(semaphore);
  acquire("a", 1);
  acquire("b", 99);
  acquire("c", 1);
  semaphore.release(1);
  await settled();
  assert.deepEqual(begun, ["a", "b"]);
  semaphore.release(99);
  await settled();
  assert.deepEqual(begun, ["a", "b", "c"]);
});

Deno.test("Semaphore forgets who gives up, and lets the next one in", async () => {
  const semaphore = new Semaphore(10, 3);
  const { begun, acquire } = queue(semaphore);
  const aborting = new AbortController();
  acquire("a", 6);
  acquire("b", 6, aborting.signal);
  acquire("c", 4);
  aborting.abort();
  await settled();
  assert.deepEqual(begun.toSorted(), ["a", "b!", "c"]);
  assert.equal(semaphore.waiting, 0);
  acquire("d", 1, aborting.signal);
  await settled();
  assert.equal(begun.at(-1), "d!");
  assert.equal(semaphore.size, 10);
});
