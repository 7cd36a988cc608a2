/** Tests that a flood reaches the limits of the write queue, and that its rules find bugs there. */

import assert from "node:assert/strict";
import { type Queued, RoundRobin } from "../../../http/limits/round_robin.ts";
import { simulateFlood } from "./simulation.ts";

const plan = { nodes: 1, syncMs: 400, itemsPerBurst: 400, pauseMsMax: 20, maxMemoryBytes: 2 ** 31 };

type Add = RoundRobin<Queued>["add"];

/** Runs a flood with a bug in how writes enter the queue, and returns the failure's message. */
async function noticed(bug: (add: Add, caller: string, write: Queued) => boolean): Promise<string> {
  const { prototype } = RoundRobin, { add } = prototype;
  prototype.add = function (caller, write) {
    return bug(add.bind(this), caller, write);
  };
  try {
    return (await simulateFlood(1, { plan })).failure?.message ?? "nothing";
  } finally {
    prototype.add = add;
  }
}

Deno.test("a flood has writes that wait too long, and repeats exactly", async () => {
  const { failure, results, digest } = await simulateFlood(1, { plan });
  assert.ifError(failure);
  assert.ok("overloaded" in results);
  assert.equal((await simulateFlood(1, { plan })).digest, digest);
});

Deno.test("a flood finds a queue that keeps large writes apart from small ones", async () => {
  const message = await noticed((add, caller, write) =>
    add(write.memoryBytes > 60_000 ? `${caller} large` : caller, write)
  );
  assert.match(message, /^order: /);
});

Deno.test("a flood finds a queue that doesn't tell callers apart", async () => {
  assert.match(await noticed((add, _, write) => add("all", write)), /^quiet caller: /);
});

Deno.test("a flood finds a queue that keeps a rejected write", async () => {
  let count = 0;
  const message = await noticed((add, caller, write) => add(caller, write) && ++count !== 100);
  assert.match(message, /^stored: .* got overloaded, and is stored 1 times/);
});
