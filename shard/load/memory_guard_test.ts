import assert from "node:assert/strict";
import type { CommandResult } from "../../group/mod.ts";
import { type Command, draftKeyOf } from "../../stream/mod.ts";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { NEVER } from "../../tests/fixtures/parking.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { GivenShards } from "../../tests/fixtures/shards.ts";
import { type MemorySetup, sharedCounts } from "./state_memory.ts";

const KIB = 1024;
const LIMIT = 1024 * KIB;

/** The second shard only exists in the counts, so that a test can fill the node at once. */
function limits(): MemorySetup & { readonly fill: (part: number) => void } {
  const counts = sharedCounts(2);
  return {
    stateBytesMax: LIMIT,
    storedBytesMax: 1.5 * LIMIT,
    dataBytes: 2 * LIMIT,
    hotBytesMax: LIMIT,
    readerBytesMax: LIMIT,
    counts,
    fill: (part) => counts[2] = part * LIMIT / KIB,
  };
}

/** With so many streams, a bucket or folder no longer has little. */
const MANY = Array.from({ length: 8 }, (_, n) => `many-${n}`);

const cursors = (id: string, pattern: string): Extract<Command, { type: "open_cursors" }> => (
  {
    type: "open_cursors",
    id,
    version: 1,
    revision: 1,
    home: 0,
    pattern,
    wakeStream: "demo/wakes",
    links: [],
  }
);
const stamp = (id: string, seq: number) => ({ producer: { id, epoch: 0, seq } });
const reservedFork = (key: string, source: string) =>
  createOf(key, {
    fork: { source, subOffset: 0 },
    reservation: { home: 1, token: 1, deadlineMs: 2 ** 50 },
  });
const isRefused = (result: CommandResult) =>
  "unavailable" in result && result.fullMemory !== undefined;
const FOLD = { fold: "f", contentType: "a/b", takes: "all", storeEvery: 1, trims: false } as const;
const SUBSCRIBE = {
  type: "subscribe",
  digest: "d",
  delivery: "webhook",
  leaseMs: 1,
  origin: "",
  links: [],
} as const;

/** Commands, with the part of the limit from which they are refused. */
const COMMANDS: readonly (readonly [from: number, name: string, command: Command])[] = [
  [1, "a stream", createOf("demo/new")],
  [1, "a draft", createOf(draftKeyOf("demo/a"))],
  [1, "the path of a fork", { type: "reserve", key: "demo/fork", target: 1, deadlineMs: 1 }],
  [1, "a fork", reservedFork("demo/forked", "demo/watched")],
  [Infinity, "the check of an abandoned reservation", reservedFork("demo/left", "/")],
  [19 / 16, "a bucket", { type: "intend_bucket", bucket: "new", action: "create" }],
  [1, "a subscription", { ...SUBSCRIBE, id: "/new" }],
  [1, "a link", { type: "relink", id: "/old", links: [{ key: "demo/a", linked: true }] }],
  [1, "a fold", { type: "fold", key: "demo/a", settings: FOLD }],
  [1, "a bucket's fold", { type: "fold_bucket", bucket: "demo", version: 0, settings: FOLD }],
  [33 / 32, "a producer", appendOf("demo/a", "x", stamp("new", 0))],
  [33 / 32, "a producer in a create", createOf("demo/a", stamp("other", 0))],
  [
    33 / 32,
    "an input",
    appendOf("demo/a", "", { body: undefined, input: { input: "demo/i", from: "-1", to: "1" } }),
  ],
  [33 / 32, "a position", appendOf("demo/watched", "x")],
  [33 / 32, "positions in old streams", { type: "backfill", id: "/old", version: 1, mark: 0 }],
  [33 / 32, "the first step of a copy", { type: "copy_step", key: "demo/a", contentType: "a/b" }],
  [5 / 4, "an append", appendOf("demo/a", "x")],
  [5 / 4, "an append of a known producer", appendOf("demo/a", "x", stamp("old", 1))],
  [Infinity, "a repeated append", appendOf("demo/a", "x", stamp("old", 0))],
  [Infinity, "a stream that exists", createOf("demo/a")],
  [Infinity, "a bucket that exists", { type: "intend_bucket", bucket: "demo", action: "create" }],
  [Infinity, "a subscription that exists", { ...SUBSCRIBE, id: "/old" }],
  [Infinity, "a wake", appendOf("demo/wakes", "x")],
  [Infinity, "a dead letter", appendOf("demo/failures", "x", stamp("new", 0))],
  [Infinity, "an acknowledgement", {
    type: "ack",
    id: "/old",
    version: 1,
    generation: 1,
    acks: [],
  }],
  [Infinity, "a limit", { type: "retain", key: "demo/a", retention: { maxBytes: 1 } }],
  [Infinity, "a close", appendOf("demo/a", "", { body: undefined, closed: true })],
  [Infinity, "a delete", { type: "delete", key: "demo/a" }],
];

