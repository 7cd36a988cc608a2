import assert from "node:assert/strict";
import type { CommandResult } from "../../group/mod.ts";
import type { Shard } from "../../shard/mod.ts";
import type { Retention } from "../../stream/mod.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { followOlderRules, givenShard } from "../../tests/fixtures/shard.ts";
import { RetentionDriver } from "./retention.ts";

const KEY = "demo/a";

/** A stream with limits, whose messages have 10 bytes each. */
async function given(retention: Retention) {
  const { clock, shard } = await givenShard();
  const state = { refused: 0 };
  const access: Pick<Shard, "groups" | "group" | "submit" | "read" | "ticker"> = {
    ticker: shard.ticker,
    get groups() {
      return shard.groups;
    },
    group: (id) => shard.group(id),
    read: (group, request) => shard.read(group, request),
    submit(group, command): Promise<CommandResult> {
      if (state.refused === 0) return shard.submit(group, command);
      state.refused--;
      return Promise.resolve({ unavailable: "overloaded" });
    },
  };
  const submit = async (...commands: Parameters<typeof shard.submit>[1][]) => {
    for (const command of commands) {
      assert.ok("ok" in await clock.until(shard.submit(0, command)));
    }
  };
  await submit(openBucketOf("demo"), createOf(KEY, { retention }));
  const write = async (count: number) => {
    for (let n = 0; n < count; n++) await submit(appendOf(KEY, "ten bytes."));
  };
  /** Where the stream begins now. */
  const earliest = async () => {
    const request = { key: KEY, from: "now", maxBytes: 0, touch: false } as const;
    const result = await clock.until(Promise.resolve(shard.read(0, request)));
    return "plan" in result ? result.plan.facts.earliest : assert.fail(JSON.stringify(result));
  };
  const driver = new RetentionDriver(access, clock, (line) => assert.fail(line));
  return { clock, shard, submit, state, write, earliest, driver };
}

Deno.test("a stream keeps its newest messages, up to `Stream-Max-Bytes`", async () => {
  const { clock, write, earliest, driver } = await given({ maxBytes: 35 });
  await write(3);
  await clock.run(2_000);
  assert.equal(await earliest(), 0);
  await write(7);
  await clock.run(2_000);
  assert.equal(await earliest(), 70);
  driver.stop();
  await write(7);
  await clock.run(2_000);
  assert.equal(await earliest(), 70, "it has stopped");
});

Deno.test("a stream loses messages that are older than `Stream-Max-Age`", async () => {
  const { clock, write, earliest, driver } = await given({ maxAgeSeconds: 60 });
  await write(2);
  await clock.run(40_000);
  await write(1);
  assert.equal(await earliest(), 0);
  await clock.run(30_000);
  assert.equal(await earliest(), 20);
  await clock.run(40_000);
  assert.equal(await earliest(), 30);
  driver.stop();
});

for (const retention of [{ maxBytes: 10 }, { maxAgeSeconds: 1 }]) {
  Deno.test(`old messages go later if that fails at first (${Object.keys(retention)})`, async () => {
    const { clock, state, write, earliest, driver } = await given(retention);
    await write(5);
    state.refused = 3;
    await clock.run(2_500);
    assert.equal(await earliest(), 0);
    await clock.run(10_000);
    assert.equal(state.refused, 0);
    assert.ok(await earliest() >= 40);
    driver.stop();
  });
}

Deno.test("a cut that is looked up in an object ends where a fold has failed", async () => {
  const { clock, shard, submit, write, earliest, driver } = await given({ maxBytes: 10 });
  // Until an upgrade is finished, only the leader keeps these messages.
  followOlderRules(shard, 9);
  const settings = {
    fold: "yjs",
    contentType: "",
    takes: "all",
    storeEvery: 99,
    trims: false,
  } as const;
  await submit({ type: "fold", key: KEY, settings, body: undefined });
  await write(5);
  const { state } = shard.group(0);
  const stream = state.streams.get(KEY);
  assert.ok(stream !== undefined);
  const { incarnation } = stream;
  const at = { key: KEY, incarnation, fold: state.folds.of(stream)?.version ?? 0, origin: 0 };
  const object = { number: 1, term: 1, length: 3 };
  await submit(
    { type: "store_state", ...at, position: 20, object, digest: "d" },
    { type: "fail_fold", ...at, position: 20, reason: "trapped", detail: "" },
  );
  const seeks = [{ key: KEY, incarnation, last: { messages: 1, bytesMax: 10 } }];
  state.retention.due = () => ({ cuts: [], seeks, hasMore: false });
  await clock.run(2_000);
  assert.equal(await earliest(), 20);
  driver.stop();
});
