import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import type { Entry } from "../raft/mod.ts";
import { joined } from "../tests/fixtures/bytes.ts";
import { type CommandPayload, type EarlyBody, encodedPayload } from "./log_entries.ts";
import { type RaftMessage, readMessage, splitBatch, WireWriter } from "./wire.ts";

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const members = fc.array(fc.string(), { maxLength: 3 });
const membership = fc.record(
  { voters: members, outgoing: members, learners: members },
  { noNullPrototype: true },
);
const terms = fc.array(fc.record({ index: number, term: number }, { noNullPrototype: true }), {
  maxLength: 3,
});
const content = fc.oneof(
  fc.uint8Array({ maxLength: 300 }).map((bytes) => ({ kind: "command" as const, bytes })),
  fc.constant({ kind: "noop" as const }),
  membership.map((membership) => ({ kind: "membership" as const, membership })),
);
const envelope = { from: fc.constant("1.a"), to: fc.constant("2.b"), term: number };

function messageOf<T extends RaftMessage["type"]>(
  type: T,
  fields: Record<string, fc.Arbitrary<unknown>>,
): fc.Arbitrary<RaftMessage> {
  return fc.record({ type: fc.constant(type), ...envelope, ...fields }) as unknown as fc.Arbitrary<
    RaftMessage
  >;
}

const append = fc.record({
  ...envelope,
  prevIndex: fc.nat(),
  prevTerm: number,
  commit: number,
  contents: fc.array(fc.record({ term: number, content }), { maxLength: 5 }),
}).map(({ contents, ...rest }): RaftMessage => ({
  type: "append",
  ...rest,
  entries: contents.map(({ term, content }, at) => {
    const index = rest.prevIndex + 1 + at;
    if (content.kind !== "command") return { index, term, ...content };
    const { bytes } = content;
    // The payload is in the middle of a slab.
    const slab = { bytes: Uint8Array.of(7, ...bytes, 7) };
    const payload = encodedPayload({ slab, start: 1, end: 1 + bytes.length }, true);
    return { index, term, kind: "command", payload };
  }),
}));

const message = fc.oneof(
  messageOf("pre_vote", { lastIndex: number, lastTerm: number }),
  messageOf("pre_vote_response", { granted: fc.boolean() }),
  messageOf("vote", { lastIndex: number, lastTerm: number, transfer: fc.boolean() }),
  messageOf("vote_response", { granted: fc.boolean() }),
  append,
  messageOf("append_ack", { match: number }),
  messageOf("append_reject", { rejected: number, hintIndex: number, hintTerm: number }),
  messageOf("commit", { commit: number }),
  messageOf("heartbeat", { round: number, sentMs: number, commit: number }),
  messageOf("heartbeat_response", { round: number, sentMs: number, full: fc.boolean() }),
  messageOf("snapshot", {
    mark: fc.record(
      { index: number, term: number, membership, terms },
      { requiredKeys: ["index", "term", "membership"], noNullPrototype: true },
    ),
  }),
  messageOf("membership_request", {}),
  messageOf("membership_response", {
    mark: fc.record({ index: number, term: number, membership }, { noNullPrototype: true }),
    complete: fc.boolean(),
  }),
  messageOf("snapshot_request", { index: number }),
  messageOf("timeout_now", {}),
  messageOf("read_index", { id: number }),
  messageOf("read_index_response", { id: number, index: number }),
);

/** A message with the payloads' bytes instead of their location. */
function plain(message: RaftMessage): unknown {
  if (message.type !== "append") return { ...message };
  return { ...message, entries: message.entries.map(plainEntry) };
}

function plainEntry(entry: Entry<CommandPayload>): unknown {
  if (entry.kind !== "command") return { ...entry };
  const { slab, start, end } = entry.payload.space;
  return { ...entry, payload: [...slab.bytes.subarray(start, end)] };
}

