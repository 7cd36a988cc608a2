import assert from "node:assert/strict";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { MemoryColdStore } from "../../storage/cold/mod.ts";
import { RaftSnapshots } from "../../storage/raft_snapshots/mod.ts";
import { type FoldSettings, GroupState, newSlab } from "../../stream/mod.ts";
import { recover } from "./recover.ts";
import type { RecoverySource } from "./source.ts";

const OLD = "aa0000000000000002";
const NEW = "ff0000000000000002";
/** What groups know of them. */
const OLD_SHORT = OLD.slice(0, 8), NEW_SHORT = NEW.slice(0, 8);
const FOLD: FoldSettings = {
  fold: "yjs",
  contentType: "application/octet-stream",
  takes: "all",
  storeEvery: 1,
  trims: false,
};

/** Recovers a cluster with these groups, and returns its groups. */
async function recovered(states: readonly GroupState[]): Promise<GroupState[]> {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(5), clock });
  const source: RecoverySource = {
    name: "a backup",
    clusterId: "main",
    formation: OLD,
    formations: [OLD],
    groupCount: states.length,
    objects: new MemoryColdStore(),
    read: (group) =>
      Promise.resolve({
        pieces: states[group]?.export() ?? [],
        table: () => assert.fail(),
        atMs: 0,
      }),
    close: () => {},
  };
  await clock.until(recover(source, {
    disk,
    clock,
    log: (line, level) => assert.notEqual(level, "error", line),
    directory: "/data",
    journalCount: 1,
    formation: NEW,
    others: { numbers: new Map(), chance: 0 },
    voters: ["1.a"],
    cold: new MemoryColdStore(),
    onGroup: () => {},
  }));
  const load = async (group: number) => {
    const found = await (await RaftSnapshots.open(disk, "/data/snapshots/0")).load(group);
    assert.ok(found !== undefined);
    return await GroupState.import(found.chunks, {
      group,
      formation: NEW_SHORT,
      allocate: newSlab,
    });
  };
  return await clock.until(Promise.all(states.map((_, group) => load(group))));
}

Deno.test("no node waits for a state that was replaced before the cluster was lost", async () => {
  const state = new GroupState({ group: 0, formation: OLD_SHORT, pinsFlushed: true });
  let index = 0;
  const apply = (command: Parameters<GroupState["apply"]>[0]) =>
    state.apply(command, ++index, index);
  apply({ type: "use_version", version: 4 });
  apply(openBucketOf("demo"));
  apply(createOf("demo/a"));
  apply({ type: "fold", key: "demo/a", settings: FOLD, body: undefined });
  const stream = state.streams.get("demo/a");
  assert.ok(stream !== undefined);
  for (const number of [1, 2]) {
    apply(appendOf("demo/a", "x"));
    const object = { number, term: 1, length: 5 };
    apply({ type: "stage", object, at: 0, body: bodyOf("state") });
    const result = apply({
      type: "store_state",
      key: "demo/a",
      incarnation: stream.incarnation,
      fold: state.folds.of(stream)?.version ?? 0,
      origin: 0,
      position: number,
      object,
      digest: "d",
    });
    assert.ok("ok" in result);
    // This node has written it to its store.
    if (number === 1) state.cold.unpin(number);
  }
  const [found] = await recovered([state]);
  assert.deepEqual(Array.from(found?.cold.objects.all() ?? [], ({ number }) => number), [2]);
  assert.equal(found?.cold.objects.isFree(1), false);
});

Deno.test("a recovered group tells all others of the folds of its buckets again", async () => {
  const groups = [0, 1, 2].map((group) => {
    const state = new GroupState({ group, formation: OLD_SHORT });
    state.apply({ type: "use_version", version: 4 }, 1, 1);
    state.apply(openBucketOf("demo"), 2, 1);
    const change = {
      type: "fold_bucket",
      bucket: "demo",
      settings: FOLD,
      body: undefined,
    } as const;
    state.apply({ ...change, version: 2 }, 3, 1);
    state.apply({ type: "touch", keys: [] }, 100, 1);
    return state;
  });
  const unsettled = (await recovered(groups)).flatMap(({ folds }) => folds.unsettled());
  assert.deepEqual(unsettled.map(({ bucket }) => bucket), ["demo"]);
});
