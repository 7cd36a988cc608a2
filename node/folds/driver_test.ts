import assert from "node:assert/strict";
import { outOfMemory } from "../../folds/memory.ts";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import { pause } from "../../io/mod.ts";
import { type Command, COMPACTING_FOLD } from "../../stream/mod.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { FoldDriver } from "./driver.ts";

const KEY = "demo/a";
const MIB = 2 ** 20;

for (const [trims, isOld] of [[false, false], [true, false], [true, true]] as const) {
  Deno.test(`a fold that doesn't fit waits for a start with more memory (trim: ${trims}, old format: ${isOld})`, async () => {
    const { clock, shard } = await givenShard();
    const access = new LossyAccess(shard, clock), group = shard.group(0);
    const settings = {
      fold: "yjs",
      contentType: "text/plain",
      takes: "all",
      storeEvery: 4,
    } as const;
    const commands: Command[] = [
      openBucketOf("demo"),
      createOf(KEY),
      { type: "fold", key: KEY, settings: { ...settings, trims }, body: undefined },
      ...[..."abcdef"].map((letter) => appendOf(KEY, letter)),
    ];
    for (const command of commands) assert.ok("ok" in await clock.until(shard.submit(0, command)));

    /** Starts a node on which each letter of the state takes 100 MiB. */
    const start = async (letters: number) => {
      const memoryBytes = letters * 100 * MIB;
      let calls = 0;
      const fold = ({ state, messages }: FoldRequest): Promise<FoldResult> => {
        calls++;
        const folded = Math.max(0, Math.min(messages.length, letters - state.length));
        const text = textOf(state) + messages.slice(0, folded).map(textOf).join("");
        const cause = { ...outOfMemory(memoryBytes), ...isOld && { memoryMib: undefined } };
        const failure = folded < messages.length ? { failure: cause } : {};
        return Promise.resolve({
          state: new TextEncoder().encode(text),
          folded,
          skipped: 0,
          ...failure,
        });
      };
      const options = { shard, access, clock, memoryBytes, tier: undefined, log: assert.fail };
      const driver = new FoldDriver({ ...options, executor: { fold } });
      await clock.until(pause(clock, 12_000));
      const settled = calls;
      await clock.until(pause(clock, 60_000));
      assert.equal(calls, settled);
      const question = { key: KEY, touch: false, wantsState: true };
      const result = await clock.until(driver.stateOf(group, question));
      driver.stop();
      assert.ok("folded" in result && result.folded?.isWhole);
      return [textOf(result.folded.state), result.folded.failure?.reason, calls > 0];
    };
    assert.deepEqual(await start(2), ["ab", "out_of_memory", true]);
    assert.deepEqual(await start(2), ["ab", "out_of_memory", isOld]);
    assert.deepEqual(await start(1), ["ab", "out_of_memory", isOld]);
    assert.deepEqual(await start(3), ["abc", "out_of_memory", true]);
    assert.deepEqual(await start(3), ["abc", "out_of_memory", isOld]);
    assert.deepEqual(await start(9), ["abcdef", undefined, true]);
  });
}

for (const [unavailable, warns] of [["not_leader", false], ["stopping", true]] as const) {
  Deno.test(`a state that can't be stored is stored later (${unavailable}, warns: ${warns})`, async () => {
    const { clock, shard } = await givenShard();
    const access = new LossyAccess(shard, clock);
    const settings = { fold: "yjs", contentType: "text/plain", takes: "all" } as const;
    const commands: Command[] = [
      openBucketOf("demo"),
      createOf(KEY),
      {
        type: "fold",
        key: KEY,
        settings: { ...settings, storeEvery: 4, trims: false },
        body: undefined,
      },
      appendOf(KEY, "abcdef"),
    ];
    for (const command of commands) assert.ok("ok" in await clock.until(shard.submit(0, command)));
    const { submit } = access;
    access.submit = () => {
      access.submit = submit;
      return Promise.resolve({ unavailable });
    };
    const fold = ({ messages }: FoldRequest): Promise<FoldResult> =>
      Promise.resolve({ state: new Uint8Array(1), folded: messages.length, skipped: 0 });
    const lines: string[] = [];
    const log = (line: string) => void lines.push(line);
    const driver = new FoldDriver({
      shard,
      access,
      clock,
      tier: undefined,
      log,
      executor: { fold },
    });
    await clock.run(12_000);
    driver.stop();
    assert.equal(driver.facts().stored, 1);
    assert.equal(lines.length > 0, warns, `${lines}`);
  });
}