Deno.test("WireWriter and readMessage() bring any messages of any groups over", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(4095), message), { maxLength: 8 }), (sent) => {
      const writer = new WireWriter();
      for (const [group, message] of sent) writer.add(group, message);
      const items = splitBatch(joined(writer.take()));
      assert.deepEqual(
        items.map((item) => [item.group, plain(readMessage(item, "1.a", "2.b"))]),
        sent.map(([group, message]) => [group, plain(message)]),
      );
      assert.equal(writer.length, 0);
    }),
    { numRuns: 500 },
  );
});

Deno.test("WireWriter takes a message that is larger than its buffer, and goes on", () => {
  const writer = new WireWriter();
  const slab = { bytes: new Uint8Array(3_000_000).fill(5) };
  const payload = encodedPayload({ slab, start: 0, end: slab.bytes.length }, true);
  const entries = [{ index: 8, term: 1, kind: "command", payload }] as const;
  const ends = { from: "1.a", to: "2.b", term: 2 };
  for (let round = 0; round < 2; round++) {
    writer.add(3, { type: "append", ...ends, prevIndex: 7, prevTerm: 1, entries, commit: 7 });
    writer.add(4, { type: "timeout_now", ...ends });
    assert.ok(writer.length > 3_000_000);
    const [large, small] = splitBatch(joined(writer.take()));
    assert.ok(large !== undefined && small !== undefined);
    const read = readMessage(large, "1.a", "2.b");
    assert.ok(read.type === "append" && read.entries[0]?.kind === "command");
    assert.equal(read.entries[0].payload.length, 3_000_000);
    assert.equal(readMessage(small, "1.a", "2.b").type, "timeout_now");
  }
});

Deno.test("readMessage() reads damaged bytes as something, or says that they are malformed", async () => {
  const writer = new WireWriter();
  await fc.assert(
    fc.property(message, fc.nat(), fc.nat(255), fc.nat(), (sent, at, byte, cut) => {
      writer.add(1, sent);
      const bytes = joined(writer.take());
      bytes[at % bytes.length] = byte;
      try {
        for (const item of splitBatch(bytes.subarray(0, bytes.length - cut % bytes.length))) {
          readMessage(item, "1.a", "2.b");
        }
      } catch (error) {
        assert.ok(error instanceof Error);
      }
    }),
    { numRuns: 2_000 },
  );
});

Deno.test("a heartbeat's time is cut downwards, which can only shorten a lease", () => {
  const writer = new WireWriter();
  const ends = { from: "1.a", to: "2.b", term: 2 };
  writer.add(1, { type: "heartbeat", ...ends, round: 1, sentMs: 1234.9, commit: 0 });
  const [item] = splitBatch(joined(writer.take()));
  const read = item && readMessage(item, "1.a", "2.b");
  assert.ok(read?.type === "heartbeat");
  assert.equal(read.sentMs, 1234);
});