for (const part of [0.9, 1, 33 / 32, 19 / 16, 5 / 4]) {
  Deno.test(`a shard at ${part} of its limit refuses what adds too much, and takes the rest`, async () => {
    const memory = limits();
    const { clock, shard, open } = await givenShard({ memory });
    const submit = (command: Command) => clock.until(shard.submit(0, command));
    await submit(openBucketOf("demo"));
    for (const name of ["a", "wakes", "failures", "watched", ...MANY]) {
      await submit(createOf(`demo/${name}`));
    }
    await submit(appendOf("demo/a", "x", stamp("old", 0)));
    await submit({ ...SUBSCRIBE, id: "/old" });
    await submit(cursors("/old", "demo/watched"));
    const parallel = { concurrency: 1, maxAttempts: 1, deadLetters: "demo/failures" };
    await submit({ ...cursors("/jobs", "demo/jobs"), parallel });
    memory.fill(part);
    await clock.run(200);
    for (const [from, name, command] of COMMANDS) {
      assert.equal(isRefused(await submit(command)), part >= from, name);
    }
    const { refused, fullInMs } = shard.report().memory ?? assert.fail();
    assert.equal(refused, COMMANDS.filter(([from]) => part >= from).length);
    assert.equal(fullInMs, part >= 1 ? 0 : undefined);
    await clock.until(open.stop());
  });
}

Deno.test("a shard limits the change logs of its groups", async () => {
  const { clock, shard, open } = await givenShard({ memory: { ...limits(), changeBytesMax: KIB } });
  await clock.run(200);
  await clock.until(shard.submit(0, openBucketOf("demo")));
  for (const name of MANY) await clock.until(shard.submit(0, createOf(`demo/${name}`)));
  const { changes, index } = shard.group(0).state;
  assert.equal(changes.streams.after(index - MANY.length, ""), undefined);
  assert.deepEqual(changes.streams.after(index - 1, ""), ["demo/many-7"]);
  await clock.until(open.stop());
});

/** Ways to take memory without storing anything, as commands for the folder `users/17/`. */
const GREED: Record<string, (n: number) => readonly Command[]> = {
  "empty streams": (n) => [createOf(`users/17/${n}`)],
  "streams in new folders": (n) => [createOf(`users/17/${n}/${n}/a`)],
  "producers": (n) => [createOf("users/17/a", stamp(`${n}`.padEnd(200), 0))],
  "producers in new folders": (n) => [
    createOf(`users/17/${n >> 4}/a`),
    appendOf(`users/17/${n >> 4}/a`, "x", stamp(`${n}`, 0)),
  ],
  "forks": (n) => [createOf(`users/17/${n}`, { fork: { source: "users/17/a", subOffset: 0 } })],
  "folds": (n) => [
    createOf(`users/17/${n}`),
    { type: "fold", key: `users/17/${n}`, settings: FOLD },
  ],
};

for (const [name, commandsOf] of Object.entries(GREED)) {
  Deno.test(`a user who fills the memory with ${name} leaves room for new users`, async () => {
    const memory = limits();
    const { clock, shard, open } = await givenShard({ memory, parking: NEVER });
    const submit = (command: Command) => clock.until(shard.submit(0, command));
    await submit(openBucketOf("users"));
    await submit(createOf("users/17/a"));
    memory.fill(0.98);
    for (let n = 0, refused = 0; refused < 20; n++) {
      assert.ok(n < 1_000, "the user is never refused");
      const results = [];
      for (const command of commandsOf(n)) results.push(await submit(command));
      refused = results.some(isRefused) ? refused + 1 : 0;
      if (n % 8 === 0) await clock.run(200);
    }
    for (const key of ["users/18/notes", "other/notes"]) {
      await submit(openBucketOf("other"));
      assert.ok("ok" in await submit(createOf(key)), key);
      assert.ok("ok" in await submit(appendOf(key, "x", stamp("new", 0))), key);
    }
    const module = {
      type: "fold",
      key: "users/18/notes",
      settings: FOLD,
      body: bodyOf("x"),
    } as const;
    assert.ok(isRefused(await submit(module)));
    await clock.until(open.stop());
  });
}

