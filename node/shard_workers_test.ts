import assert from "node:assert/strict";
import { Worker } from "node:worker_threads";
import type { ShardSetup } from "../shard/mod.ts";
import { eventually } from "../tests/eventually.ts";
import { setupOf } from "../tests/fixtures/shard.ts";
import { ShardWorkers } from "./shard_workers.ts";

/** A worker that runs this for each message. `order` is the message, and `tell()` answers. */
function spawnOf(body: string): () => Worker {
  const text = `import { parentPort } from "node:worker_threads";
    const tell = (message) => parentPort.postMessage(message);
    parentPort.on("message", async (order) => { ${body} });`;
  return () => new Worker(new URL(`data:text/javascript,${encodeURIComponent(text)}`));
}

/** Carries out every order and answers. */
const OBEDIENT = `
  if (order.type === "start") {
    for (const line of order.lines) {
      if (line) new Uint8Array(line.outgoing).fill(order.setup.index);
    }
    tell({ type: "log", level: "info", message: "shard " + order.setup.index + order.extra });
  }
  tell({ type: { start: "started", listen: "listening", quiet: "quiet", stop: "stopped",
    renew: "renewed" }[
    order.type
  ] });
`;

function workersOf(spawn: () => Worker, size: number) {
  const fatal: string[] = [];
  const lines: string[] = [];
  const workers = new ShardWorkers({
    spawn,
    size,
    onFatal: ({ message }) => fatal.push(message),
    log: (level, message) => lines.push(`${level} ${message}`),
  });
  const setup = (index: number): ShardSetup => setupOf({ index, ownerCount: size + 1 });
  return { workers, fatal, lines, start: (extra = "") => workers.start(setup, extra) };
}

Deno.test("ShardWorkers starts a worker per further shard, each with a line to every other", async () => {
  const { workers, fatal, lines, start } = workersOf(spawnOf(OBEDIENT), 2);
  const ends = await start("!");
  assert.equal(ends[0], undefined);
  assert.deepEqual(lines.sort(), ["info shard 1!", "info shard 2!"]);
  for (const index of [1, 2]) {
    const incoming = ends[index]?.incoming;
    assert.ok(incoming !== undefined);
    assert.equal(new Uint8Array(incoming)[9], index, "the memory is shared");
  }
  await workers.listen({ hostname: "127.0.0.1", port: 1 }, () => 1);
  await workers.stop();
  assert.deepEqual(fatal, []);
});

Deno.test("ShardWorkers without a worker has nothing to wait for", async () => {
  const { workers, start } = workersOf(() => assert.fail(), 0);
  assert.deepEqual(await start(), [undefined]);
  await workers.listen({ hostname: "127.0.0.1", port: 1 }, () => 1);
  await workers.stop();
});

Deno.test("ShardWorkers asks each worker one thing at a time, in order", async () => {
  // The first questions are answered last.
  const slow = `
    if (order.type === "renew") await new Promise((resolve) => setTimeout(resolve, order.extra));
    tell({ type: "log", level: "info", message: order.type + " " + (order.extra ?? "") });
    ${OBEDIENT}`;
  const { workers, fatal, lines, start } = workersOf(spawnOf(slow), 1);
  await start();
  await Promise.all([
    workers.renew(30),
    workers.renew(1),
    workers.listen({ hostname: "127.0.0.1", port: 1 }, () => 1),
    workers.quiet(),
  ]);
  const told = lines.filter((line) => !/start|shard/.test(line));
  assert.deepEqual(told, ["info renew 30", "info renew 1", "info listen ", "info quiet "]);
  await workers.stop();
  assert.deepEqual(fatal, []);
});

Deno.test("start() rejects when a worker can't start, says why, or dies of it", async () => {
  const ways: [body: string, reason: RegExp][] = [
    [`tell({ type: "failed", reason: "the disk is damaged" })`, /^Error: the disk is damaged$/],
    [`throw new Error("a bug")`, /shard [12] failed.*a bug/],
  ];
  for (const [body, reason] of ways) {
    const { workers, start } = workersOf(
      spawnOf(`if (order.setup.index === 2) { ${body} } ${OBEDIENT}`),
      2,
    );
    await assert.rejects(start(), reason);
    workers.terminate();
  }
  const { workers, start } = workersOf(
    () => new Worker(new URL("data:text/javascript,this is no program")),
    1,
  );
  await assert.rejects(start(), /shard 1 failed/);
  workers.terminate();
});

Deno.test("who asks a worker that is lost already is told so", async () => {
  const { workers, fatal, start } = workersOf(
    () => new Worker(new URL("data:text/javascript,this is no program")),
    1,
  );
  await eventually(() => fatal.length > 0, "the failure is reported", 60_000);
  await assert.rejects(start(), /shard 1 failed/);
  await assert.rejects(workers.quiet(), /shard 1 failed/);
  workers.terminate();
});

Deno.test("a worker that dies, or says it can't go on, is fatal once", async () => {
  const ways: [body: string, reason: RegExp][] = [
    [`setTimeout(() => { throw new Error("a bug"); })`, /^shard 1 failed: .*a bug/],
    [`Promise.reject(new Error("a bug"))`, /^shard 1 failed: .*a bug/],
    [`tell({ type: "failed", reason: "a sync failed" })`, /^a sync failed$/],
  ];
  for (const [body, reason] of ways) {
    const { workers, fatal, start } = workersOf(
      spawnOf(`${OBEDIENT} if (order.type === "renew") setTimeout(() => { ${body} }, 20);`),
      1,
    );
    await start();
    // On a busy machine, the worker's error can overtake its answer.
    await workers.renew("").catch(() => {});
    await eventually(() => fatal.length > 0, "the failure is reported", 60_000);
    await new Promise((resolve) => setTimeout(resolve, 20));
    assert.equal(fatal.length, 1);
    assert.match(fatal[0] ?? "", reason);
    workers.terminate();
  }
});

Deno.test("stop() rejects when a worker can't end in good order", async () => {
  const body = `
    if (order.type === "stop") tell({ type: "failed", reason: "not durable" });
    else { ${OBEDIENT} }`;
  const { workers, fatal, start } = workersOf(spawnOf(body), 1);
  await start();
  await assert.rejects(workers.stop(), /^Error: not durable$/);
  assert.deepEqual(fatal, [], "whoever stops is told already");
  workers.terminate();
});

Deno.test("quiet() has all workers answer their requests, before any of them ends", async () => {
  const body = `
    tell({ type: "log", level: "info", message: order.type });
    if (order.type !== "quiet") { ${OBEDIENT} }
    else setTimeout(() => {
      tell({ type: "log", level: "info", message: "has answered" });
      tell({ type: "quiet" });
    }, 50 * Math.random());`;
  const { workers, lines, start } = workersOf(spawnOf(body), 2);
  await start();
  lines.length = 0;
  await workers.quiet();
  assert.deepEqual(lines.sort(), [
    "info has answered",
    "info has answered",
    "info quiet",
    "info quiet",
  ]);
  await workers.stop();
  assert.deepEqual(lines.slice(4), ["info stop", "info stop"]);
});
