import assert from "node:assert/strict";
import { appendOf, textOf } from "../../tests/fixtures/commands.ts";
import type { CommandOf } from "../commands.ts";
import { copySlices, newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { Script } from "../testing/script_test.ts";

const OBJECT = { number: 1, term: 1, length: 5 };
const SNAPSHOT = { object: OBJECT, digest: "d", contentType: "text/plain" };

function given(rows = "put demo/a") {
  const script = new Script();
  script.run(`use 12\nset demo open 2\n${rows}`);
  const begin = (more: Partial<CommandOf<"begin_copy">> = {}) => {
    const outcome = script.apply({
      type: "begin_copy",
      key: "demo/a",
      position: 100,
      progress: "1",
      ...more,
    });
    return "ok" in outcome ? outcome.ok : outcome.refused;
  };
  return { script, begin };
}

Deno.test("begin_copy lets a stream begin at a position, once, also after an export", async () => {
  const { script, begin } = given();
  assert.deepEqual(
    [begin({ base: SNAPSHOT }), begin({ base: SNAPSHOT })],
    ["published", "published"],
  );
  assert.equal(begin({ progress: "2" }), "offset_mismatch");
  for (const text of ["", "abc"]) {
    if (text !== "") script.apply(appendOf("demo/a", text));
    const { group, formation } = script.state;
    const state = await GroupState.import(script.state.export(), {
      group,
      formation,
      allocate: newSlab,
    });
    assert.equal(state.stateHash(), script.state.stateHash());
    const plan = state.read("demo/a", 100, 10), before = state.read("demo/a", "start", 10);
    assert.equal("slices" in plan && textOf(copySlices(plan.slices)), text);
    assert.equal("refused" in before && before.refused, "offset_trimmed");
    assert.equal(state.bucket("demo")?.bytes, OBJECT.length + text.length);
  }
});

Deno.test("begin_copy changes no stream that has messages, forks or an end", () => {
  for (const rows of ["post demo/a body=x", "put demo/b from=demo/a", "post demo/a close"]) {
    const { script, begin } = given(`put demo/a\n${rows}`);
    const before = script.state.find("demo/a");
    assert.notEqual(begin(), "published", rows);
    assert.deepEqual(script.state.find("demo/a"), before);
  }
});

Deno.test("the state of a copy goes to its fold, whether that is bound before or after", () => {
  const settings = {
    fold: "yjs",
    contentType: "a/b",
    takes: "all",
    storeEvery: 9,
    trims: false,
  } as const;
  for (const isBefore of [true, false]) {
    const { script, begin } = given();
    const bind = () => script.apply({ type: "fold", key: "demo/a", settings });
    if (isBefore) bind();
    begin({ base: { ...SNAPSHOT, state: { fold: "yjs", position: 120 } } });
    bind();
    const { folded, spare, snapshot } = script.state.streams.get("demo/a")?.rare ?? {};
    assert.deepEqual([folded?.stored?.position, spare, snapshot], [120, undefined, undefined]);
  }
});
