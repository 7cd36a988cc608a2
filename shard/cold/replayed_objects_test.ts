import assert from "node:assert/strict";
import {
  ColdError,
  type ColdStore,
  ColdStoreWrapper,
  FsColdStore,
  prepareColdFolder,
} from "../../storage/cold/mod.ts";
import { type Command, type GroupState, sliceOf } from "../../stream/mod.ts";
import { append, contentOf } from "../../tests/fixtures/cold.ts";
import { createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { coldSetupOf, type GivenShard, givenShard } from "../../tests/fixtures/shard.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";

const ROOT = "/cold";
const MESSAGE_BYTES = 600_000;
const MESSAGES = 12;
const REPLAY_BYTES = 2 << 20;
/** What a replay may hold: its limit, and a message at each end of that. */
const HELD_BYTES_MAX = REPLAY_BYTES + 2 * MESSAGE_BYTES;
const TEXTS = Array.from({ length: MESSAGES }, (_, n) => `${n}`.padEnd(MESSAGE_BYTES, "."));

/** A node with objects in files, and what its start has done. */
interface Started extends GivenShard {
  readonly store: ColdStore;
  /** The most hot and pinned bytes after any entry. */
  readonly heldBytesMax: number;
  readonly pinnedBytes: number;
  readonly puts: number;
  readonly replays: number;
}

interface StartOptions {
  readonly groupCount?: number;
  readonly flushMinHotBytes?: number;
  /** What all requests for objects do, instead of working. */
  readonly fault?: () => Promise<never>;
}

/** Starts a node, on the disk of a killed one if there is one. */
async function start(killed?: GivenShard, options: StartOptions = {}): Promise<Started> {
  const { groupCount = 1, flushMinHotBytes = 1, fault } = options;
  const clock = killed?.clock ?? new SimClock(), random = new SimRandom(3);
  killed?.open.abandon();
  const disk = killed?.disk.kill() ?? new SimDisk({ random, clock });
  await clock.until(prepareColdFolder(disk, ROOT));
  const store = new FsColdStore({ disk, random, root: ROOT }),
    coldStore = new ColdStoreWrapper(store);
  const states = new Map<number, GroupState>();
  let puts = 0, loads = 0, heldBytesMax = 0, pinnedBytes = 0;
  coldStore.put = (...given) => (puts++, fault?.() ?? store.put(...given));
  if (fault !== undefined) coldStore.stat = fault;
  const measure = (): void => {
    const bytes = states.values().reduce(
      (sum, one) => sum + one.hotBytes + one.cold.pinnedBytes,
      0,
    );
    heldBytesMax = Math.max(heldBytesMax, bytes);
  };
  const given = await givenShard({
    clock,
    disk,
    groupCount,
    directory: "/data",
    hasStarted: killed !== undefined,
    segmentBytes: 2 << 20,
    replayBytesMax: REPLAY_BYTES,
    cold: coldSetupOf({ flushIntervalMs: 20, flushMinHotBytes, keepsMs: 1_000 }),
    coldStore,
    onState(state) {
      const apply = state.apply.bind(state);
      state.apply = (...entry) => {
        const outcome = apply(...entry);
        measure();
        return outcome;
      };
      states.set(state.group, state);
      loads++;
      measure();
    },
    onGroup: ({ state }) => pinnedBytes += state.cold.pinnedBytes,
  });
  for (let group = 0; group < groupCount && killed === undefined; group++) {
    await submit(given, openBucketOf("demo"), group);
    await submit(given, createOf("demo/s"), group);
  }
  return { ...given, store, heldBytesMax, pinnedBytes, puts, replays: loads / groupCount };
}

async function submit({ clock, shard }: GivenShard, command: Command, group = 0): Promise<void> {
  const result = await clock.until(shard.submit(group, command));
  assert.ok("ok" in result, JSON.stringify(result));
}

/** Returns a node that has each of `TEXTS` in an object of its own. */
async function filled(): Promise<Started> {
  const node = await start();
  for (const text of TEXTS) {
    assert.equal(await append(node, "s", text), "appended");
    await node.clock.run(200);
  }
  assert.equal(objectsOf(node).length, MESSAGES);
  return node;
}

function objectsOf({ disk }: GivenShard): string[] {
  return disk.paths().filter((path) => path.endsWith(".object")).sort();
}

async function assertStored(node: Started): Promise<void> {
  const text = await node.clock.until(contentOf(node.shard.group(0), "s", node.store));
  assert.ok(text === TEXTS.join(""), "the stream has other data");
}

function assertBounded({ heldBytesMax }: Started, bytesMax: number = HELD_BYTES_MAX): void {
  assert.ok(heldBytesMax <= bytesMax, `the start held ${heldBytesMax} bytes`);
}

Deno.test("a start neither keeps nor writes objects that its store has", async () => {
  const node = await start(await filled());
  assertBounded(node);
  assert.deepEqual([node.pinnedBytes, node.puts, node.replays, node.warnings], [0, 0, 1, []]);
  await assertStored(node);
});

Deno.test("a start writes old objects again that are missing or damaged", async () => {
  const first = await filled(), [, missing = "", damaged = ""] = objectsOf(first);
  await first.clock.until(first.disk.remove(missing));
  first.disk.rot(damaged, first.disk.content(damaged).length - 1);
  const node = await start(first);
  assertBounded(node);
  assert.deepEqual([node.pinnedBytes, node.puts, node.replays], [0, 2, 2]);
  assert.match(
    node.warnings.join(),
    /2 objects weren't written before the node stopped, or are damaged/,
  );
  await assertStored(node);
});

Deno.test("a start without any objects writes them one after the other", async () => {
  const first = await filled();
  for (const path of objectsOf(first)) await first.clock.until(first.disk.remove(path));
  const node = await start(first);
  assertBounded(node);
  await node.clock.run(1_000);
  await assertStored(node);
});

Deno.test("a start keeps the newest object pinned if it is missing, and replays only once", async () => {
  const first = await filled();
  await first.clock.until(first.disk.remove(objectsOf(first).at(-1) ?? ""));
  const node = await start(first);
  assert.deepEqual([node.pinnedBytes, node.replays], [MESSAGE_BYTES, 1]);
  await node.clock.run(1_000);
  await assertStored(node);
});

Deno.test("a start doesn't bring back objects that were deleted", async () => {
  const first = await filled();
  await submit(first, { type: "delete", key: "demo/s" });
  for (let seconds = 0; objectsOf(first).length > 0; seconds++) {
    assert.ok(seconds < 100, "the objects stay");
    await first.clock.run(1_000);
  }
  const node = await start(first);
  assertBounded(node);
  await node.clock.run(1_000);
  assert.deepEqual([node.puts, node.replays, objectsOf(node)], [0, 1, []]);
});

const FAULTS: Record<string, () => Promise<never>> = {
  fails: () => Promise.reject(new ColdError("unavailable", ROOT, undefined, "it is broken")),
  hangs: () => new Promise(() => {}),
};

for (const [name, fault] of Object.entries(FAULTS)) {
  Deno.test(`a start keeps all flushed data pinned if its store ${name}`, async () => {
    const first = await filled(), beganMs = first.clock.monotonicMs();
    const node = await start(first, { fault });
    assert.equal(node.pinnedBytes, MESSAGES * MESSAGE_BYTES);
    assert.ok(node.clock.monotonicMs() - beganMs < 100_000, "it doesn't wait for each object");
  });
}

Deno.test("a start makes the objects durable that it relies on", async () => {
  const first = await filled(), [path = ""] = objectsOf(first), { clock, disk } = first;
  // This is how a process leaves an object if it is killed before it has synced the folder.
  const content = disk.content(path).slice();
  await clock.until(disk.remove(path));
  await clock.until(disk.syncDirectory(path.slice(0, path.lastIndexOf("/"))));
  const file = await clock.until(disk.open(path, { create: true }));
  await clock.until(file.write(content, 0).then(() => file.sync()));
  file.close();
  assert.equal(disk.isDurable(path), false);
  const node = await start(first);
  assert.deepEqual([node.pinnedBytes, node.disk.isDurable(path)], [0, true]);
});

Deno.test("a start doesn't keep staged objects, unless they are incomplete", async () => {
  const first = await start(), half = MESSAGE_BYTES / 2;
  const stage = (number: number, at: number): Promise<void> => {
    const object = { number, term: 1, length: MESSAGE_BYTES };
    return submit(first, {
      type: "stage",
      object,
      at,
      body: { data: sliceOf(new Uint8Array(half)) },
    });
  };
  await stage(1, 0);
  for (let number = 2; number <= MESSAGES; number++) {
    for (const at of [0, half]) await stage(number, at);
    await first.clock.run(100);
  }
  const node = await start(first);
  assertBounded(node, HELD_BYTES_MAX + half);
  assert.deepEqual([node.shard.group(0).state.cold.pinnedObjects(), node.puts], [[1], 0]);
});

Deno.test("a start doesn't hold the RaftSnapshots of all groups at the same time", async () => {
  const options = { groupCount: MESSAGES, flushMinHotBytes: Infinity };
  const first = await start(undefined, options), { clock, shard } = first;
  for (const id of shard.groups) {
    const group = shard.group(id);
    await append(first, "s", TEXTS[id] ?? "", id);
    await clock.until(shard.orders.run(group, { order: "snapshot" }));
    assert.ok(group.status().snapshotIndex > 0);
    await clock.until(shard.cold?.flush(group, "demo/s") ?? assert.fail());
    await clock.run(200);
  }
  const node = await start(first, options);
  assertBounded(node);
  for (const id of node.shard.groups) {
    const text = await clock.until(contentOf(node.shard.group(id), "s", node.store));
    assert.ok(text === TEXTS[id], `group ${id} has other data`);
  }
});
