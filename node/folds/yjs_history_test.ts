import assert from "node:assert/strict";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import { pause } from "../../io/mod.ts";
import type { Command } from "../../stream/mod.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { createObject } from "../../shard/mod.ts";
import { SnapshotGroup } from "../streams/snapshot_group.ts";
import { FoldDriver } from "./driver.ts";
import { foldOf } from "./folded_streams.ts";

const KEY = "demo/a";
const bytesOf = (text: string) => new TextEncoder().encode(text);

/** The messages `abc`, for which an older release has stored the state `OLD`. A state is their text. */
async function given() {
  const { clock, shard } = await givenShard();
  const access = new LossyAccess(shard, clock), group = shard.group(0);
  const run = async (...commands: Command[]) => {
    for (const command of commands) {
      const result = await clock.until(shard.submit(0, command));
      assert.ok("ok" in result, JSON.stringify(result));
    }
  };
  const settings = {
    fold: "yjs",
    contentType: "text/plain",
    takes: "all",
    storeEvery: 99,
    trims: false,
  } as const;
  await run(openBucketOf("demo"), createOf(KEY), {
    type: "fold",
    key: KEY,
    settings,
    body: undefined,
  });
  await run(...[..."abc"].map((letter) => appendOf(KEY, letter)));
  const { stream, fold: { version }, origin } = foldOf(group, KEY) ?? assert.fail();
  const of = { key: KEY, incarnation: stream.incarnation };
  await clock.until(createObject({ tier: undefined, clock }, new SnapshotGroup(0, access, clock), {
    length: 3,
    bytesSource: "sender",
    bytes: () => ({ parts: () => [bytesOf("OLD")] }),
    command: (object, body) => ({
      type: "store_state",
      body,
      object,
      ...of,
      fold: version,
      origin,
      position: 3,
      digest: "",
    }),
  }));

  /** Starts a node that folds one message a turn. Returns the state, and what was folded for it. */
  const open = async (trouble?: "too_large" | "error") => {
    let folded = "";
    const fold = async ({ state, messages: [message] }: FoldRequest): Promise<FoldResult> => {
      await pause(clock, 1_000);
      const letter = message === undefined ? "" : textOf(message);
      if (letter === "b" && trouble === "error") throw new Error("no worker");
      if (letter === "b" && trouble === "too_large") {
        return { state, folded: 0, skipped: 0, failure: { reason: trouble, detail: "" } };
      }
      folded += letter;
      return {
        state: bytesOf(textOf(state) + letter),
        folded: message === undefined ? 0 : 1,
        skipped: 0,
      };
    };
    const log = (line: string) => assert.match(line, /cannot restore the history.*no worker/);
    const driver = new FoldDriver({
      shard,
      access,
      clock,
      tier: undefined,
      log,
      executor: { fold },
    });
    for (;;) {
      const result = await clock.until(
        driver.stateOf(group, { key: KEY, touch: false, wantsState: true }),
      );
      assert.ok("folded" in result && result.folded?.failure === undefined);
      if (!result.folded?.isWhole) continue;
      await clock.until(pause(clock, 5_000));
      driver.stop();
      return [textOf(result.folded.state), folded];
    }
  };
  return { run, open, of };
}

Deno.test("a document's state from an older release is made anew, and stored with the next update", async () => {
  const { run, open } = await given();
  assert.deepEqual(await open(), ["abc", "abc"]);
  await run(appendOf(KEY, "d"));
  assert.deepEqual(await open(), ["abcd", "abcd"]);
  assert.deepEqual(await open(), ["abcd", ""]);
});

Deno.test("a document's old state stays if it is the only copy of an update", async () => {
  const { run, open, of } = await given();
  await run({ type: "retain", ...of, retention: { maxBytes: 1_000 } });
  await run({ type: "trim", cuts: [{ ...of, to: 1 }] }, appendOf(KEY, "d"));
  assert.deepEqual(await open(), ["OLDd", "d"]);
});

Deno.test("a document that is too large with its history goes on from its old state", async () => {
  const { run, open } = await given();
  await run(appendOf(KEY, "d".repeat(99)));
  assert.match((await open("too_large"))[0] ?? "", /^OLDd{99}$/);
  assert.equal((await open())[1], "");
});

Deno.test("a document opens while its history can't be restored, which is done later", async () => {
  const { run, open } = await given();
  await run(appendOf(KEY, "d".repeat(99)));
  assert.match((await open("error"))[0] ?? "", /^OLDd{99}$/);
  assert.match((await open())[0] ?? "", /^abcd{99}$/);
});
