import assert from "node:assert/strict";
import { SharedRuns } from "./shared_runs.ts";

Deno.test("run() gives callers during a run the result of one later run", async () => {
  const runs = new SharedRuns<number>();
  let count = 0;
  const work = () => Promise.resolve(++count);
  const crowd = ["a", "a", "b", "a"].map((name) => runs.run(name, work));
  assert.deepEqual(await Promise.all(crowd), [1, 3, 2, 3]);
  const later = runs.run("a", work);
  assert.equal(count, 4, "it starts at once");
  assert.equal(await later, 4);
});

Deno.test("run() only passes a failure to the callers of that run", async () => {
  const runs = new SharedRuns<string>();
  const failing = runs.run("a", () => Promise.reject(new Error("gone")));
  const next = runs.run("a", () => Promise.resolve("there"));
  await assert.rejects(failing, /gone/);
  assert.equal(await next, "there");
});
