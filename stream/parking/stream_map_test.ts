import assert from "node:assert/strict";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { beginParking, openTable, park } from "../../tests/fixtures/parking.ts";
import { newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { Script } from "../testing/script_test.ts";
import { DueScan } from "./due_scan.ts";

const ALL = { id: "/all", version: 1 };

/** `work-2/` sorts before `work/`, but its bucket after `work`. */
function withStreams(count: number, version = 17): Script {
  const script = new Script();
  script.apply({ type: "use_version", version });
  for (const bucket of ["work", "work-2", "demo"]) {
    script.apply(openBucketOf(bucket));
    for (let n = 0; n < count; n++) {
      const more =
        [{}, { ttlSeconds: 99 }, { producer: { id: "p", epoch: 1, seq: 0 }, closed: true }][n % 3];
      script.apply(
        createOf(`${bucket}/${n % 2 ? "jobs" : "other"}/${n}`, { body: bodyOf("x"), ...more }),
      );
    }
    script.flush(1e6);
  }
  return script;
}

Deno.test("a stream that is changed or deleted while its table is written isn't set back", async () => {
  const script = withStreams(2), { state } = script, commit = beginParking(state);
  script.apply(appendOf("demo/other/0", "y"));
  script.flush(1e6);
  for (const key of ["work/other/0", "work/jobs/1"]) script.apply({ type: "delete", key });
  script.apply(createOf("work/jobs/1"));
  const hash = state.stateHash();
  await commit();
  assert.deepEqual([state.stateHash(), state.streams.parked], [hash, 3]);
  await park(state);
  await park(state);
  assert.deepEqual(
    [state.stateHash(), state.streams.parked, state.streams.tombstones.size],
    [hash, 5, 0],
  );
});

for (const version of [16, 17]) {
  Deno.test(`a backfill that began with version ${version} finds each stream once, while others are parked`, async () => {
    const script = withStreams(600, version), { state } = script;
    await park(state);
    script.apply({
      type: "open_cursors",
      ...ALL,
      revision: 1,
      home: 3,
      pattern: "*/jobs/**",
      links: ["demo/other/0"],
      past: 0,
    });
    script.apply({ type: "use_version", version: 17 });
    const cursorSet = state.cursorSets.get(ALL.id) ?? assert.fail();
    for (let n = 3; cursorSet.past !== undefined; n += 6) {
      await park(state);
      script.apply(appendOf(`work-2/jobs/${n}`, "y"));
      script.apply({ type: "backfill", ...ALL, mark: cursorSet.past.mark });
    }
    await park(state);
    assert.deepEqual(
      [cursorSet.open, cursorSet.cursors.size, state.streams.parked],
      [901, 901, 899],
    );
    assert.ok(cursorSet.cursors.values().every(({ position }) => position === 0));
  });
}

Deno.test("a state and a table of command version 17 stay readable", async () => {
  const stored = JSON.parse(
    await Deno.readTextFile(new URL("../testdata/parked.json", import.meta.url)),
  );
  const state = await GroupState.import([Uint8Array.fromBase64(stored.state)], {
    ...{ group: 3, formation: "f", allocate: newSlab },
    openTable: (id) => openTable(Uint8Array.fromBase64(stored.table), id),
  });
  const original = withStreams(4);
  original.apply({ type: "delete", key: "demo/jobs/1" });
  assert.deepEqual([state.stateHash(), state.streams.parked], [original.state.stateHash(), 11]);
  for (const key of original.state.streams.keys()) {
    assert.deepEqual(state.find(key), original.state.find(key));
  }
  assert.equal(state.listStreams("work", "jobs/", undefined, 9).length, 2);
});

Deno.test("without room, streams that their bucket's fold would keep resident are only loaded to expire or be trimmed", async () => {
  const script = withStreams(6), { state } = script;
  script.apply({ type: "retain", key: "demo/other/0", retention: { maxAgeSeconds: 250 } });
  await park(state);
  const settings = {
    fold: "any",
    contentType: "a/b",
    takes: "all",
    storeEvery: 1,
    trims: false,
  } as const;
  state.folds.buckets.set("demo", { version: 1, settings, isSettled: true });
  const scan = new DueScan(state);
  const load = (nowMs: number, mayGrow: boolean) =>
    [...scan.load({ nowMs, dateMs: nowMs, dateOf: (ms) => ms }, mayGrow)].flat().filter((
      { bucket },
    ) => bucket.id === "demo").length;
  assert.deepEqual(
    [load(1_000, false), load(200_000, false), load(300_000, false), load(400_000, true)],
    [0, 2, 1, 3],
  );
});
