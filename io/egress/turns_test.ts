import assert from "node:assert/strict";
import { Turns } from "./turns.ts";

/** Begins turns of these hosts; `started` has the indexes in order of their start. */
function begun(turns: Turns, hosts: readonly string[], signal?: AbortSignal) {
  const started: number[] = [];
  const all = hosts.map((host, at) =>
    turns.begin(host, signal).then((hasTurn) => {
      if (hasTurn) started.push(at);
      return hasTurn;
    })
  );
  return { started, all };
}

const settled = () => new Promise((resolve) => setTimeout(resolve, 0));

Deno.test("Turns starts waiting requests in order", async () => {
  const turns = new Turns(2, 2);
  const { started, all } = begun(turns, ["a", "b", "c", "a", "b"]);
  await settled();
  assert.deepEqual(started, [0, 1]);
  turns.end("b");
  await settled();
  assert.deepEqual(started, [0, 1, 2]);
  for (const host of ["a", "c", "a"]) {
    turns.end(host);
    await settled();
  }
  assert.deepEqual(started, [0, 1, 2, 3, 4]);
  assert.ok((await Promise.all(all)).every(Boolean));
});

Deno.test("Turns lets others overtake those that wait for a busy host", async () => {
  const turns = new Turns(3, 1);
  const { started } = begun(turns, ["slow", "slow", "slow", "b", "c", "d"]);
  await settled();
  assert.deepEqual(started, [0, 3, 4]);
  turns.end("b");
  await settled();
  assert.deepEqual(started, [0, 3, 4, 5]);
  turns.end("slow");
  await settled();
  assert.deepEqual(started, [0, 3, 4, 5, 1]);
});

Deno.test("Turns forgets aborted requests", async () => {
  const turns = new Turns(1, 1);
  assert.ok(await turns.begin("a"));
  const stop = new AbortController();
  const { started, all } = begun(turns, ["b", "c"], stop.signal);
  const last = turns.begin("d");
  stop.abort();
  assert.deepEqual(await Promise.all(all), [false, false]);
  assert.equal(await turns.begin("e", stop.signal), false);
  turns.end("a");
  assert.ok(await last);
  assert.deepEqual(started, []);
});
