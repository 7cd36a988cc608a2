import assert from "node:assert/strict";
import { ownerOf } from "../fair_queue.ts";
import { sharedLimit } from "../shared_limit.ts";
import { RequestLimiter } from "./request_limiter.ts";

const ONE = ownerOf("demo/a");
const settled = () => new Promise((resolve) => setTimeout(resolve, 0));

/**
 * Begins turns, each for `HOST` or `HOST STREAM`. `started` has the indexes in order of their start.
 */
function begun(turns: RequestLimiter, requests: readonly string[], signal?: AbortSignal) {
  const started: number[] = [];
  const all = requests.map(async (request, at) => {
    const [host = "", stream] = request.split(" ");
    const end = await turns.begin(host, stream === undefined ? ONE : ownerOf(stream), signal);
    if (end !== undefined) started.push(at);
    return end;
  });
  const end = async (at: number) => {
    (await all[at])?.();
    await settled();
  };
  return { started, all, end };
}

Deno.test("RequestLimiter starts waiting requests in order", async () => {
  const { started, all, end } = begun(new RequestLimiter(2, 2), ["a", "b", "c", "a", "b"]);
  await settled();
  assert.deepEqual(started, [0, 1]);
  await end(1);
  assert.deepEqual(started, [0, 1, 2]);
  for (const at of [0, 2, 3]) await end(at);
  assert.deepEqual(started, [0, 1, 2, 3, 4]);
  assert.ok((await Promise.all(all)).every(Boolean));
});

Deno.test("a RequestLimiter borrows the slots that other threads leave, and returns them", async () => {
  const limits = [{ all: sharedLimit(4, 2) }, { hosts: sharedLimit(4, 2, 1_024) }];
  for (const shared of limits) {
    const requests = Array.from({ length: 8 }, (_, at) => `host bucket${at}/a`);
    const busy = begun(new RequestLimiter(4, 4, shared), requests);
    await settled();
    assert.equal(busy.started.length, 4);
    const other = begun(new RequestLimiter(4, 4, shared), requests);
    await settled();
    assert.equal(other.started.length, 2);
    for (const at of [0, 1]) await busy.end(at);
    assert.equal(busy.started.length, 4, "both are down to their even parts");
    await busy.end(2);
    assert.equal(busy.started.length, 5);
  }
});

Deno.test("RequestLimiter lets others overtake those that wait for a busy host", async () => {
  const { started, end } = begun(new RequestLimiter(3, 1), ["slow", "slow", "slow", "b", "c", "d"]);
  await settled();
  assert.deepEqual(started, [0, 3, 4]);
  await end(3);
  assert.deepEqual(started, [0, 3, 4, 5]);
  await end(0);
  assert.deepEqual(started, [0, 3, 4, 5, 1]);
});

Deno.test("RequestLimiter keeps room for others if one user's receivers don't respond", async () => {
  const turns = new RequestLimiter(64, 16);
  begun(turns, Array.from({ length: 500 }, (_, at) => `host${at % 20} users/kim/${at}`));
  await settled();
  const { started } = begun(turns, ["own users/sam/jobs", "own shop/orders"]);
  await settled();
  assert.deepEqual(started, [0, 1]);
});

Deno.test("RequestLimiter lets users take turns at a receiver that they share", async () => {
  const flood = Array.from({ length: 100 }, (_, at) => `app users/kim/${at}`);
  const { started, end } = begun(new RequestLimiter(4, 1), [...flood, "app users/sam/jobs"]);
  for (let turn = 0; turn < 2; turn++) await end(started.at(-1) ?? 0);
  assert.ok(started.includes(100), `${started}`);
});

Deno.test("RequestLimiter forgets aborted requests", async () => {
  const turns = new RequestLimiter(1, 1);
  const end = await turns.begin("a", ONE);
  const stop = new AbortController();
  const { started, all } = begun(turns, ["a", "c"], stop.signal);
  const last = turns.begin("c", ONE);
  await settled();
  stop.abort();
  assert.deepEqual(await Promise.all(all), [undefined, undefined]);
  assert.equal(await turns.begin("e", ONE, stop.signal), undefined);
  end?.();
  assert.ok(await last);
  assert.deepEqual(started, []);
});
