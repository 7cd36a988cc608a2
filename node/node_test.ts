import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { Worker } from "node:worker_threads";
import { appendOf, createOf } from "../tests/fixtures/commands.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { SimDisk } from "../tests/sim/disk.ts";
import { SimNetwork } from "../tests/sim/network.ts";
import { SimRandom } from "../tests/sim/random.ts";
import { type Config, configFromInput } from "./config/mod.ts";
import { memoryBudgetOf } from "./memory_budget.ts";
import { Node } from "./node.ts";

const CONFIG = configFromInput({ dataDir: "/data", cores: 1, raftGroupCount: 2 }, { cores: 1 });

function machine(spawn: () => Worker = () => assert.fail("one core needs no worker")) {
  const clock = new SimClock();
  const random = new SimRandom(5);
  const disk = new SimDisk({ random });
  const fatal: Error[] = [];
  const open = async (config: Config) => {
    const node = await Node.open(config, {
      version: "0.0.0",
      io: { clock, random, disk, network: new SimNetwork({ clock, random }).of(1) },
      log: () => {},
      memory: memoryBudgetOf(config, 1 << 30),
      bootId: "boot",
      sharesPorts: false,
      spawn,
      extra: undefined,
      onFatal: (reason: Error) => fatal.push(reason),
    });
    return Object.assign(node, { shard: await node.begin() });
  };
  const start = (config = CONFIG) => clock.until(open(config));
  return { clock, disk, fatal, open, start };
}

Deno.test("a node that can't sync says so once, and gives the directory back", async () => {
  const { clock, disk, fatal, start } = machine();
  const node = await start();
  const { streams } = node.shard;
  assert.ok("ok" in await clock.until(streams.create(createOf("demo/a"), "make")));
  assert.ok("ok" in await clock.until(streams.append(appendOf("demo/a", "kept"))));
  disk.failAt("sync", 1);
  const unknown = streams.append(appendOf("demo/a", "lost"));
  await clock.run(5_000);
  assert.equal(fatal.length, 1);
  node.abandon();
  assert.deepEqual(await unknown, { unavailable: "outcome_unknown" });
  const next = await start();
  const result = await next.shard.streams.read({
    key: "demo/a",
    from: "now",
    maxBytes: 0,
    touch: false,
  });
  assert.ok("plan" in result && result.plan.facts.tail >= 4);
  await clock.until(next.stop());
});

Deno.test("a node keeps to the cold backend that it began with, but for none", async () => {
  const { clock, start } = machine();
  const none = { ...CONFIG, coldBackend: "none", coldRoot: undefined } as const;
  for (const config of [none, none, CONFIG]) await clock.until((await start(config)).stop());
  await assert.rejects(start(none), /in the cold backend fs, but this node was started with none/);
  await clock.until((await start()).stop());
});

Deno.test("a start that fails at any sync gives the directory back, and may be repeated", async () => {
  for (let nth = 1;; nth++) {
    const { clock, disk, fatal, start } = machine();
    disk.failAt("sync", nth);
    const node = await start().catch(() => undefined);
    if (node !== undefined) {
      assert.ok(nth > 3);
      break;
    }
    const again = await start();
    assert.ok("ok" in await clock.until(again.shard.buckets.create("demo")), `sync ${nth}`);
    await clock.until(again.stop());
    assert.ok(fatal.length <= 1);
  }
});

/** A second shard that only says what the test makes it say. */
function silentWorker(onOrder: (worker: EventEmitter) => void = () => {}): Worker {
  const worker = new EventEmitter();
  const methods = { postMessage: () => onOrder(worker), terminate() {} };
  return Object.assign(worker, methods) as unknown as Worker;
}

Deno.test("the first shard opens its journal while the others start, and then waits for them", async () => {
  const worker = silentWorker();
  const { clock, disk, open } = machine(() => worker);
  let isStarted = false;
  const starting = open({ ...CONFIG, cores: 2 }).finally(() => isStarted = true);
  await clock.run(5_000);
  assert.equal(isStarted, false);
  assert.ok(disk.paths().some((path) => path.includes("journal")), disk.paths().join());
  worker.emit("message", { type: "started" });
  (await clock.until(starting)).abandon();
});

Deno.test("a shard that can't start is reported once the first has closed its files", async () => {
  const failure = { type: "failed", reason: "a journal is damaged" };
  const { clock, fatal, start } = machine(() =>
    silentWorker((worker) => worker.emit("message", failure))
  );
  const first = await start();
  await clock.until(first.shard.streams.create(createOf("demo/a"), "make"));
  await clock.until(first.shard.streams.append(appendOf("demo/a", "kept")));
  await clock.until(first.stop());
  await assert.rejects(start({ ...CONFIG, cores: 2 }), /damaged/);
  assert.deepEqual(fatal, [], "an earlier report would unlock the directory while files are open");
  const next = await start();
  const result = await next.shard.streams.read({
    key: "demo/a",
    from: "now",
    maxBytes: 0,
    touch: false,
  });
  assert.ok("plan" in result && result.plan.facts.tail === 4);
  await clock.until(next.stop());
});
