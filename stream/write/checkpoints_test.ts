import assert from "node:assert/strict";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { SINCE } from "../codec/codec.ts";
import type { Outcome } from "../outcomes.ts";
import { Script } from "../testing/script_test.ts";

const KEY = "demo/a";

/** A stream with two messages of one byte. */
function given(): Script {
  const script = new Script();
  script.apply({ type: "use_version", version: SINCE.checkpoints });
  script.apply(openBucketOf("demo"));
  script.apply(createOf(KEY));
  for (const message of ["a", "b"]) script.apply(appendOf(KEY, message));
  return script;
}

function save(script: Script, offset: number, text: string, key = KEY): Outcome {
  const object = { number: 0, term: 0, length: text.length };
  const described = { contentType: "a/b", digest: text, body: bodyOf(text) };
  return script.apply({ type: "checkpoint", key, offset, object, ...described });
}

/** Returns the size of the bucket, and the number of small objects. */
function usage({ state }: Script): [number | undefined, number] {
  return [state.buckets.get("demo")?.bytes, state.cold.objects.small.count];
}

Deno.test("replaced, refused and deleted checkpoints leave no object or size behind", () => {
  const script = given();
  save(script, 1, "first");
  save(script, 2, "next");
  save(script, 1, "refused");
  assert.deepEqual(usage(script), [2 + 4, 1]);
  script.apply({ type: "drop_checkpoint", key: KEY });
  assert.deepEqual(usage(script), [2, 0]);
});

Deno.test("a deleted stream releases its checkpoint, even while a fork keeps its messages", () => {
  const script = given();
  save(script, 2, "state");
  script.apply(createOf("demo/fork", { fork: { source: KEY, offset: 1, subOffset: 0 } }));
  script.apply({ type: "delete", key: KEY });
  assert.deepEqual(usage(script), [1, 0]);
});

Deno.test("the first cut of a later limit drops the checkpoint for good", () => {
  const script = given(), { incarnation } = script.state.streams.get(KEY) ?? assert.fail();
  save(script, 2, "state");
  script.apply({ type: "retain", key: KEY, retention: { maxBytes: 1 } });
  assert.deepEqual(usage(script), [2 + 5, 1]);
  script.apply({ type: "trim", cuts: [{ key: KEY, incarnation, to: 1 }] });
  script.apply({ type: "retain", key: KEY, retention: { maxBytes: 0 } });
  assert.partialDeepStrictEqual(save(script, 2, "state"), { refused: "history_limited" });
  assert.deepEqual(usage(script), [1, 0]);
});

Deno.test("a stream that becomes a copy loses the checkpoint of its empty beginning", () => {
  const script = given(), key = "demo/copy";
  script.apply(createOf(key));
  save(script, 0, "state", key);
  script.apply({ type: "begin_copy", key, position: 5, progress: "1" });
  assert.equal(script.state.checkpoint(key), undefined);
});

Deno.test("a checkpoint at a cold offset needs a proof, unless it replaces one there", () => {
  const script = given(), provenIn = script.state.streams.get(KEY)?.incarnation;
  script.flush(1_000);
  assert.deepEqual(save(script, 1, "state"), { ok: "unproven" });
  const object = { number: script.state.cold.nextNumber, term: 1, length: 9 };
  const described = { contentType: "a/b", digest: "d", provenIn };
  script.apply({ type: "checkpoint", key: KEY, offset: 1, object, ...described });
  assert.partialDeepStrictEqual(save(script, 1, "state"), { ok: "published", repeated: false });
});
