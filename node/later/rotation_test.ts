import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { WaitingMessage } from "../../stream/mod.ts";
import { Script } from "../../stream/testing/script_test.ts";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { Rotation } from "./rotation.ts";

const DATE_MS = 5;

/** A group with these messages. `drain()` delivers those that are due, so many in each command. */
function given(messages: readonly (readonly [key: string, ms: number, isHeld?: boolean])[]) {
  const script = new Script(), rotation = new Rotation();
  script.run("use 12\nset demo open 2");
  for (const key of new Set(messages.map(([key]) => key))) script.run(`put demo/${key}`);
  for (const [key, ms, isHeld = false] of messages) {
    const later = { ms, isDelay: false, isHeld, mayDelete: false };
    script.apply(appendOf(`demo/${key}`, "x", { later }));
  }
  const { waiting } = script.state;
  function drain(count: number): WaitingMessage[] {
    const messages = rotation.due(waiting, DATE_MS).take(count).toArray();
    if (messages.length === 0) return [];
    script.apply({
      type: "deliver",
      messages: messages.map(({ atMs, index }) => ({ atMs, index })),
    });
    return [...messages, ...drain(count)];
  }
  return { waiting, drain };
}

Deno.test("due() lets folders and their streams take turns, also across commands", () => {
  for (const count of [1, 2, 3, 100]) {
    const { drain } = given(["a/1", "a/1", "a/2", "a/2", "b/1", "b/1", "c"].map((key) => [key, 1]));
    const keys = drain(count).map(({ stream }) => stream.key.slice("demo/".length));
    assert.deepEqual(keys, ["a/1", "b/1", "c", "a/2", "b/1", "a/1", "a/2"]);
  }
});

Deno.test("due() yields each due message once, in the order of its stream", async () => {
  const key = fc.array(fc.constantFrom("a", "a0", "a-"), { minLength: 1, maxLength: 4 })
    .map((parts) => parts.join("/"));
  const message = fc.tuple(key, fc.integer({ min: 1, max: 2 * DATE_MS }), fc.boolean());
  const byStream = (messages: WaitingMessage[]): number[] =>
    messages.sort((one, other) => one.stream.index - other.stream.index).map(({ index }) => index);
  const messages = fc.array(message, { size: "medium" });
  await fc.assert(fc.property(messages, fc.integer({ min: 1, max: 20 }), (messages, count) => {
    const { waiting, drain } = given(messages);
    for (const isReleased of [false, true]) {
      if (isReleased) waiting.release();
      const due = waiting.scheduled.all().filter(({ atMs }) => atMs <= DATE_MS);
      assert.deepEqual(byStream(drain(count)), byStream(due));
    }
  }));
});