/** One message of each type, as in other releases. */
function* givenBytes(): Generator<[RaftMessage, string]> {
  const ends = { from: "1.a", to: "2.b", term: 300 };
  const membership = { voters: ["1.a", "2.b"], outgoing: [], learners: ["3.c"] };
  const membershipBytes =
    "2bb9000366766f746572738263312e6163322e62686f7574676f696e6780686c6561726e6572738163332e63";
  const slab = { bytes: Uint8Array.of(9, 1, 2, 3, 9) };
  const payload = encodedPayload({ slab, start: 1, end: 4 }, true);
  const entries: Entry<CommandPayload>[] = [
    { index: 128, term: 300, kind: "noop" },
    { index: 129, term: 300, kind: "command", payload },
    { index: 130, term: 300, kind: "membership", membership },
  ];
  const mark = { index: 130, term: 299, membership };
  yield [
    { type: "pre_vote", ...ends, lastIndex: 2 ** 40, lastTerm: 299 },
    "00ac02808080808020ab02",
  ];
  yield [{ type: "pre_vote_response", ...ends, granted: true }, "01ac0201"];
  yield [
    { type: "vote", ...ends, lastIndex: 5, lastTerm: 299, transfer: true },
    "02ac0205ab0201",
  ];
  yield [{ type: "vote_response", ...ends, granted: false }, "03ac0200"];
  yield [
    { type: "append", ...ends, prevIndex: 127, prevTerm: 299, commit: 128, entries },
    `04ac027fab02800103ac0201ac020003010203ac0202${membershipBytes}`,
  ];
  yield [{ type: "append_ack", ...ends, match: 130 }, "05ac028201"];
  yield [
    { type: "append_reject", ...ends, rejected: 130, hintIndex: 5, hintTerm: 4 },
    "06ac0282010504",
  ];
  yield [{ type: "commit", ...ends, commit: 131 }, "07ac028301"];
  yield [{ type: "heartbeat", ...ends, round: 7, sentMs: 1234, commit: 131 }, "08ac0207d2098301"];
  yield [
    { type: "heartbeat_response", ...ends, round: 7, sentMs: 1234, full: true },
    "09ac0207d20901",
  ];
  yield [{ type: "snapshot", ...ends, mark }, `0aac028201ab02${membershipBytes}`];
  yield [{ type: "timeout_now", ...ends }, "0bac02"];
  yield [{ type: "read_index", ...ends, id: 6 }, "0cac0206"];
  yield [{ type: "read_index_response", ...ends, id: 6, index: 131 }, "0dac02068301"];
}

Deno.test("messages have the bytes that they have always had", () => {
  const writer = new WireWriter();
  for (const [message, hex] of givenBytes()) {
    writer.add(200, message);
    const length = (hex.length / 2).toString(16).padStart(8, "0");
    const bytes = Buffer.from(`c801${length}${hex}`, "hex");
    assert.deepEqual(Buffer.from(joined(writer.take())), bytes, message.type);
    const [item] = splitBatch(bytes);
    assert.deepEqual(item && plain(readMessage(item, "1.a", "2.b")), plain(message));
  }
});

Deno.test("a body that a member has already isn't sent again, unless that message got lost", () => {
  const body = new Uint8Array(100_000).fill(7);
  const bytes = Uint8Array.of(1, 2, 3, ...body);
  const early = (room: number): EarlyBody => {
    const memory = new Uint8Array(room + body.length + 8);
    memory.set(body, room);
    return { node: 3, id: 2 ** 40, bytes: memory, start: room, end: room + body.length };
  };
  const sharedBody = { ...early(60), receivedBy: new Set(["2.b"]) };
  const payload = {
    ...encodedPayload({ slab: { bytes }, start: 0, end: bytes.length }, true),
    sharedBody,
  };
  const message: RaftMessage = {
    type: "append",
    ...{ from: "1.a", to: "2.b", term: 2, prevIndex: 3, prevTerm: 1, commit: 3 },
    entries: [
      { index: 4, term: 2, kind: "noop" },
      { index: 5, term: 2, kind: "command", payload },
      { index: 6, term: 2, kind: "noop" },
    ],
  };
  const writer = new WireWriter();
  writer.add(0, message);
  const [item] = splitBatch(joined(writer.take()));
  assert.ok(item !== undefined && item.end - item.start < 100);
  for (
    const [found, entries, isOwn] of [[early(60), 3, true], [early(20), 3, false], [undefined, 1]]
  ) {
    const read = readMessage(item, "1.a", "2.b", {
      use: (node, id) => node === 3 && id === 2 ** 40 ? found as EarlyBody : undefined,
    });
    assert.ok(read.type === "append");
    assert.equal(read.entries.length, entries);
    const [, entry] = read.entries;
    if (entry === undefined) continue;
    assert.ok(entry.kind === "command" && entry.payload.isOwn === isOwn);
    const { slab, start, end } = entry.payload.space;
    assert.deepEqual(slab.bytes.subarray(start, end), bytes);
  }
  writer.add(0, message);
  const [again] = splitBatch(joined(writer.take()));
  assert.ok(again !== undefined && again.end - again.start > body.length);
  assert.deepEqual(plain(readMessage(again, "1.a", "2.b")), plain(message));
});
