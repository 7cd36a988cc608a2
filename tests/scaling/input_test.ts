/**
 * Ten times the input must take about ten times the work. Each operation is measured with two sizes.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Builtins } from "../../folds/builtin/mod.ts";
import type { BuiltinFold } from "../../folds/mod.ts";
import { type Command, COMMAND_VERSION, GroupState } from "../../stream/mod.ts";
import { bodyOf, createOf, openBucketOf } from "../fixtures/commands.ts";
import { countSteps } from "./steps.ts";

const times = (count: number, text: (at: number) => string) =>
  Array.from({ length: count }, (_, at) => text(at));
const change = (key: number, value: string, headers = "") =>
  `{"type":"t","key":"${key}","value":${value},"headers":{"operation":"update"${headers}}}`;

/** A fold, and messages whose size grows with the number. */
const FOLDS: Record<string, [BuiltinFold, (count: number) => string[]]> = {
  "a compacted row with different fields": [
    "state-protocol/compact",
    (count) => times(count, (at) => change(0, `{"field${at}":1}`)),
  ],
  "compacted rows with transactions": [
    "state-protocol/compact",
    (count) => times(count, (at) => change(at >> 1, "{}", `,"txid":"${at}"`)),
  ],
  "rows": ["state-protocol", (count) => times(count, (at) => change(at, "{}"))],
  "patches with different fields": ["json-merge-patch", (n) => times(n, (at) => `{"f${at}":1}`)],
  "deeply nested patches": [
    "json-merge-patch",
    (count) => times(2, (at) => `${'{"a":'.repeat(count)}${at}${"}".repeat(count)}`),
  ],
  "latest values": ["latest-by-key", (n) => times(n, (at) => `{"key":"${at}","value":1}`)],
};

/** Folds in two turns, so that a state is read, too. */
function fold(name: BuiltinFold, messages: readonly string[]): void {
  let state: Uint8Array = new Uint8Array();
  const half = messages.length / 2;
  for (const part of [messages.slice(0, half), messages.slice(half)]) {
    const reducer = new Builtins().open(name, state);
    for (const message of part) assert.ok(reducer.fold(new TextEncoder().encode(message)));
    state = reducer.state();
  }
}

async function assertLinear(stepsOf: (count: number) => Promise<number>): Promise<void> {
  const few = await stepsOf(100), many = await stepsOf(1_000);
  assert.ok(few >= 100 && many < 13 * few, `${few} steps, and then ${many}`);
}

for (const [name, [builtin, messagesOf]] of Object.entries(FOLDS)) {
  Deno.test(`folding ${name} grows no faster than the messages`, () =>
    assertLinear((count) => countSteps(() => fold(builtin, messagesOf(count)))));
}

/** A group with the stream `chats/0`. */
function givenGroup(bytes: number) {
  const state = new GroupState({ group: 0, formation: "f0000000" });
  const run = (command: Command) => assert.ok("ok" in state.apply(command, state.index + 1, 0));
  run({ type: "use_version", version: COMMAND_VERSION });
  run(openBucketOf("chats"));
  run(createOf("chats/0", { body: bodyOf("x".repeat(bytes)) }));
  return { state, run };
}

Deno.test("deleting a chain of forks grows no faster than the chain", () =>
  assertLinear(async (count) => {
    const { state, run } = givenGroup(1);
    for (let at = 0; at < count; at++) {
      run(createOf(`chats/${at + 1}`, { fork: { source: `chats/${at}`, subOffset: 0 } }));
      run({ type: "delete", key: `chats/${at}` });
    }
    const steps = await countSteps(() => run({ type: "delete", key: `chats/${count}` }));
    assert.equal(state.streams.size, 0);
    return steps;
  }));

Deno.test("retrying the failures of a stream grows no faster than their number", () =>
  assertLinear(async (count) => {
    const { state, run } = givenGroup(count);
    const id = "/bot", key = "chats/0", version = state.index;
    const parallel = { concurrency: 1, maxAttempts: 1, deadLetters: "chats/failures" };
    run({ type: "open_cursors", id, version, revision: version, home: 0, links: [key], parallel });
    const stream = state.streams.get(key) ?? assert.fail();
    const queue = state.cursorSets.get(id)?.queue ?? assert.fail();
    const { incarnation } = stream;
    const events = Array.from(
      { length: count },
      (_, from) => ({ key, incarnation, from, until: from + 1 }),
    );
    for (const { until } of events) queue.giveUp(stream, until);
    const steps = await countSteps(() => run({ type: "retry", id, version, events }));
    assert.deepEqual([queue.givenUp, queue.retries.get(stream)?.length], [0, count]);
    return steps;
  }));
