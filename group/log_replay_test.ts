import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { encode } from "cbor-x";
import type { Membership } from "../raft/mod.ts";
import type { StoredEntry } from "../storage/types.ts";
import { type Command, encodeHeader, GroupState, joinBytes, sliceOf } from "../stream/mod.ts";
import { appendOf, createOf, textOf } from "../tests/fixtures/commands.ts";
import { LogReplay } from "./log_replay.ts";
import { RAFT_TIMING } from "./options.ts";

const ALONE: Membership = { voters: ["1.a"], outgoing: [], learners: [] };
const TWO: Membership = { voters: ["1.a", "2.b"], outgoing: [], learners: [] };

function replayOf(membership: Membership, alone?: string) {
  const state = new GroupState({ group: 0, formation: "f" });
  const replay = new LogReplay(state, { index: 2, term: 1, membership }, alone);
  return { state, replay };
}

function command(index: number, command: Command): StoredEntry {
  return { index, term: 1, kind: "command", payload: sliceOf(encodeHeader(command, 1_000)) };
}

function change(index: number, membership: Membership): StoredEntry {
  return { index, term: 1, kind: "membership", payload: sliceOf(encode(membership)) };
}

const BUCKET: Command = { type: "set_bucket", bucket: "demo", phase: "open", version: 2 };

Deno.test("LogReplay.isFinal() tells what a leader must have committed", () => {
  const { replay } = replayOf(TWO);
  const { uncommittedEntriesMax: entries, uncommittedBytesMax: bytes } = RAFT_TIMING;
  const entry = command(3, BUCKET);
  assert.equal(replay.isFinal(entry, entries - 1, bytes), false);
  assert.equal(replay.isFinal(entry, entries, 0), true);
  assert.equal(replay.isFinal(entry, 1, bytes + 1), true);
  assert.equal(replay.isFinal(command(4, BUCKET), entries, 0), false, "3 is missing");
});

Deno.test("LogReplay.isFinal() is true on a single node, until it gets others", () => {
  const { replay } = replayOf(ALONE, "1.a");
  assert.equal(replay.isFinal(command(3, BUCKET), 0, 0), true);
  assert.equal(replay.isFinal(change(3, ALONE), 0, 0), true);
  assert.equal(replay.isFinal(change(3, TWO), 0, 0), false);
  replay.accept(change(3, TWO));
  assert.equal(replay.isFinal(command(4, BUCKET), 0, 0), false);
  assert.equal(replayOf(ALONE).replay.isFinal(command(3, BUCKET), 0, 0), false, "in a cluster");
});

Deno.test("LogReplay.accept() applies what the RaftSnapshot doesn't have", () => {
  const { replay, state } = replayOf(ALONE);
  replay.accept(command(2, { type: "use_version", version: 2 }));
  assert.equal(state.commandVersion, 1);
  const entry = command(3, BUCKET);
  replay.accept(entry);
  replay.accept(change(4, TWO));
  assert.equal(state.bucket("demo")?.phase, "open");
  replay.accept({ ...command(5, BUCKET), term: 7 });
  const { index, terms, bytes, memberships } = replay;
  assert.deepEqual({ index, terms, memberships }, {
    index: 5,
    terms: [{ index: 5, term: 7 }],
    memberships: [{ index: 4, membership: TWO }],
  });
  assert.equal(bytes, 2 * entry.payload.end);
});

Deno.test("a short message doesn't keep the journal's memory while it is pinned", () => {
  const state = new GroupState({ group: 0, formation: "f", pinsFlushed: true });
  const replay = new LogReplay(state, { index: 2, term: 1, membership: ALONE }, undefined);
  replay.accept(command(3, BUCKET));
  replay.accept(command(4, createOf("demo/s")));
  const texts = ["a", "b", "long".repeat(100)];
  const slabs = texts.map((text, at) => {
    const append = appendOf("demo/s", text);
    const payload = sliceOf(joinBytes([encodeHeader(append, 1_000), Buffer.from(text)]));
    replay.accept({ index: 5 + at, term: 1, kind: "command", payload });
    return payload.slab;
  });
  const log = state.streams.get("demo/s")?.log ?? assert.fail();
  assert.deepEqual(slabs.map((slab, at) => log.slabOf(at) === slab), [false, false, true]);
  const stored = texts.map(({ length }, at) => {
    const start = log.positionOf(at);
    return textOf(log.slabOf(at).bytes.subarray(start, start + length));
  });
  assert.deepEqual(stored, texts);
});
