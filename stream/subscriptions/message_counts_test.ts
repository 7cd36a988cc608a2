import assert from "node:assert/strict";
import type { Command } from "../commands.ts";
import { sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { linkedStreams, pendingIn } from "./linked_streams.ts";

const ID = "/bot";

/** A group with a subscription for these streams. */
function given(streams: number) {
  const state = new GroupState({ group: 0, formation: "f0000000" });
  let nowMs = 0;
  const run = (command: Command) => {
    const result = state.apply(command, state.index + 1, nowMs);
    assert.ok("ok" in result, JSON.stringify(result));
  };
  run({ type: "use_version", version: 8 });
  run({ type: "set_bucket", bucket: "jobs", phase: "open", version: 2 });
  const version = state.index;
  const cursorSet = { id: ID, version, revision: version, home: 0, pattern: "jobs/*", links: [] };
  run({ type: "open_cursors", ...cursorSet, parallel: { concurrency: 5 } });
  for (let at = 0; at < streams; at++) {
    run({ type: "create", key: `jobs/${at}`, contentType: "text/plain", closed: false });
  }
  return {
    state,
    run,
    /** Appends messages of these lengths, and lets time pass. */
    append(key: string, lengths: readonly number[], ms = 0) {
      const bytes = new Uint8Array(lengths.reduce((sum, length) => sum + length));
      const body = { data: sliceOf(bytes), lengths };
      run({ type: "append", key, contentType: "text/plain", closed: false, body });
      nowMs += ms;
    },
    /** The next worker gets a stream, and gives it back. */
    work(key: string, generation: number, offset?: number) {
      run({ type: "offer_streams", id: ID, version, generation, limit: 1 });
      if (offset === undefined) return;
      const acks = [{ key, offset }];
      run({ type: "ack", id: ID, version, generation, end: { as: "done" }, acks });
    },
    /** Lets workers have an event once more. */
    retry(key: string, from: number, until: number) {
      const incarnation = state.streams.get(key)?.incarnation ?? "";
      run({ type: "retry", id: ID, version, events: [{ key, incarnation, from, until }] });
    },
    publish(key: string, offset: number) {
      const object = { number: state.cold.nextNumber, term: 1, length: 3 };
      run({ type: "publish", key, offset, contentType: "text/plain", object, digest: "d" });
    },
    counts() {
      const { messages = 0, claimed = 0 } = linkedStreams(state, ID, 2);
      return [messages, claimed];
    },
  };
}

Deno.test("messages that wait and that workers have are counted", () => {
  const { append, work, counts } = given(2);
  append("jobs/0", [3, 4, 5]);
  append("jobs/0", [6]);
  work("jobs/0", 1, 7);
  assert.deepEqual(counts(), [2, 0]);
  work("jobs/0", 2);
  append("jobs/0", [1]);
  append("jobs/1", [1, 1]);
  assert.deepEqual(counts(), [5, 2]);
});

Deno.test("messages that are processed once more are counted until they are done", () => {
  const { append, work, retry, counts } = given(1);
  append("jobs/0", [3, 4, 5]);
  work("jobs/0", 1, 12);
  retry("jobs/0", 0, 3);
  retry("jobs/0", 7, 12);
  assert.deepEqual(counts(), [2, 0]);
  work("jobs/0", 2, 3);
  assert.deepEqual(counts(), [1, 0]);
  work("jobs/0", 3);
  assert.deepEqual(counts(), [1, 1]);
});

Deno.test("of very many streams, only some are counted", () => {
  const { append, counts } = given(2_500);
  for (let at = 0; at < 2_500; at++) append(`jobs/${at}`, [1, 2]);
  assert.deepEqual(counts(), [5_000, 0]);
});

Deno.test("the number of messages in objects is estimated", () => {
  const random = (max: number) => 1 + Math.floor(Math.random() * max);
  for (const [length, ms, batch] of [[30, 0, 5], [300, 40, 1], [50, 5_000, 1], [9_000, 900, 1]]) {
    const { state, run, append, counts } = given(1);
    for (let at = 0; at < 200; at += batch!) {
      append("jobs/0", Array.from({ length: batch! }, () => random(length!)), random(ms!));
    }
    assert.deepEqual(counts(), [200, 0]);
    const { key, incarnation, tail: to } = state.streams.get("jobs/0")!;
    const object = { number: 1, term: 1, length: to + 9_999 };
    run({ type: "flush", object, ranges: [{ key, incarnation, from: 0, to, at: 0 }] });
    const [found = 0] = counts();
    assert.ok(found > 120 && found < 320, `${found} of 200 with up to ${length} bytes`);
  }
});

for (const isCold of [false, true]) {
  Deno.test(`a snapshot counts as one message, whatever it has replaced; cold: ${isCold}`, () => {
    const { state, run, append, work, publish, counts } = given(1);
    append("jobs/0", [3, 4]);
    work("jobs/0", 1);
    append("jobs/0", [5]);
    append("jobs/0", [6]);
    if (isCold) {
      const { key, incarnation } = state.streams.get("jobs/0")!; // created above
      const object = { number: 1, term: 1, length: 100 };
      run({ type: "flush", object, ranges: [{ key, incarnation, from: 0, to: 7, at: 0 }] });
    }
    publish("jobs/0", 7);
    assert.deepEqual(counts(), [3, 1]);
    publish("jobs/0", 18);
    assert.deepEqual(pendingIn(state, 0).map((one) => [one.streams, one.messages]), [[1, 1]]);
    // The worker still has to load the snapshot, so the cursor stays in front of it.
    const [{ acked, tail, lost } = {}] = linkedStreams(state, ID, 2).streams;
    assert.deepEqual([acked, tail, lost], [0, 18, undefined]);
  });
}

Deno.test("messages that a snapshot has replaced aren't counted if a fork still has them", () => {
  const { run, append, work, publish, counts } = given(1);
  append("jobs/0", [3, 4, 5]);
  work("jobs/0", 1);
  run({ type: "create", key: "jobs/a/b", closed: false, fork: { source: "jobs/0", subOffset: 0 } });
  publish("jobs/0", 7);
  assert.deepEqual(counts(), [2, 2]);
});

Deno.test("pendingIn() lists all subscriptions if the messages of one can't be counted", () => {
  const { state, run, append } = given(2);
  run({ type: "open_cursors", id: "/other", version: 9, revision: 9, home: 0, links: ["jobs/1"] });
  append("jobs/0", [3, 4]);
  append("jobs/1", [5]);
  state.streams.get("jobs/0")?.log?.takeBefore(3);
  const found = pendingIn(state, 0).map(({ id, streams, messages }) => [id, streams, messages]);
  assert.deepEqual(found, [[ID, 2, undefined], ["/other", 1, 1]]);
});
