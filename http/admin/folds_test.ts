import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import { pause } from "../../io/mod.ts";
import { listFolds } from "../../node/folds/overview.ts";
import type { FoldList } from "../../protocol/mod.ts";
import type { HttpContext } from "../plane_context.ts";
import { responseOf } from "../transport/response.ts";
import { createAdminHandler } from "./plane.ts";

const JSON_TYPE = { "content-type": "application/json" };

/**
 * A fold whose state is the last message. It can never fold `"bad"`, not now `"stuck"`, and not at
 * first `"moving"`.
 */
function fold({ state, messages }: FoldRequest, tries: number): Promise<FoldResult> {
  const texts = messages.map((message) => new TextDecoder().decode(message));
  if (texts.includes('"stuck"') || texts.includes('"moving"') && tries === 1) {
    return Promise.reject(new Error("not now"));
  }
  const folded = texts.includes('"bad"') ? texts.indexOf('"bad"') : texts.length;
  const result = { state: messages[folded - 1] ?? state, folded, skipped: 0 };
  const failure = { reason: "trapped", detail: "unreachable" } as const;
  return Promise.resolve(folded < texts.length ? { ...result, failure } : result);
}

async function given() {
  let tries = 0;
  const executor = {
    fold: (request: FoldRequest) => fold(request, ++tries),
    check: () => Promise.reject(new Error("not used")),
    close: () => {},
  };
  const node = await givenPlane({}, {}, undefined, undefined, undefined, undefined, executor);
  const { runtime, clock } = node;
  const handler = createAdminHandler({
    serving: () => ({
      nodeId: 1,
      node: runtime,
      context: {} as HttpContext,
      streams: node.plane.handle,
    }),
    console: true,
    hostNames: [],
    gate: undefined,
    onError: (reason) => node.errors.push(reason),
  });
  const send = async (method: string, path: string, body?: unknown) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const { status } = await node.ask(method, path, text, JSON_TYPE);
    assert.ok(status < 300, `${method} ${path}: ${status}`);
  };
  return {
    ...node,
    send,
    pass: (ms: number) => clock.until(pause(clock, ms)),
    async list(): Promise<FoldList> {
      const request = new Request("http://localhost/__ursula/folds");
      return await responseOf(await clock.until(handler(request))).json();
    },
    async facts() {
      return (await (await node.ask("GET", "/__ursula/metrics")).json()).folds;
    },
  };
}

Deno.test("GET folds lists failed ones first", async () => {
  const node = await given();
  const { send } = node;
  const builtin = "latest-by-key";
  await send("PUT", "/demo");
  await send("PUT", "/demo/streams/fold", { builtin, snapshot_every: 10 });
  for (const stream of ["fine", "own", "wrong", "slow"]) await send("PUT", `/demo/${stream}`);
  await send("PUT", "/demo/own/fold", { builtin: "json-merge-patch", trim: true });
  await send("POST", "/demo/fine", ["first message", 1]);
  await send("POST", "/demo/own", { a: 1 });
  await send("POST", "/demo/wrong", ["a", "bad", "later"]);
  await send("POST", "/demo/slow", ["stuck", "second"]);
  await node.pass(1_000);

  const { folds, has_more } = await node.list();
  assert.equal(has_more, false);
  const settings = { builtin, module: null, snapshot_every: 10, trim: false, numeric_keys: true };
  const ofBucket = { of: "bucket", ...settings };
  assert.deepEqual(folds, [
    {
      bucket: "demo",
      stream: "wrong",
      ...ofBucket,
      state: "failed",
      lag_bytes: 18,
      error: { offset: "00000000000000000004", reason: "trapped", message: "unreachable" },
    },
    { bucket: "demo", stream: "slow", ...ofBucket, state: "behind", lag_bytes: 17, error: null },
    { bucket: "demo", stream: null, ...ofBucket, state: null, lag_bytes: null, error: null },
    {
      bucket: "demo",
      stream: "own",
      of: "stream",
      builtin: "json-merge-patch",
      module: null,
      snapshot_every: 1_048_576,
      trim: true,
      state: "ok",
      lag_bytes: 8,
      error: null,
    },
  ]);
  const some = await node.clock.until(listFolds(node.access, 2));
  assert.deepEqual(some, { folds: folds.slice(0, 2), has_more: true });
  await node.close();
});

Deno.test("GET state tries again if the group's leader changes meanwhile", async () => {
  const node = await given();
  await node.send("PUT", "/demo");
  await node.send("PUT", "/demo/a");
  await node.send("PUT", "/demo/a/fold", { builtin: "latest-by-key" });
  await node.send("POST", "/demo/a", ["moving"]);
  for (const group of node.groups) {
    const lead = group.lead.bind(group);
    let asked = 0;
    // The first request comes before the fold.
    group.lead = () => ++asked === 2 ? { unavailable: "not_leader", leader: undefined } : lead();
  }
  const state = () => node.ask("GET", "/demo/a/state");
  // In a cluster, the node then asks the new leader.
  assert.equal((await (await state()).json()).error.code, "no_leader");
  assert.equal(await (await state()).text(), '"moving"');
  await node.close();
});

Deno.test("a stream that can't be folded now is reported and doesn't delay others", async () => {
  const node = await given();
  const { send } = node;
  const streams = ["a", "b", "c", "d", "e", "f"];
  await send("PUT", "/demo");
  await send("PUT", "/demo/streams/fold", { builtin: "latest-by-key", snapshot_every: 8 });
  for (const stream of streams) await send("PUT", `/demo/${stream}`);
  for (const stream of streams) await send("POST", `/demo/${stream}`, ["stuck"]);
  await node.pass(60_000);
  for (const stream of streams.slice(1)) {
    await send("DELETE", `/demo/${stream}`);
    await send("PUT", `/demo/${stream}`);
    await send("POST", `/demo/${stream}`, ["fine now"]);
  }
  await node.pass(20_000);
  const { due, due_ms, lag_bytes, stored, count } = await node.facts();
  assert.deepEqual([due, lag_bytes, stored], [1, 8, 5]);
  assert.ok(due_ms > 79_000 && due_ms < 81_000, `${due_ms}`);
  assert.deepEqual(count, { stream: 0, bucket: 1 });
  await node.close();
});