Deno.test("the higher the folder that has little, the longer it gets new streams", async () => {
  const memory = limits();
  const { clock, shard, open } = await givenShard({ memory });
  const submit = (command: Command) => clock.until(shard.submit(0, command));
  for (const bucket of ["app", "other"]) await submit(openBucketOf(bucket));
  for (const name of MANY) await submit(createOf(`app/users/17/${name}`));
  const folders = ["app/users/17/new", "app/users/18", "app/teams", "other"];
  for (const [step, part] of [1, 17 / 16, 18 / 16, 19 / 16].entries()) {
    memory.fill(part);
    await clock.run(200);
    for (const [rank, folder] of folders.entries()) {
      const result = await submit(createOf(`${folder}/${step}`));
      assert.equal(isRefused(result), step >= rank, `${folder} at ${part}`);
    }
  }
  await clock.until(open.stop());
});

Deno.test("a folder that has little can't take more with many commands at once", async () => {
  const memory = limits();
  const { clock, shard, open } = await givenShard({ memory });
  await clock.until(shard.submit(0, openBucketOf("users")));
  memory.fill(1);
  await clock.run(200);
  const created = Array.from({ length: 100 }, (_, n) => shard.submit(0, createOf(`users/17/${n}`)));
  const results = await clock.until(Promise.all(created));
  assert.equal(results.filter((result) => "ok" in result).length, 4);
  assert.ok("ok" in await clock.until(shard.submit(0, createOf("users/17/later"))));
  await clock.until(open.stop());
});

Deno.test("commands in progress count with the positions that they will add", async () => {
  const { clock, shard, open } = await givenShard({ memory: limits() });
  await clock.until(shard.submit(0, openBucketOf("demo")));
  for (let n = 0; n < 200; n++) await clock.until(shard.submit(0, cursors(`/${n}`, "demo/*")));
  await clock.run(200);
  const create = (_: unknown, n: number) =>
    shard.submit(0, createOf(`demo/${n}`, { body: bodyOf("x") }));
  const results = await clock.until(Promise.all(Array.from({ length: 500 }, create)));
  await clock.run(200);
  assert.deepEqual(results.at(-1), {
    unavailable: "overloaded",
    fullMemory: { node: 1, use: "subscriptions" },
  });
  const { stateBytes } = shard.memory;
  assert.ok(stateBytes > 0.95 * LIMIT && stateBytes < 1.1 * LIMIT, `${stateBytes}`);
  await clock.until(open.stop());
});

Deno.test("the state takes memory from hot data and readers, and says when it will be full", async () => {
  const memory = limits();
  const { clock, shard, open } = await givenShard({ memory, hotBytesMax: LIMIT });
  assert.deepEqual([shard.report().hotBytes.max, shard.memory.readerPart], [LIMIT, 1]);
  await clock.run(5_000);
  memory.fill(1 / 4);
  await clock.run(10_000);
  memory.fill(2 / 4);
  await clock.run(6_000);
  assert.ok(Math.abs((shard.report().memory?.fullInMs ?? 0) - 20_000) < 100);
  memory.fill(4);
  await clock.run(200);
  assert.deepEqual([shard.report().hotBytes.max, shard.memory.readerPart], [LIMIT / 4, 1 / 2]);
  await clock.until(open.stop());
});

Deno.test("a leader with room refuses new streams while one follower is full", async () => {
  const shards = new GivenShards([1, 2, 3]);
  const memories = new Map(shards.nodeIds.map((id) => [id, limits()]));
  for (const [id, memory] of memories) await shards.start(id, "a", undefined, { memory });
  await shards.elected();
  await shards.submit(openBucketOf("demo"));
  for (const name of ["a", ...MANY]) await shards.submit(createOf(`demo/${name}`));
  const node = shards.nodeIds.find((id) => id !== shards.leader.id) ?? 0;
  memories.get(node)?.fill(1);
  await shards.clock.run(200);
  const refusal = { unavailable: "overloaded", fullMemory: { node, use: "streams" } };
  assert.deepEqual(await shards.submit(createOf("demo/b")), refusal);
  assert.ok("ok" in await shards.submit(appendOf("demo/a", "x")));
  assert.match(shards.at(node).lines.join(), /memory full: .* new ones are refused/);
  memories.get(node)?.fill(0.5);
  await shards.clock.run(200);
  assert.ok("ok" in await shards.submit(createOf("demo/b")));
  await shards.stop();
});