Deno.test("a stream that is deleted, but stays for its fork, isn't folded any further", async () => {
  const { clock, shard } = await givenShard();
  const settings = {
    fold: "yjs",
    contentType: "a/b",
    takes: "all",
    storeEvery: 4,
    trims: false,
  } as const;
  const keys = [KEY, "demo/b"];
  const commands = keys.flatMap((key): Command[] => [
    createOf(key),
    createOf(`${key}-fork`, { fork: { source: key, subOffset: 0 } }),
    { type: "fold", key, settings, body: undefined },
    appendOf(key, "abcdef"),
  ]);
  for (const command of [openBucketOf("demo"), ...commands]) {
    assert.ok("ok" in await clock.until(shard.submit(0, command)));
  }
  // One of the streams is being folded then, and the other waits for its turn.
  const fold = async ({ messages }: FoldRequest): Promise<FoldResult> => {
    for (const key of keys) await shard.submit(0, { type: "delete", key });
    return { state: new Uint8Array(1), folded: messages.length, skipped: 0 };
  };
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const access = new LossyAccess(shard, clock);
  const driver = new FoldDriver({ shard, access, clock, tier: undefined, log, executor: { fold } });
  await clock.run(2_000);
  driver.stop();
  assert.ok(keys.every((key) => shard.group(0).state.streams.get(key)?.softDeleted));
  assert.deepEqual([lines, driver.facts().stored], [[], 0]);
});

Deno.test("a fold that fails while its group is handed over leaves that to the next leader", async () => {
  const { clock, shard } = await givenShard();
  const settings = {
    fold: "yjs",
    contentType: "a/b",
    takes: "all",
    storeEvery: 4,
    trims: false,
  } as const;
  const binding = { type: "fold", key: KEY, settings, body: undefined } as const;
  for (const command of [openBucketOf("demo"), createOf(KEY), binding, appendOf(KEY, "abcdef")]) {
    assert.ok("ok" in await clock.until(shard.submit(0, command)));
  }
  shard.submit = () => Promise.resolve({ unavailable: "not_leader" });
  const fold = ({ state }: FoldRequest): Promise<FoldResult> =>
    Promise.resolve({ state, folded: 0, skipped: 0, failure: outOfMemory(MIB) });
  const lines: string[] = [];
  const log = (line: string) => void lines.push(line);
  const access = new LossyAccess(shard, clock);
  const driver = new FoldDriver({ shard, access, clock, tier: undefined, log, executor: { fold } });
  await clock.run(1_000);
  const asked = driver.stateOf(shard.group(0), { key: KEY, touch: false, wantsState: true });
  assert.deepEqual([await clock.until(asked), lines], [{ unavailable: "not_leader" }, []]);
  driver.stop();
});

Deno.test("a compacted state is unavailable for now if the worker fails to turn it into rows", async () => {
  const { clock, shard } = await givenShard();
  const settings = { fold: COMPACTING_FOLD, contentType: "text/plain", takes: "all" } as const;
  const commands: Command[] = [
    openBucketOf("demo"),
    createOf(KEY),
    {
      type: "fold",
      key: KEY,
      settings: { ...settings, storeEvery: MIB, trims: false },
      body: undefined,
    },
    appendOf(KEY, "a"),
  ];
  for (const command of commands) assert.ok("ok" in await clock.until(shard.submit(0, command)));
  const fold = ({ fold, state, messages }: FoldRequest): Promise<FoldResult> =>
    fold === COMPACTING_FOLD
      ? Promise.resolve({ state, folded: messages.length, skipped: 0 })
      : Promise.reject(new Error("no worker"));
  const lines: string[] = [], log = (line: string) => void lines.push(line);
  const access = new LossyAccess(shard, clock);
  const driver = new FoldDriver({ shard, access, clock, tier: undefined, log, executor: { fold } });
  const state = driver.stateOf(shard.group(0), { key: KEY, touch: false, wantsState: true });
  assert.deepEqual(await clock.until(state), { unavailable: "overloaded" });
  assert.deepEqual(lines, ["cannot fold a stream of group 0: Error: no worker"]);
  driver.stop();
});
