import assert from "node:assert/strict";
import { shardThreads, usedSince } from "./threads.ts";

Deno.test("usedSince() counts all the time of a new thread", () => {
  const after = [{ id: 1, name: "a", micros: 30 }, { id: 2, name: "b", micros: 5 }];
  const used = usedSince([{ id: 1, name: "a", micros: 10 }], after);
  assert.deepEqual(used.map(({ micros }) => micros), [20, 5]);
});

Deno.test("shardThreads() returns the busiest threads that are no helpers, in order", () => {
  const used = [
    { id: 9, name: "MainThread", micros: 1 },
    { id: 10, name: "V8Worker", micros: 90 },
    { id: 11, name: "WorkerThread", micros: 40 },
    { id: 12, name: "WorkerThread", micros: 50 },
    { id: 13, name: "tokio-runtime-w", micros: 60 },
  ];
  assert.deepEqual(shardThreads(used, 2, false), [11, 12]);
  assert.deepEqual(shardThreads(used, 2, true), [13]);
});
