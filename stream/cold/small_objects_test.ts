import assert from "node:assert/strict";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { SINCE } from "../codec/codec.ts";
import { Script } from "../testing/script_test.ts";
import { smallObjectIn } from "./small_objects.ts";

function given(version: number = SINCE.smallObjects): Script {
  const script = new Script();
  script.apply({ type: "use_version", version });
  script.apply(openBucketOf("demo"));
  return script;
}

function publish(script: Script, key: string, text: string) {
  script.apply(createOf(key));
  script.apply(appendOf(key, "x"));
  const offset = script.state.streams.get(key)?.tail ?? 0;
  const object = { number: 0, term: 0, length: text.length };
  const described = { contentType: "a/b", digest: text, byClient: true };
  return script.apply({ type: "publish", key, offset, object, ...described, body: bodyOf(text) });
}

Deno.test("a body is ignored before command version 24", () => {
  const script = given(SINCE.smallObjects - 1);
  assert.deepEqual(publish(script, "demo/a", "state"), { ok: "condemned" });
  assert.equal(script.state.cold.objects.small.count, 0);
});

Deno.test("planFlush() takes streams and small objects in one order of age", () => {
  const script = given();
  for (const at of [0, 1, 2, 3]) {
    script.stampMs += 1_000;
    if (at % 2 === 0) publish(script, `demo/${at}`, "state");
    else script.apply(createOf(`demo/${at}`, { body: bodyOf("message") }));
  }
  const { ranges } = script.state.cold.planFlush({ maxBytes: 1_000 });
  const kinds = ranges.map((range) => smallObjectIn(range) === undefined ? range.key : "small");
  assert.deepEqual(kinds, ["small", "demo/1", "small", "demo/3"]);
});

Deno.test("a flush skips a small object that was replaced since its plan", () => {
  const script = given(), { cold } = script.state;
  for (const key of ["demo/a", "demo/b"]) publish(script, key, "first");
  const { ranges, length } = cold.planFlush({ maxBytes: 1_000 });
  publish(script, "demo/a", "second");
  const object = { number: cold.nextNumber, term: 1, length };
  const outcome = script.apply({ type: "flush", object, ranges });
  assert.deepEqual(outcome, { ok: "stored", applied: [1], bytes: 5 });
  assert.deepEqual([cold.objects.get(1)?.liveBytes, script.state.hotBytes], [5, 6]);
});

Deno.test("a small object holds one reference to its object until its last fork ends", () => {
  const script = given(), { objects } = script.state.cold;
  publish(script, "demo/a", "state");
  script.flush(1_000);
  script.apply(createOf("demo/fork", { fork: { source: "demo/a", subOffset: 0 } }));
  const use = () => [objects.small.count, objects.get(1)?.references, objects.get(1)?.liveBytes];
  assert.deepEqual(use(), [1, 1, 5]);
  publish(script, "demo/a", "next");
  assert.deepEqual(use(), [2, 1, 5]);
  script.apply({ type: "delete", key: "demo/fork" });
  assert.deepEqual(use(), [1, 0, 0]);
});
