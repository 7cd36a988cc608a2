import assert from "node:assert/strict";
import { type Command, type FoldSettings } from "../stream/mod.ts";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { followOlderRules, givenShard } from "../tests/fixtures/shard.ts";

const KEY = "demo/a";
const SETTINGS: FoldSettings = {
  fold: "yjs",
  contentType: "text/plain",
  takes: "all",
  storeEvery: 10,
  trims: false,
};

function bind(settings: FoldSettings | undefined): Command {
  return { type: "fold", key: KEY, settings, body: undefined };
}

for (const isOwn of [false, true]) {
  Deno.test(`propose() keeps the only copy in a group of an old command version; own: ${isOwn}`, async () => {
    const { clock, shard } = await givenShard();
    followOlderRules(shard, 9);
    const submit = async (command: Command) => {
      const result = await clock.until(shard.submit(0, command));
      return "refused" in result ? result.refused : "ok" in result ? "ok" : result.unavailable;
    };
    const commands: Command[] = [
      openBucketOf("demo"),
      createOf(KEY, { retention: { maxBytes: 1 } }),
      { type: "fold_bucket", bucket: "demo", version: 0, settings: SETTINGS, body: undefined },
      ...isOwn ? [bind(SETTINGS)] : [],
      appendOf(KEY, "12345"),
    ];
    for (const command of commands) assert.equal(await submit(command), "ok");
    const { state } = shard.group(0);
    const stream = state.streams.get(KEY);
    assert.ok(stream !== undefined);
    const { incarnation } = stream;
    const at = { key: KEY, incarnation, fold: state.folds.of(stream)?.version ?? 0, origin: 0 };
    const object = { number: 1, term: 1, length: 3 };
    await submit({ type: "store_state", ...at, position: 5, object, digest: "d" });
    await submit({ type: "trim", cuts: [{ key: KEY, incarnation, to: 5 }] });
    if (isOwn) assert.equal(await submit(bind(SETTINGS)), "ok", "nothing changes");

    assert.equal(state.commandVersion, 9);
    followOlderRules(shard, 22);
    assert.equal(await submit(bind(isOwn ? undefined : SETTINGS)), "ok");
    assert.equal(stream.rare?.folded?.stored?.number, 1);
  });
}
