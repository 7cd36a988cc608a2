import assert from "node:assert/strict";
import { encode } from "cbor-x/encode";
import type { Membership } from "../raft/mod.ts";
import type { StoredEntry } from "../storage/types.ts";
import { type Command, encodeHeader, GroupState, sliceOf } from "../stream/mod.ts";
import { LogReplay } from "./log_replay.ts";
import { RAFT_TIMING } from "./options.ts";

const ALONE: Membership = { voters: ["1.a"], outgoing: [], learners: [] };
const TWO: Membership = { voters: ["1.a", "2.b"], outgoing: [], learners: [] };

function replayOf(membership: Membership, alone?: string) {
  const state = new GroupState({ group: 0, formation: "f" });
  let loads = 0;
  const loadState = (): Promise<GroupState> => (loads++, Promise.resolve(state));
  const replay = new LogReplay({ mark: { index: 2, term: 1, membership }, loadState, alone });
  return { state, replay, loads: () => loads };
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
  assert.equal(replay.isFinal(entry, entries - 1, bytes, 0), false);
  assert.equal(replay.isFinal(entry, entries, 0, 0), true);
  assert.equal(replay.isFinal(entry, 1, bytes + 1, 0), true);
  assert.equal(replay.isFinal(command(4, BUCKET), entries, 0, 0), false, "3 is missing");
});

Deno.test("LogReplay.isFinal() is true on a single node, until it gets others", async () => {
  const { replay } = replayOf(ALONE, "1.a");
  assert.equal(replay.isFinal(command(3, BUCKET), 0, 0, 0), true);
  assert.equal(replay.isFinal(change(3, ALONE), 0, 0, 0), true);
  assert.equal(replay.isFinal(change(3, TWO), 0, 0, 0), false);
  await replay.accept(change(3, TWO));
  assert.equal(replay.isFinal(command(4, BUCKET), 0, 0, 0), false);
  assert.equal(replayOf(ALONE).replay.isFinal(command(3, BUCKET), 0, 0, 0), false, "in a cluster");
});

Deno.test("LogReplay.accept() applies what the RaftSnapshot doesn't have", async () => {
  const { replay, state } = replayOf(ALONE);
  await replay.accept(command(2, { type: "use_version", version: 2 }));
  assert.equal(state.commandVersion, 1);
  const entry = command(3, BUCKET);
  await replay.accept(entry);
  await replay.accept(change(4, TWO));
  assert.equal(state.bucket("demo")?.phase, "open");
  await replay.accept({ ...command(5, BUCKET), term: 7 });
  const { index, terms, bytes, memberships } = replay;
  assert.deepEqual(
    { index, terms, memberships },
    { index: 5, terms: [{ index: 5, term: 7 }], memberships: [{ index: 4, membership: TWO }] },
  );
  assert.equal(bytes, 2 * entry.payload.end);
});

Deno.test("LogReplay.isFinal() is true up to the stored commit index", () => {
  const { replay } = replayOf(TWO);
  assert.equal(replay.isFinal(command(3, BUCKET), 0, 0, 2), false);
  assert.equal(replay.isFinal(command(3, BUCKET), 0, 0, 3), true);
  assert.equal(replay.isFinal(command(4, BUCKET), 0, 0, 4), false, "3 is missing");
});

Deno.test("LogReplay loads the state once, for the first command after the RaftSnapshot", async () => {
  const { replay, state, loads } = replayOf(ALONE);
  await replay.accept(command(2, BUCKET));
  await replay.accept(change(3, ALONE));
  assert.equal(loads(), 0);
  await replay.accept(command(4, BUCKET));
  assert.equal(replay.accept(command(5, BUCKET)), undefined);
  assert.equal(await replay.state(), state);
  assert.deepEqual([loads(), state.index], [1, 5]);
});
