/** Kills the workers and the server of the example's orders. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { Ursula } from "../../client/mod.ts";
import { type Entry, Workflow } from "../../docs/examples/workflow/engine.ts";
import { type Order, orderIn } from "../../docs/examples/workflow/order.ts";
import { freePorts } from "../cluster/ports.ts";
import { eventually } from "../eventually.ts";
import { start } from "../http/client.ts";
import { startServer } from "../server.ts";
import type { Point } from "./order_worker.ts";

const WORKER = fileURLToPath(new URL("order_worker.ts", import.meta.url));
const CONFIG = fileURLToPath(new URL("../deno.json", import.meta.url));
const DAY_MS = 86_400_000;
const ORDER_MS_MAX = 300_000;

/**
 * Runs one order to its end, and checks its keys, and that no recorded step runs again.
 *
 * @param interrupt called when a worker first reaches a point; returns whether to kill that worker
 * @returns the order's outcome, and the points that were reached
 */
async function runOrder(
  url: string,
  order: Order,
  interrupt: (point: string, approve: () => Promise<boolean>) => boolean | Promise<boolean>,
): Promise<{ outcome: unknown; points: string[] }> {
  const unused = orderIn(() => assert.fail("only workers call the shop"));
  const orders = new Workflow(new Ursula(url, { retryMs: Infinity }), "orders", { 1: unused });
  const history = (): Promise<Entry[]> => Array.fromAsync(orders.stream("1").open({ live: false }));
  const points: string[] = [], repeated: string[] = [], keys = new Map<string, string>();

  await using test = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (request) => {
      const { when, effect, key }: Point = await request.json();
      if (key) keys.set(key, effect);
      const isRecorded = (entry: Entry) => "name" in entry && entry.name === effect;
      if (key && (await history()).some(isRecorded)) repeated.push(effect);
      const point = `${when} ${effect}`, isFirst = !points.includes(point);
      if (isFirst) points.push(point);
      if (isFirst && await interrupt(point, () => orders.send("1", "approval", true))) {
        await kill();
        worker = spawn();
      }
      return new Response();
    },
  );
  function spawn(): Deno.ChildProcess {
    const args = [
      "run",
      "-A",
      "--config",
      CONFIG,
      WORKER,
      url,
      `http://127.0.0.1:${test.addr.port}`,
    ];
    return new Deno.Command(Deno.execPath(), { args, stdin: "null" }).spawn();
  }
  async function kill(): Promise<void> {
    worker.kill("SIGKILL");
    await worker.status;
  }

  await orders.start("1", order);
  let worker = spawn();
  try {
    await eventually(() => points.includes("after close"), () => `${points}`, ORDER_MS_MAX);
  } finally {
    await kill();
  }
  assert.deepEqual(repeated, []);
  assert.equal(keys.size, new Set(keys.values()).size, "each step has one key");
  const ends = (await history()).filter((entry) => entry.type === "ended");
  assert.equal(ends.length, 1);
  assert.ok((await orders.stream("1").info())?.closed);
  return { outcome: ends[0]?.value, points };
}

/** A timer has the position of its wait in the history as its number. */
const around = (...effects: string[]): string[] =>
  effects.flatMap((effect) => [`before ${effect}`, `after ${effect}`]);

Deno.test("an order survives a crash before and after each effect", async () => {
  const shipped = around("charge", "reserve", "timer 3", "timer 5", "notify", "close");
  const soldOut = [...around("charge"), "before reserve", ...around("refund", "release", "close")];
  // Each crash waits for a lease to end, so several orders share the points, at the same time.
  const stories = [
    { item: "tea", outcome: "shipped", points: shipped, crashes: /charge|reserve/ },
    { item: "tea", outcome: "shipped", points: shipped, crashes: /timer/ },
    { item: "tea", outcome: "shipped", points: shipped, crashes: /notify|before close/ },
    { item: "unicorn", outcome: "refunded", points: soldOut, crashes: /refund|release/ },
  ];
  await Promise.all(stories.map(async ({ item, crashes, ...expected }) => {
    await using server = await start({ memory: true, args: ["--core-count", "1"] });
    const result = await runOrder(
      server.url,
      { item, approvalMs: DAY_MS },
      async (point, approve) => {
        if (point === "after timer 3") assert.ok(await approve());
        return crashes.test(point);
      },
    );
    assert.deepEqual(result, expected);
  }));
});

Deno.test("an order survives a killed server, during a step and while its timer waits", async () => {
  const [port = 0] = freePorts(1);
  await using server = await startServer({ args: ["--listen", `127.0.0.1:${port}`] });
  const result = await runOrder(server.url, { item: "tea", approvalMs: 500 }, async (point) => {
    if (point === "after charge" || point === "after timer 3") {
      await server.kill();
      await server.restart();
    }
    return false;
  });
  const points = around("charge", "reserve", "timer 3", "refund", "release", "close");
  assert.deepEqual(result, { outcome: "refunded", points });
});
