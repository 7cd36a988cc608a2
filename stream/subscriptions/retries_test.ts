import assert from "node:assert/strict";
import type { Command, StreamReturn } from "../commands.ts";
import { sliceOf } from "../hot/log.ts";
import type { OfferedStream } from "../outcomes.ts";
import { GroupState } from "../state.ts";

const ID = "/bot";
const KEY = "chats/a";
const PARALLEL = { concurrency: 1, maxAttempts: 1, deadLetters: "chats/failures" };

/** A group with a stream whose first two events, of a byte each, were processed or given up. */
function given(commandVersion = 6) {
  const state = new GroupState({ group: 0, formation: "f0000000" });
  let generation = 0;
  let nowMs = 0;
  const run = (command: Command) => {
    const result = state.apply(command, state.index + 1, nowMs);
    assert.ok("ok" in result, JSON.stringify(result));
    return result;
  };
  run({ type: "use_version", version: commandVersion });
  run({ type: "set_bucket", bucket: "chats", phase: "open", version: 2 });
  run({ type: "create", key: KEY, contentType: "text/plain", closed: false });
  const version = state.index;
  const cursorSet = { id: ID, version, revision: version, home: 0, pattern: "chats/*", links: [] };
  run({ type: "open_cursors", ...cursorSet, parallel: PARALLEL });
  const append = (text: string) => {
    const body = { data: sliceOf(new TextEncoder().encode(text)) };
    run({ type: "append", key: KEY, contentType: "text/plain", closed: false, body });
  };
  /** Gives the next worker a stream, if there is one. */
  const take = (): OfferedStream | undefined => {
    generation++;
    const result = run({ type: "offer_streams", id: ID, version, generation, limit: 1 });
    return result.ok === "offered" ? result.streams[0] : assert.fail();
  };
  /** The last worker gives its stream back. */
  const end = (as: StreamReturn["as"], offset = 0) => {
    const acks = [{ key: KEY, offset }];
    run({ type: "ack", id: ID, version, generation, end: { as }, acks });
    nowMs += 120_000;
    run({ type: "end_pauses", id: ID, version });
  };
  /** Lets workers have an event once more. Returns whether it is still there. */
  const retry = (from: number, until: number, incarnation?: string) => {
    const known = state.streams.get(KEY)?.incarnation ?? "";
    const event = { key: KEY, incarnation: incarnation ?? known, from, until };
    const result = run({ type: "retry", id: ID, version, events: [event] });
    return result.ok === "acked" ? result.missing.length === 0 : assert.fail();
  };
  for (const text of "ab") append(text);
  assert.equal(take()?.tail, 2);
  end("done", 2);
  assert.equal(take(), undefined);
  /** Deletes the messages before a position. */
  const remove = (by: "limit" | "snapshot", to: number) => {
    if (by === "snapshot") {
      const object = { number: state.cold.nextNumber, term: 1, length: 3 };
      run({ type: "publish", key: KEY, offset: to, contentType: "", object, digest: "d" });
      return;
    }
    run({ type: "retain", key: KEY, retention: { maxBytes: 1 } });
    const incarnation = state.streams.get(KEY)?.incarnation ?? "";
    run({ type: "trim", cuts: [{ key: KEY, incarnation, to }] });
  };
  return { take, end, retry, append, remove };
}

/** The part of an event that a worker needs. */
function partOf(stream: OfferedStream | undefined) {
  return stream && [stream.acked, stream.tail, stream.retry === true];
}

Deno.test("an event is processed once more, apart from new ones", () => {
  const { take, end, retry, append } = given();
  assert.equal(retry(0, 1), true);
  append("c");
  const parts = [];
  for (let stream = take(); stream !== undefined; stream = take()) {
    parts.push(partOf(stream));
    end("done", stream.tail);
  }
  assert.deepEqual(parts.sort(), [[0, 1, true], [2, 3, false]]);
});

Deno.test("an event is processed once more, however often that is asked for meanwhile", () => {
  const { take, end, retry } = given();
  assert.deepEqual([retry(0, 1), retry(0, 1)], [true, true]);
  assert.deepEqual(partOf(take()), [0, 1, true]);
  assert.equal(retry(0, 1), true);
  end("done", 1);
  assert.equal(take(), undefined);
});

Deno.test("an event that fails once more isn't tried again", () => {
  const { take, end, retry } = given();
  assert.equal(retry(0, 1), true);
  assert.deepEqual(partOf(take()), [0, 1, true]);
  end("failed");
  assert.equal(take(), undefined);
});

Deno.test("an event that ends each lease isn't tried for ever", () => {
  const { take, end, retry } = given();
  assert.equal(retry(0, 1), true);
  let attempts = 0;
  for (let stream = take(); stream !== undefined && attempts < 100; stream = take()) {
    assert.equal(stream.attempt, ++attempts);
    end("expired");
  }
  assert.equal(attempts, 16);
});

Deno.test("only events that are still there can be processed once more", () => {
  const { take, retry } = given();
  assert.deepEqual([retry(1, 3), retry(1, 1), retry(0, 1, "other")], [false, false, false]);
  assert.equal(take(), undefined);
  assert.equal(retry(1, 2), true);
});

for (const by of ["limit", "snapshot"] as const) {
  Deno.test(`an event isn't processed once more after a ${by} has deleted it`, () => {
    const { take, end, retry, remove } = given(10);
    retry(0, 1);
    retry(1, 2);
    remove(by, 1);
    assert.deepEqual(partOf(take()), [1, 2, true]);
    remove(by, 2);
    end("expired");
    assert.equal(take(), undefined);
  });

  Deno.test(`a stream only has its new events after a ${by} has deleted all others`, () => {
    const { take, retry, append, remove } = given(10);
    retry(0, 2);
    remove(by, 2);
    assert.equal(take(), undefined);
    append("c");
    assert.deepEqual(partOf(take()), [2, 3, false]);
  });

  Deno.test(`before command version 10, a ${by} leaves events to be processed once more`, () => {
    const { take, retry, remove } = given(9);
    retry(0, 1);
    remove(by, 1);
    assert.deepEqual(partOf(take()), [0, 1, true]);
  });
}
