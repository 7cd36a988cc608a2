import assert from "node:assert/strict";
import { type Group, joinSlices, type LiveEvent } from "../../group/mod.ts";
import { objectKey, putObject } from "../../storage/cold/mod.ts";
import { runningOf } from "../../tests/fixtures/access.ts";
import { appendOf, bodyOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { OWN_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { lineOn, twoEnds } from "../../tests/fixtures/lines.ts";
import { givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { encodeRequest } from "../cold/requests.ts";
import { type Line, type LineEnd, Mailbox, NodeGroups, PEER_KINDS } from "../mod.ts";
import { watchThrough } from "../../tests/fixtures/watches.ts";
import type { PeerInfo } from "../../peer/mod.ts";
import { decodeResult, encodeSubmit } from "./call_codec.ts";
import { joined } from "../../tests/fixtures/bytes.ts";

const PAGE = { prefix: "", after: "", limit: 10 };
const LOCAL = keyIn(0, 2, "demo/s");
const REMOTE = keyIn(1, 2, "demo/s");

/** Lengths of the messages that are sent over a line. */
function noted(line: Line): number[] {
  const lengths: number[] = [];
  for (const method of ["send", "sendBulk"] as const) {
    const send = line[method].bind(line);
    line[method] = (parts) => {
      lengths.push(parts.reduce((sum, { length }) => sum + length, 0));
      send(parts);
    };
  }
  return lengths;
}

/** Two shards with a group each, a line between them, and all groups as the first one sees them. */
async function line(more: Parameters<typeof givenShard>[0] = {}) {
  const two = { ownerCount: 2, groupCount: 2, journalCount: 2 };
  const near = await givenShard({ ...two, index: 0 });
  const far = await givenShard({ ...two, ...more, index: 1 });
  const shards = [near, far];
  const [nearEnd, farEnd] = twoEnds(true);
  const connect = (end: LineEnd, { shard, clock }: typeof near) => {
    const defer = (callback: () => void) => clock.defer(callback);
    const line = lineOn(end, defer);
    const groups = new NodeGroups(runningOf(shard), () => undefined, assert.fail);
    return { sent: noted(line), box: new Mailbox(line, shard, groups, defer) };
  };
  const [{ sent, box }, other] = [connect(nearEnd, near), connect(farEnd, far)];
  const lines: string[] = [];
  const access = new NodeGroups(runningOf(near.shard), (group) => {
    assert.equal(group, 1);
    return box;
  }, (line) => void lines.push(line));
  /** Moves both shards on until `outcome` is there. */
  const until = async <T>(outcome: Promise<T> | T): Promise<T> => {
    let over = false;
    const end = () => void (over = true);
    Promise.resolve(outcome).then(end, end);
    for (let turn = 0; !over && turn < 200; turn++) {
      for (const { clock } of shards) await clock.run(1);
      // A line wakes the other side in a macrotask of its own.
      await new Promise((resolve) => setTimeout(resolve, 0));
    }
    assert.ok(over, "nothing came of it");
    return await outcome;
  };
  const told = async (events: LiveEvent[], count: number) => {
    await until((async () => {
      while (events.length < count) await new Promise((resolve) => setTimeout(resolve, 1));
    })());
  };
  for (const group of [0, 1]) await until(access.submit(group, openBucketOf("demo")));
  for (const key of [LOCAL, REMOTE]) {
    await until(access.submit(key === LOCAL ? 0 : 1, createOf(key)));
  }
  const close = () => {
    box.close();
    other.box.close();
    for (const { open } of shards) open.abandon();
  };
  return { access, near, far, until, told, sent, lines, answered: other.sent, close };
}

function read(key: string) {
  return { key, from: "start", maxBytes: 1_000_000, touch: false } as const;
}

Deno.test("NodeGroups serves its own group at once, and another shard's over the line", async () => {
  const { access, until, close } = await line();
  const body = "é".repeat(50_000);
  for (const [group, key] of [[0, LOCAL], [1, REMOTE]] as const) {
    const appended = await until(access.submit(group, appendOf(key, body)));
    assert.ok("ok" in appended && appended.ok === "appended");
    assert.equal(appended.facts.tail, 100_000);
    const pending = access.read(group, read(key));
    assert.equal(pending instanceof Promise, group === 1);
    const result = await until(pending);
    assert.ok("plan" in result);
    assert.equal(textOf(joinSlices(result.plan.slices)), body);
    const listed = await until(access.ask(group, "streams", { bucket: "demo", page: PAGE }));
    assert.ok(Array.isArray(listed) && listed.length === 1);
  }
  const refused = await until(access.submit(1, appendOf("demo/none", "x")));
  assert.deepEqual(refused, { refused: "stream_not_found" });
  close();
});

Deno.test("calls of one turn leave in one parcel, and each gets its own answer", async () => {
  const { access, until, sent, close } = await line();
  sent.length = 0;
  const tails = [..."abcdefgh"].map(async (letter) => {
    const result = await access.submit(1, appendOf(REMOTE, letter));
    return "facts" in result ? result.facts?.tail : undefined;
  });
  const list = access.ask(1, "streams", { bucket: "demo", page: PAGE });
  assert.deepEqual(await until(Promise.all(tails)), [1, 2, 3, 4, 5, 6, 7, 8]);
  const listed = await until(list);
  assert.ok(!("unavailable" in listed));
  assert.equal(listed.length, 1);
  assert.equal(sent.length, 1);
  close();
});

Deno.test("a parcel has but the beginnings of long reads where these are enough", async () => {
  const { access, until, close } = await line();
  const body = "x".repeat(3 << 20);
  await until(access.submit(1, appendOf(REMOTE, body)));
  const request = { key: REMOTE, from: 0, touch: false, maxBytes: 4 << 20 } as const;
  const room = { bytes: 64 << 20, queuedSources: [] };
  const results = await until(Promise.all([
    access.read(1, { ...request, room }),
    access.read(1, { ...request, room, maxBytes: 5 << 20 }),
    access.read(1, { ...request, room, maxBytes: 6 << 20 }),
    access.read(1, request),
  ]));
  const lengths = results.map((result) => {
    assert.ok("plan" in result);
    assert.equal(result.plan.next, body.length, "where the answer ends is the same");
    return joinSlices(result.plan.slices).length;
  });
  assert.deepEqual(lengths, [body.length, body.length, 64 << 10, body.length]);
  close();
});

for (const kind of ["reads", "fetches"] as const) {
  Deno.test(`an append's result doesn't wait behind many large ${kind}`, async () => {
    const groups: Group[] = [];
    const onGroup = (group: Group) => void groups.push(group);
    const cold = { cold: OWN_STORE, coldStore: new GivenStore(), onGroup };
    const { access, near, far, until, close } = await line(cold);
    const group = groups[0] ?? assert.fail();
    const body = "x".repeat(256 << 10), count = 40;
    await until(access.submit(1, appendOf(REMOTE, body)));
    const { length, ranges } = group.state.cold.planFlush({ maxBytes: body.length });
    const object = { number: 1, term: group.status().term, length };
    await until(access.submit(1, { type: "flush", object, ranges }));
    let arrived = 0;
    const all = Array.from({ length: count }, async (_, at) => {
      const result = kind === "reads"
        ? await access.read(1, { ...read(REMOTE), maxBytes: length + at })
        : await access.ask(1, "fetch", { object, offset: 0, length });
      arrived++;
      return "plan" in result ? joinSlices(result.plan.slices) : result;
    });
    const appended = access.submit(1, appendOf(REMOTE, "y", { contentType: "another/type" }))
      .then(() => arrived);
    // The other shard has all results ready before this one receives them.
    await near.clock.run(1);
    await new Promise((resolve) => setTimeout(resolve, 0));
    await far.clock.run(100);
    const earlier = await until(appended);
    assert.ok(earlier < count / 4, `${earlier} replies arrived first`);
    for (const bytes of all) assert.equal(textOf(await until(bytes) as Uint8Array), body);
    close();
  });
}

Deno.test("of a slab only the bytes of a body, a read and an event are sent", async () => {
  const { access, until, told, sent, answered, close } = await line();
  const found = await until(access.read(1, read(REMOTE)));
  assert.ok("plan" in found);
  const events: LiveEvent[] = [];
  const watcher = (event: LiveEvent) => void events.push(event);
  await until(watchThrough(access, 1, REMOTE, found.plan.facts.incarnation, watcher));
  sent.length = answered.length = 0;
  const slab = { bytes: new TextEncoder().encode("0123456789".repeat(1_000)) };
  const body = { data: { slab, start: 2, end: 8 }, lengths: undefined };
  await until(access.submit(1, appendOf(REMOTE, "", { body })));
  await told(events, 1);
  const result = await until(access.read(1, read(REMOTE)));
  assert.ok("plan" in result);
  assert.equal(textOf(joinSlices(result.plan.slices)), "234567");
  const slabBytes = slab.bytes.length;
  for (const length of [...sent, ...answered]) assert.ok(length < slabBytes, `${length}`);
  close();
});

Deno.test("watch() over the line tells each byte once, until unwatch()", async () => {
  const { access, until, told, answered, close } = await line();
  const found = await until(access.read(1, read(REMOTE)));
  assert.ok("plan" in found);
  const { incarnation } = found.plan.facts;
  const events: LiveEvent[] = [];
  const watcher = (event: LiveEvent) => void events.push(event);
  const facts = await until(watchThrough(access, 1, REMOTE, incarnation, watcher));
  assert.equal(facts?.tail, 0);
  for (const text of ["one", "two"]) await until(access.submit(1, appendOf(REMOTE, text)));
  await told(events, 2);
  assert.deepEqual(
    events.map(({ from, to, slices }) => [from, to, textOf(joinSlices(slices ?? []))]),
    [[0, 3, "one"], [3, 6, "two"]],
  );
  access.unwatch(1, REMOTE, watcher);
  await until(access.submit(1, appendOf(REMOTE, "three")));
  assert.equal(events.length, 2);
  answered.length = 0;
  await until(access.submit(1, appendOf(REMOTE, "x".repeat(10_000))));
  assert.ok(answered.every((length) => length < 10_000), "the owner forgot it, too");
  close();
});

Deno.test("watch() over the line answers undefined when the incarnation is not there", async () => {
  const { access, until, close } = await line();
  assert.equal(
    await until(watchThrough(access, 1, REMOTE, "another", () => assert.fail())),
    undefined,
  );
  await until(access.submit(1, appendOf(REMOTE, "x")));
  close();
});

Deno.test("a watch ends once when its stream does, and unwatch() is harmless then", async () => {
  const { access, until, told, close } = await line();
  const found = await until(access.read(1, read(REMOTE)));
  assert.ok("plan" in found);
  const events: LiveEvent[] = [];
  const watcher = (event: LiveEvent) => void events.push(event);
  await until(watchThrough(access, 1, REMOTE, found.plan.facts.incarnation, watcher));
  await until(access.submit(1, { type: "delete", key: REMOTE }));
  await told(events, 1);
  access.unwatch(1, REMOTE, watcher);
  await until(access.submit(1, createOf(REMOTE)));
  await until(access.submit(1, appendOf(REMOTE, "x")));
  assert.deepEqual(events.map(({ ended }) => ended), [true]);
  close();
});

Deno.test("what another node asks about objects goes to the group's shard", async () => {
  const { access, until, sent, lines, close } = await line();
  const from = { nodeId: 2, storeId: "a" } as PeerInfo; // the parts that are used
  const request = (bytes: Uint8Array) =>
    new Promise((respond) => access.handleCall(PEER_KINDS.COLD, from, bytes, respond));
  const ask = (group: number) => request(encodeRequest({ ask: "whole", group, index: 0 }));
  sent.length = 0;
  assert.deepEqual(await until(ask(0)), new Uint8Array(0), "a single node answers nobody");
  assert.equal(sent.length, 0);
  assert.deepEqual(await until(ask(1)), new Uint8Array(0));
  assert.equal(sent.length, 1);
  for (const refused of [ask(2), request(new Uint8Array(3))]) {
    assert.deepEqual(await refused, new Uint8Array(0));
  }
  assert.match(lines.join(), /group 2.*group -1/);
  assert.equal(sent.length, 1);
  close();
});

Deno.test("a fork's read says over the line, too, that it reaches the tail", async () => {
  const { access, until, close } = await line();
  await until(access.submit(1, appendOf(REMOTE, "inherited")));
  const key = keyIn(1, 2, "demo/f");
  await until(access.submit(1, createOf(key, { fork: { source: REMOTE, subOffset: 0 } })));
  const result = await until(access.read(1, read(key)));
  assert.ok("plan" in result);
  assert.equal(textOf(joinSlices(result.plan.slices)), "inherited");
  assert.equal(result.plan.upToDate, true);
  close();
});

Deno.test("cold bytes come over the line, and so do objects and failures", async () => {
  const store = new GivenStore();
  const groups: Group[] = [];
  const cold = {
    cold: OWN_STORE,
    coldStore: store,
    onGroup: (group: Group) => void groups.push(group),
  };
  const { access, until, close } = await line(cold);
  const [group] = groups;
  assert.ok(group !== undefined);
  await until(access.submit(1, appendOf(REMOTE, "cold")));
  const { length, ranges } = group.state.cold.planFlush({ maxBytes: 100 });
  const object = { number: 1, term: group.status().term, length };
  await until(access.submit(1, { type: "flush", object, ranges }));
  assert.equal(
    textOf(await until(access.ask(1, "fetch", { object, offset: 1, length: 2 })) as Uint8Array),
    "ol",
  );
  await assert.rejects(
    until(access.ask(1, "fetch", { object, offset: 4, length: 1 })),
    /which has 4/,
  );
  const formation = OWN_STORE.formation;
  const name = { formation, group: 1, ...object, bytes: length };
  await putObject(store, name, [new TextEncoder().encode("cold")]);
  group.state.cold.unpin(1);
  const result = await until(access.read(1, read(REMOTE)));
  assert.ok("plan" in result && result.plan.upToDate && result.plan.cold === undefined);
  assert.equal(textOf(joinSlices(result.plan.slices)), "cold");
  await store.delete(objectKey(name));
  const lost = { number: 2, term: 1, length: 3 };
  const refused = {
    unavailable: "cold_damaged",
    object: objectKey({ formation, group: 1, ...lost }),
  };
  assert.deepEqual(
    await until(access.ask(1, "fetch", { object: lost, offset: 0, length: 3 })),
    refused,
  );
  close();
});

Deno.test("a read says over the line, too, with which snapshot its stream begins", async () => {
  const { access, until, close } = await line();
  await until(access.submit(1, appendOf(REMOTE, "before")));
  const object = { number: 1, term: 1, length: 2 };
  const body = bodyOf("{}");
  await until(access.submit(1, { type: "stage", object, at: 0, body }));
  const what = { offset: 6, contentType: "text/plain", digest: "d" };
  await until(access.submit(1, { type: "publish", key: REMOTE, object, ...what }));
  const result = await until(access.read(1, { ...read(REMOTE), from: "now" }));
  assert.ok("plan" in result);
  assert.deepEqual(result.plan.snapshot, { ...what, ...object });
  close();
});

Deno.test("a read gets the checkpoint from another thread, too", async () => {
  const { access, until, close } = await line();
  await until(access.submit(1, appendOf(REMOTE, "before")));
  const object = { number: 1, term: 1, length: 2 };
  await until(access.submit(1, { type: "stage", object, at: 0, body: bodyOf("{}") }));
  const what = { offset: 6, contentType: "text/plain", digest: "d" };
  const saved = await until(access.submit(1, { type: "checkpoint", key: REMOTE, object, ...what }));
  assert.partialDeepStrictEqual(saved, { ok: "published" });
  const request = { ...read(REMOTE), from: "now", maxBytes: 0, wantsCheckpoint: true } as const;
  const result = await until(access.read(1, request));
  assert.ok("plan" in result);
  assert.deepEqual(result.plan.checkpoint, { ...what, ...object });
  close();
});

Deno.test("close() tells a command that left from one that did not", async () => {
  const { access, near, close } = await line();
  const sent = access.submit(1, appendOf(REMOTE, "sent"));
  const ordered = access.ask(1, "order", { order: "snapshot" });
  const asked = access.read(1, read(REMOTE));
  const relay = () =>
    new Promise((resolve) => {
      const call = joined(encodeSubmit(1, appendOf(REMOTE, "relayed")));
      access.serve(PEER_KINDS.SUBMIT, call, (reply) => resolve(decodeResult(reply)));
    });
  const relayed = [relay()];
  await near.clock.run(1);
  relayed.push(relay());
  const unsent = access.submit(1, appendOf(REMOTE, "unsent"));
  close();
  const late = access.submit(1, appendOf(REMOTE, "late"));
  relayed.push(relay());
  const unknown = { unavailable: "outcome_unknown" };
  const stopping = { unavailable: "stopping" };
  const results = await Promise.all([sent, ordered, asked, unsent, late]);
  assert.deepEqual(results, [unknown, unknown, stopping, stopping, stopping]);
  assert.deepEqual(await Promise.all(relayed), [unknown, stopping, stopping]);
});
