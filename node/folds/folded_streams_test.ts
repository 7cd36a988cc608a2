import assert from "node:assert/strict";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import type { Command } from "../../stream/mod.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { FoldedStreams } from "./folded_streams.ts";

const KEY = "demo/a";
const SETTINGS = {
  fold: "latest-by-key",
  contentType: "text/plain",
  takes: "all",
  storeEvery: 1 << 20,
  trims: false,
} as const;

/** A stream whose state is the text of its messages, up to the first with an `x`. */
async function given() {
  const { clock, shard } = await givenShard();
  const asked: string[] = [];
  const fold = ({ state, messages }: FoldRequest): Promise<FoldResult> => {
    const texts = messages.map(textOf);
    asked.push(texts.join(" "));
    const wrong = texts.findIndex((text) => text.includes("x"));
    const folded = wrong < 0 ? texts.length : wrong;
    return Promise.resolve({
      state: new TextEncoder().encode(textOf(state) + texts.slice(0, folded).join("")),
      folded,
      skipped: 0,
      ...wrong >= 0 && { failure: { reason: "trapped", detail: "an x" } },
    });
  };
  const log = (line: string) => assert.fail(line);
  const streams = new FoldedStreams({ shard, executor: { fold }, clock, log });
  const run = async (...commands: Command[]) => {
    for (const command of commands) {
      const result = await clock.until(shard.submit(0, command));
      assert.ok("ok" in result, JSON.stringify(result));
    }
  };
  await run(openBucketOf("demo"), createOf(KEY));
  await run({ type: "fold", key: KEY, settings: SETTINGS, body: undefined });
  const group = shard.group(0);
  const ask = async () => {
    const question = { key: KEY, touch: false, wantsState: true };
    const result = await clock.until(streams.stateOf(group, question));
    assert.ok("folded" in result && result.folded !== undefined, JSON.stringify(result));
    return result.folded;
  };
  return { clock, shard, group, streams, asked, run, ask };
}

Deno.test("the state of a fold has all messages, and each is folded once", async () => {
  const { streams, asked, run, ask } = await given();
  assert.equal(textOf((await ask()).state), "");
  await run(appendOf(KEY, "a"), appendOf(KEY, "b"));
  assert.equal(textOf((await ask()).state), "ab");
  await run(appendOf(KEY, "c"));
  assert.equal(textOf((await ask()).state), "abc");
  assert.equal(textOf((await ask()).state), "abc");
  assert.deepEqual(asked.filter((texts) => texts !== ""), ["a b", "c"]);
  assert.deepEqual(streams.counts, { messages: 3, skipped: 0 });
});

Deno.test("folding keeps no data of the stream in memory afterwards", async () => {
  const { group, run, ask } = await given();
  for (const text of "abcde") {
    await run(appendOf(KEY, text));
    await ask();
  }
  assert.equal(group.rangeReads.sessions.size, 0);
});

Deno.test("a message that can't be folded ends the fold, and the state before it stays", async () => {
  const { asked, run, ask } = await given();
  await run(appendOf(KEY, "a"), appendOf(KEY, "x"), appendOf(KEY, "b"));
  for (let times = 0; times < 3; times++) {
    const { state, position, failure } = await ask();
    assert.deepEqual([textOf(state), position, failure?.position], ["a", 1, 1]);
  }
  await run(appendOf(KEY, "c"));
  assert.equal(textOf((await ask()).state), "a");
  assert.ok(asked.length <= 2, `${asked}`);
});

Deno.test("one user's slow streams don't keep those of another from being folded", async () => {
  const { clock, shard, group, run } = await given();
  const slow: FoldRequest[] = [];
  const fold = (request: FoldRequest): Promise<FoldResult> => {
    const result = { state: new Uint8Array(1), folded: request.messages.length, skipped: 0 };
    if (request.key === "demo/sam/notes") return Promise.resolve(result);
    slow.push(request);
    return new Promise(() => {});
  };
  const streams = new FoldedStreams({ shard, executor: { fold }, clock, log: assert.fail });
  const keys = Array.from({ length: 50 }, (_, at) => `demo/kim/${at}`);
  for (const [at, key] of [...keys, "demo/sam/notes"].entries()) {
    const bind = { type: "fold", key, settings: SETTINGS, body: undefined } as const;
    await run(createOf(key), bind, appendOf(key, "a".repeat(at < 4 ? 300_000 : 1)));
  }
  for (const key of keys) streams.advance(group, key).catch(() => {});
  for (const text of ["small", "large".repeat(100_000)]) {
    await run(appendOf("demo/sam/notes", text));
    const question = { key: "demo/sam/notes", touch: false, wantsState: true };
    const result = await clock.until(streams.stateOf(group, question));
    assert.ok("folded" in result && result.folded?.isWhole);
  }
  const [first] = slow;
  assert.equal(first?.isAbandoned?.(), false);
  await run({ type: "delete", key: first.key ?? "" });
  assert.equal(first.isAbandoned?.(), true);
  streams.stop();
});
