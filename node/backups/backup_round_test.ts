import assert from "node:assert/strict";
import type { Unavailable } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import type { BackupStep, GroupAccess } from "../../shard/mod.ts";
import { listBackups, manifestKey, readManifest, statePartKey } from "../../storage/backups/mod.ts";
import { MemoryColdStore } from "../../storage/cold/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { makeBackup } from "./backup_round.ts";

const FORMATION = "f0";
const GROUPS = 3;

type StepResult = { readonly step?: BackupStep } | Unavailable;

/** Leaders that save a group within 100 ms, unless the test changes their answers. */
function given() {
  const clock = new SimClock();
  const random = new SimRandom(1);
  const store = new MemoryColdStore();
  const begunMs = new Map<string, number>();
  const state = {
    keepsMs: 3_600_000,
    result: (_group: number): StepResult | undefined => undefined,
  };
  const save = async (group: number, backup: string): Promise<StepResult> => {
    await pause(clock, 1);
    const other = state.result(group);
    if (other !== undefined) return other;
    const name = `${group} ${backup}`;
    const beganMs = begunMs.get(name) ?? clock.monotonicMs();
    begunMs.set(name, beganMs);
    const step = { atMs: clock.wallMs(), keepsMs: state.keepsMs, index: 1, streams: 1, files: [] };
    if (clock.monotonicMs() - beganMs < 100) return { step: { ...step, progress: "running" } };
    const life = "ab".repeat(16);
    const key = statePartKey({
      formation: FORMATION,
      group,
      index: 1,
      life,
      random: "01",
      part: 0,
    });
    await store.put(key, 1, [new Uint8Array(1)]);
    const files = [{ key, size: 1, sha256: "0".repeat(64) }];
    return { step: { ...step, progress: "done", files } };
  };
  const access = {
    groupCount: GROUPS,
    ask: (group: number, _question: string, { backup }: { backup: string }) => save(group, backup),
  } as unknown as GroupAccess; // the only parts that are used
  const make = () => {
    const setup = { formation: FORMATION, clusterId: "main", version: "1", intervalMs: 0 };
    const parts = { access, store, setup, clock, random };
    return clock.until(makeBackup(parts, "automatic", new AbortController().signal));
  };
  const ids = () => listBackups(store, FORMATION);
  return { clock, store, state, make, ids };
}

/** What a leader says if it can't save its group. */
function failed(error: string): StepResult {
  const rest = { atMs: 0, keepsMs: 0, index: 0, streams: 0, files: [] };
  return { step: { progress: "failed", error, ...rest } };
}

Deno.test("a backup has all groups, and later ones have later names", async () => {
  const { clock, store, make, ids } = given();
  const first = await make();
  const stored = await readManifest(store, FORMATION, first.id);
  assert.deepEqual(stored, first.manifest);
  assert.deepEqual(stored.groups.map(({ group, files }) => [group, files.length]), [
    [0, 1],
    [1, 1],
    [2, 1],
  ]);
  clock.wallOffsetMs -= 3_600_000;
  const second = await make();
  assert.ok(second.id > first.id);
  assert.equal((await ids()).length, 2);
});

Deno.test("a withdrawn backup's id isn't reused while the clock is behind", async () => {
  const { clock, store, make } = given();
  await make();
  clock.wallOffsetMs -= 3_600_000;
  const withdrawn = await make();
  await store.delete(manifestKey(FORMATION, withdrawn.id));
  assert.notEqual((await make()).id, withdrawn.id);
});

Deno.test("there is no backup if one of its files was deleted meanwhile", async () => {
  const { store, make, ids } = given();
  const put = store.put.bind(store);
  store.put = async (key, ...rest) => {
    // Just before the manifest names it.
    if (key.endsWith(".json")) {
      for await (const state of store.list(`${FORMATION}/backups/1/`)) await store.delete(state);
    }
    await put(key, ...rest);
  };
  await assert.rejects(make(), /was deleted in the meantime/);
  assert.deepEqual(await ids(), []);
});

Deno.test("there is no backup if its objects may be gone before it is complete", async () => {
  const { state, make, ids } = given();
  state.keepsMs = 50;
  await assert.rejects(make(), /longer than --bootstrap-max-age/);
  assert.deepEqual(await ids(), []);
});

Deno.test("a group can fail twice, and be without a leader for a minute", async () => {
  const { clock, state, make, ids } = given();
  let failures = 0;
  state.result = (group) => group === 1 && ++failures <= 2 ? failed("disk full") : undefined;
  await make();
  state.result = (group) => group === 1 ? failed("disk full") : undefined;
  await assert.rejects(make(), /group 1: disk full/);
  const beganMs = clock.monotonicMs();
  state.result = (group) =>
    group === 2 && clock.monotonicMs() - beganMs < 50_000
      ? { unavailable: "no_leader" }
      : undefined;
  await make();
  state.result = (group) => group === 2 ? { unavailable: "no_leader" } : undefined;
  await assert.rejects(make(), /group 2 has no leader/);
  assert.equal((await ids()).length, 2);
});
