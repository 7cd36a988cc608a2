import assert from "node:assert/strict";
import { type CommandResult, joinSlices } from "./results.ts";
import {
  adoptBody,
  commandOf,
  encodedPayload,
  PendingProposals,
  placeCommand,
  placeEntry,
  toEntries,
} from "./log_entries.ts";
import { encodeHeader, type Outcome } from "../stream/mod.ts";
import { appendOf, bodyOf, textOf } from "../tests/fixtures/commands.ts";
import { NotedLog } from "../tests/fixtures/group.ts";

const MEMBERSHIP = { voters: ["a", "b"], outgoing: ["c"], learners: ["d"] };

Deno.test("toEntries() finds what placeEntry() and placeCommand() put down", () => {
  const log = new NotedLog();
  placeEntry(log, 7, { index: 1, term: 3, kind: "noop" });
  placeEntry(log, 7, { index: 2, term: 3, kind: "membership", membership: MEMBERSHIP });
  const command = appendOf("demo/a", "body");
  log.sealEntry(placeCommand(log, command, 42).space, 7, 3, 4, "command");
  const [noop, membership, appended] = toEntries(log.entries);
  assert.deepEqual(noop, { index: 1, term: 3, kind: "noop" });
  assert.deepEqual(membership, { index: 2, term: 3, kind: "membership", membership: MEMBERSHIP });
  assert.ok(appended?.kind === "command");
  assert.deepEqual([appended.index, appended.term], [3, 4]);
  const found = commandOf(appended.payload);
  assert.equal(appended.payload.stampMs, 42);
  assert.equal(appended.payload.length, encodeHeader(command, 42).length + 4);
  assert.ok(found.type === "append" && found.body !== undefined);
  assert.deepEqual([found.key, textOf(joinSlices([found.body.data]))], ["demo/a", "body"]);
});

Deno.test("placeEntry() copies a payload that another replica sent, and refers to the copy", () => {
  const log = new NotedLog();
  const sent = encodedPayload(placeCommand(log, appendOf("demo/a", "body"), 42).space, false);
  const from = sent.space;
  placeEntry(log, 7, { index: 1, term: 1, kind: "command", payload: sent });
  assert.ok(sent.isPlaced);
  assert.notEqual(sent.space, from);
  assert.deepEqual(joinSlices([sent.space]), joinSlices([from]));
  assert.equal(log.entries[0]?.payload, sent.space);
});

Deno.test("placeCommand() copies the part of a slab that is the body, and no more", () => {
  const log = new NotedLog();
  const whole = bodyOf("<<body>>").data;
  const data = { slab: whole.slab, start: 2, end: 6 };
  const command = appendOf("demo/a", "", { body: { data } });
  const { slab, end } = placeCommand(log, command, 1).space;
  assert.equal(new TextDecoder().decode(slab.bytes.subarray(end - 5, end)).slice(1), "body");
});

Deno.test("adoptBody() points the command at the log's copy", () => {
  const log = new NotedLog();
  const command = appendOf("demo/a", "body");
  const { space } = placeCommand(log, command, 1);
  adoptBody(command, space);
  assert.deepEqual(command.body?.data, { slab: space.slab, start: space.end - 4, end: space.end });
  adoptBody({ type: "delete", key: "demo/a" }, space);
});

Deno.test("commandOf() decodes when the payload was made of bytes alone", () => {
  const log = new NotedLog();
  const command = appendOf("demo/a", "body", { streamSeq: "s" });
  const known = placeCommand(log, command, 99);
  const read = encodedPayload(known.space, true);
  assert.equal(commandOf(known), command);
  const found = commandOf(read);
  assert.equal(read.stampMs, 99);
  assert.equal(commandOf(read), found, "decoded once");
  assert.ok(found.type === "append" && found.streamSeq === "s");
});

const DONE: Outcome = { ok: "done" };
const UNKNOWN: CommandResult = { unavailable: "outcome_unknown" };

function given() {
  const proposals = new PendingProposals();
  const results: [number, CommandResult][] = [];
  return {
    proposals,
    answers: results,
    wait(index: number, term: number, sinceMs = 0) {
      proposals.add(index, term, sinceMs, (result) => results.push([index, result]));
    },
  };
}

Deno.test("PendingProposals.applied() answers each with its own outcome, in the order of the log", () => {
  const { proposals, answers, wait } = given();
  for (const index of [3, 4, 6]) wait(index, 2);
  proposals.applied(3, 2, DONE, "me");
  proposals.applied(4, 2, { ok: "deleted", incarnation: "x" }, "me");
  proposals.applied(5, 2, DONE, "me");
  proposals.settle();
  proposals.applied(6, 2, DONE, "me");
  proposals.settle();
  assert.deepEqual(answers, [[3, DONE], [4, { ok: "deleted", incarnation: "x" }], [6, DONE]]);
});

Deno.test("PendingProposals.applied() says not_leader where another leader's entry took the place", () => {
  const { proposals, answers, wait } = given();
  wait(3, 2);
  wait(4, 2);
  proposals.applied(3, 3, undefined, "other");
  proposals.applied(4, 3, DONE, "other");
  proposals.settle();
  const refused = { unavailable: "not_leader", leader: "other" };
  assert.deepEqual(answers, [[3, refused], [4, refused]]);
});

Deno.test("PendingProposals.applied() says outcome_unknown of what went by inside a RaftSnapshot", () => {
  const { proposals, answers, wait } = given();
  for (const index of [3, 4, 9]) wait(index, 2);
  proposals.applied(9, 2, DONE, "me");
  proposals.settle();
  assert.deepEqual(answers, [[3, UNKNOWN], [4, UNKNOWN], [9, DONE]]);
});

Deno.test("PendingProposals.add() gives up who waits for an entry that was cut off", () => {
  const { proposals, answers, wait } = given();
  for (const index of [3, 4, 5]) wait(index, 2);
  wait(4, 4);
  assert.deepEqual(answers, [[4, UNKNOWN], [5, UNKNOWN]]);
  proposals.applied(3, 2, DONE, "me");
  proposals.applied(4, 4, DONE, "me");
  proposals.settle();
  assert.deepEqual(answers.slice(2), [[3, DONE], [4, DONE]]);
});

Deno.test("PendingProposals.expire() gives up after 5 s, and giveUpAll() everybody, each once", () => {
  const { proposals, answers, wait } = given();
  wait(1, 1, 0);
  wait(2, 1, 4_000);
  proposals.expire(4_999);
  assert.deepEqual(answers, []);
  proposals.expire(5_000);
  assert.deepEqual(answers, [[1, UNKNOWN]]);
  proposals.giveUpAll();
  proposals.giveUpAll();
  assert.deepEqual(answers, [[1, UNKNOWN], [2, UNKNOWN]]);
});

Deno.test("PendingProposals.tick() doesn't count the time in which the thread stood still", () => {
  const { proposals, answers, wait } = given();
  wait(1, 1, 0);
  proposals.tick(500);
  for (let nowMs = 8_000; nowMs < 12_500; nowMs += 20) proposals.tick(nowMs);
  assert.deepEqual(answers, []);
  proposals.tick(12_500);
  assert.deepEqual(answers, [[1, UNKNOWN]]);
});
