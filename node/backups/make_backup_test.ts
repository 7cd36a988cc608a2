import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { Unavailable } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { BackupTimes } from "../../shard/backups/backup_times.ts";
import type { BackupStep, GroupAccess } from "../../shard/mod.ts";
import { listBackups, manifestKey, readManifest, statePartKey } from "../../storage/backups/mod.ts";
import { MemoryColdStore } from "../../storage/cold/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { makeBackup } from "./make_backup.ts";
import { VerificationTurns } from "./shared_files.ts";

const FORMATION = "f0";
const GROUPS = 3;

type StepResult = { readonly step?: BackupStep } | Unavailable;

/** Leaders that save a group within 100 ms, unless the test changes their answers. */
function given() {
  const clock = new SimClock();
  const random = new SimRandom(1);
  const store = new MemoryColdStore();
  const begunMs = new Map<string, number>(), times = new BackupTimes();
  const state = {
    keepsMs: 3_600_000,
    asked: [] as string[],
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
    const files = [{
      key,
      size: 1,
      sha256: createHash("sha256").update(new Uint8Array(1)).digest("hex"),
    }];
    return { step: { ...step, progress: "done", files } };
  };
  const access = {
    groupCount: GROUPS,
    ask(
      group: number,
      question: string,
      fields: { backup: string; wantedMs: number; action: string },
    ) {
      state.asked.push(`${question} ${fields.action ?? ""}`.trim());
      if (question === "backup_time") return { ms: times.take(fields.wantedMs) };
      return question === "back_up" ? save(group, fields.backup) : { index: 1 };
    },
  } as unknown as GroupAccess; // the only parts that are used
  const begin = () => {
    const setup = { formation: FORMATION, clusterId: "main", version: "1", intervalMs: 0 };
    const parts = { access, store, setup, clock, random, log() {} };
    const turns = new VerificationTurns(random);
    return makeBackup(parts, "automatic", turns, new AbortController().signal);
  };
  const make = () => clock.until(begin());
  const ids = () => listBackups(store, FORMATION);
  return { clock, store, state, begin, make, ids };
}

/** What a leader says if it can't save its group. */
function failed(error: string, lacksSavepoint?: true): StepResult {
  const rest = { atMs: 0, keepsMs: 0, index: 0, streams: 0, files: [] };
  return { step: { progress: "failed", error, lacksSavepoint, ...rest } };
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

Deno.test("backups that end in the same millisecond get different ids", async () => {
  const { clock, begin, ids } = given();
  const made = await clock.until(Promise.all(Array.from({ length: 24 }, begin)));
  assert.equal(new Set(made.map(({ manifest }) => manifest.ended_at)).size, 1);
  assert.equal((await ids()).length, 24);
});

Deno.test("a backup begins again if a replica lacks its savepoint, and renews savepoints while it waits", async () => {
  const { clock, state, make } = given(),
    count = (what: string) => state.asked.filter((one) => one === what).length;
  let lacks = 0;
  state.result = (group) =>
    group !== 1
      ? undefined
      : clock.monotonicMs() < 50_000
      ? { unavailable: "no_leader" }
      : lacks++ === 0
      ? failed("", true)
      : undefined;
  await make();
  assert.deepEqual(state.asked.slice(0, GROUPS + 1), [
    ...Array(GROUPS).fill("keep_cursors begin"),
    "back_up",
  ]);
  assert.deepEqual(["begin", "renew", "end"].map((action) => count(`keep_cursors ${action}`)), [
    2 * GROUPS,
    3,
    2 * GROUPS,
  ]);
  state.result = () => failed("", true);
  await assert.rejects(make(), /keeps changing its leader/);
});
