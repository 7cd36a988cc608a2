import "../tests/invariants.ts";
import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { INVARIANTS } from "./invariant.ts";
import { GroupState } from "./state.ts";
import { rareOf, type Stream } from "./stream.ts";

const OBJECT = { number: 1, term: 1, length: 9 };

const DAMAGES: Record<string, (stream: Stream, state: GroupState) => unknown> = {
  "every readable byte is stored": (stream) => stream.log?.takeBefore(3),
  "a stream begins before its tail": (stream) => rareOf(stream).earliest = 4,
  "forks add up": (stream) => rareOf(stream).forks++,
  "hot bytes add up": (_, state) => state.hotBytes--,
  "a bucket's bytes add up": ({ bucket }) => bucket.bytes++,
  "an object's references add up": (stream, { cold }) => {
    cold.objects.add(OBJECT, 0);
    rareOf(stream).folded = { stored: { ...OBJECT, position: 3, digest: "" } };
  },
};

for (const [name, damage] of Object.entries(DAMAGES)) {
  Deno.test(`tests assert that ${name}, and production doesn't`, () => {
    const state = new GroupState({ group: 0, formation: "f" });
    for (const command of [openBucketOf("demo"), createOf("demo/a"), appendOf("demo/a", "abc")]) {
      state.apply(command, state.index + 1, 0);
    }
    for (const stream of state.streams.values()) damage(stream, state);
    const next = () => state.apply({ type: "touch", keys: [] }, state.index + 1, 0);
    for (const use of [next, () => state.export()]) {
      assert.throws(use, { message: `stream invariant broken: ${name}` });
    }
    INVARIANTS.isEnabled = false;
    try {
      assert.ok("ok" in next());
    } finally {
      INVARIANTS.isEnabled = true;
    }
  });
}
