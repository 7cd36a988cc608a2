import assert from "node:assert/strict";
import { type Group, joinSlices, type ReadRequest, SMALL_READ_BYTES } from "../../group/mod.ts";
import {
  HEADER_BYTES,
  objectKey,
  putObject,
  readLayout,
  storedParts,
} from "../../storage/cold/mod.ts";
import { type Command, mergePacked, sliceOf } from "../../stream/mod.ts";
import { flush, outcomeOf, OWN_STORE, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { COLD_FORMATION, givenShard } from "../../tests/fixtures/shard.ts";
import { contentOf } from "../../tests/fixtures/stored_object.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { ColdCounters } from "./facts.ts";
import type { RepairOutcome } from "./object_bytes.ts";
import { ColdReads } from "./reads.ts";
import { owned } from "./ranges.ts";
import { ColdTier } from "./tier.ts";

const KEY = "demo/a";
const WHOLE = 4 << 20;

async function givenCold(cold = SHARED_STORE, clock = new SimClock()) {
  const store = new GivenStore();
  const groups: Group[] = [];
  const given = await givenShard({
    clock,
    cold,
    coldStore: store,
    onGroup: (group) => groups.push(group),
  });
  const group = groups[0];
  assert.ok(group !== undefined);
  const submit = (command: Command) => clock.until(given.shard.submit(0, command));
  await submit(openBucketOf("demo"));
  return { ...given, access: given.shard, clock, store, group, submit };
}

type Given = Awaited<ReturnType<typeof givenCold>>;

function from(offset: ReadRequest["from"], maxBytes = WHOLE, key = KEY): ReadRequest {
  return { key, from: offset, maxBytes, touch: false };
}

async function textAt(given: Given, request: ReadRequest): Promise<string> {
  const result = await given.clock.until(Promise.resolve(given.shard.read(0, request)));
  if (!("plan" in result)) return JSON.stringify(result);
  return textOf(joinSlices(result.plan.slices));
}

/** Three flushed messages and a hot one. */
async function mixed(cold = SHARED_STORE): Promise<{ given: Given; keys: string[] }> {
  const given = await givenCold(cold);
  await given.submit(createOf(KEY));
  const keys: string[] = [];
  for (const text of ["one ", "two ", "three "]) {
    await given.submit(appendOf(KEY, text));
    keys.push(await flush(given) ?? "");
  }
  await given.submit(appendOf(KEY, "four"));
  return { given, keys };
}

Deno.test("a read spans objects and memory", async () => {
  const { given, keys } = await mixed();
  assert.equal(await textAt(given, from("start")), "one two three four");
  assert.equal(await textAt(given, from(5)), "wo three four");
  assert.equal(await textAt(given, from(5, 4)), "wo ", "to the end of a message");
  assert.equal(await textAt(given, from(5, 2)), "wo ", "or all of the first one");
  assert.deepEqual([...new Set(given.store.askedTo("get"))].sort(), keys.sort());
  given.open.abandon();
});

Deno.test("a read of hot bytes is answered at once, and asks the store for nothing", async () => {
  const { given } = await mixed();
  const result = given.shard.read(0, from(14));
  assert.ok(!(result instanceof Promise) && "plan" in result);
  assert.equal(textOf(joinSlices(result.plan.slices)), "four");
  assert.deepEqual(given.store.askedTo("get"), []);
  given.open.abandon();
});

Deno.test("a read holds what is hot, whatever is flushed and deleted while the store is slow", async () => {
  const { given } = await mixed();
  const hold = given.store.hold("get");
  const result = Promise.resolve(given.shard.read(0, from("start")));
  await flush(given);
  await given.submit({ type: "delete", key: KEY });
  hold.release();
  const found = await given.clock.until(result);
  assert.ok("plan" in found);
  assert.equal(textOf(joinSlices(found.plan.slices)), "one two three four");
  given.open.abandon();
});

Deno.test("a plan whose slices were looked up keeps them, whatever is flushed", async () => {
  const { given } = await mixed();
  const result = given.shard.read(0, from(14));
  assert.ok(!(result instanceof Promise) && "plan" in result);
  assert.equal(textOf(joinSlices(result.plan.slices)), "four");
  await flush(given);
  assert.equal(textOf(joinSlices(result.plan.slices)), "four");
  given.open.abandon();
});

Deno.test("an own store's bytes are read from memory until they are unpinned", async () => {
  const given = await givenCold(OWN_STORE);
  await given.submit(createOf(KEY));
  await given.submit(appendOf(KEY, "cold "));
  await flush(given);
  await given.submit(appendOf(KEY, "pinned "));
  const key = await flush(given, { pins: true });
  await given.submit(appendOf(KEY, "hot"));
  assert.equal(await textAt(given, from("start")), "cold pinned hot");
  assert.ok(!(given.shard.read(0, from(5)) instanceof Promise));
  given.group.state.cold.unpin(2);
  const refused = { unavailable: "cold_damaged", object: key };
  assert.equal(await textAt(given, from("start")), JSON.stringify(refused), "it was never put");
  given.open.abandon();
});

Deno.test("a message of 5 MiB comes in part, with its end", async () => {
  const given = await givenCold();
  const text = "x".repeat(5 << 20);
  for (const [key, contentType] of [["demo/j", "application/json"], ["demo/o", "text/plain"]]) {
    await given.submit(createOf(key ?? "", { contentType }));
    const body = key === "demo/j" ? `"${text}",` : text;
    await given.submit(appendOf(key ?? "", body, { contentType }));
    await given.submit(appendOf(key ?? "", "1,", { contentType }));
  }
  await flush(given);
  for (const [key, end] of [["demo/j", (5 << 20) + 3], ["demo/o", 5 << 20]] as const) {
    const result = await given.clock.until(
      Promise.resolve(given.shard.read(0, from("start", WHOLE, key))),
    );
    assert.ok("plan" in result);
    assert.equal(joinSlices(result.plan.slices).length, WHOLE);
    for (const { slab, start, end } of result.plan.slices) {
      assert.ok(slab.bytes.buffer.byteLength <= 2 * (end - start), "a slice keeps little else");
    }
    assert.deepEqual([result.plan.upToDate, result.plan.messageEnd], [false, end]);
    const rest = { ...from(WHOLE, 1 << 20, key), midMessage: true };
    const next = await given.clock.until(Promise.resolve(given.shard.read(0, rest)));
    assert.ok("plan" in next);
    assert.equal(next.plan.next, WHOLE + (1 << 20));
    const asked = given.store.askedTo("get").length;
    const measured = await given.clock.until(
      Promise.resolve(given.shard.read(0, { ...from("start", WHOLE, key), omitBytes: true })),
    );
    assert.ok("plan" in measured);
    assert.deepEqual([measured.plan.messageEnd, measured.plan.slices], [end, []]);
    assert.equal(given.store.askedTo("get").length, asked, "its row of lengths was at hand");
  }
  given.open.abandon();
});

Deno.test("reads beyond what may be under way wait, and are answered alike", async () => {
  const given = await givenCold();
  await given.submit(createOf(KEY));
  await given.submit(appendOf(KEY, "x".repeat(5 << 20)));
  await flush(given);
  const hold = given.store.hold("get");
  const read = () => Promise.resolve(given.shard.read(0, from("start")));
  const results = Promise.all(Array.from({ length: 20 }, read));
  await given.clock.run(1);
  hold.release();
  for (const result of await given.clock.until(results)) {
    assert.ok("plan" in result);
    assert.deepEqual([result.plan.next, result.plan.upToDate], [WHOLE, false]);
    assert.equal(joinSlices(result.plan.slices).length, WHOLE);
  }
  given.open.abandon();
});

Deno.test("small reads only use their own limit while the one for all reads is reached", async () => {
  const { clock, shard, open } = await givenCold();
  const reads = shard.cold?.reads, { promise, resolve } = Promise.withResolvers<void>();
  assert.ok(reads !== undefined);
  const ended: Promise<unknown>[] = [];
  /** Returns how many of these reads start. */
  const start = async (count: number, bytes: number): Promise<number> => {
    let started = 0;
    const work = () => (started++, promise);
    for (let n = 0; n < count; n++) ended.push(reads.runLimited(bytes, undefined, work));
    await clock.run(0);
    return started;
  };
  assert.equal(await start(512, SMALL_READ_BYTES), 512);
  assert.equal(await start(10, WHOLE), 8);
  assert.equal(await start(1, SMALL_READ_BYTES + 1), 0);
  assert.equal(await start(200, SMALL_READ_BYTES), 128);
  resolve();
  assert.deepEqual(new Set(await clock.until(Promise.all(ended))), new Set([undefined]));
  open.abandon();
});

Deno.test("a damaged object is an answer that names it, and one line for the operator", async () => {
  const { given, keys } = await mixed();
  const [, key = ""] = keys;
  await given.store.rot(key, 129);
  for (let reader = 0; reader < 3; reader++) {
    const refused = { unavailable: "cold_damaged", object: key };
    assert.equal(await textAt(given, from("start")), JSON.stringify(refused));
  }
  assert.equal(await textAt(given, from(8)), "three four", "the others are whole");
  assert.deepEqual(given.lines.filter((line) => line.includes(key)).length, 1);
  await given.clock.run(61_000);
  await textAt(given, from("start"));
  assert.deepEqual(given.lines.filter((line) => line.includes(key)).length, 2);
  given.open.abandon();
});

Deno.test("a store that fails or keeps silent is an answer, and the next read asks again", async () => {
  for (const kind of ["unavailable", "full", "denied", "no_bucket"] as const) {
    const { given } = await mixed();
    given.store.fail("get", kind, 1);
    assert.equal(await textAt(given, from("start")), `{"unavailable":"cold_unavailable"}`);
    assert.equal(await textAt(given, from("start")), "one two three four");
    assert.equal(given.shard.report().cold?.readFailures, 1);
    given.open.abandon();
  }
  const { given } = await mixed();
  const hold = given.store.hold("get");
  assert.equal(await textAt(given, from("start")), `{"unavailable":"cold_unavailable"}`);
  assert.ok(given.clock.monotonicMs() >= 20_000);
  hold.release();
  assert.equal(await textAt(given, from("start")), "one two three four");
  given.open.abandon();
});

Deno.test("a read that has failed asks the store for nothing more", async () => {
  const given = await givenCold();
  await given.submit(createOf(KEY));
  for (let count = 0; count < 20; count++) {
    await given.submit(appendOf(KEY, "text"));
    await flush(given);
  }
  const askedBefore = given.store.askedTo("get").length;
  given.store.fail("get", "denied", 1);
  assert.equal(await textAt(given, from("start")), `{"unavailable":"cold_unavailable"}`);
  await given.clock.run(1_000);
  assert.equal(new Set(given.store.askedTo("get").slice(askedBefore)).size, 8);
  given.open.abandon();
});

Deno.test("a read under way when the shard stops is answered", async () => {
  const { given } = await mixed();
  given.store.hold("get");
  const result = Promise.resolve(given.shard.read(0, from("start")));
  await given.clock.run(10);
  await given.clock.until(given.open.stop());
  assert.deepEqual(await given.clock.until(result), { unavailable: "stopping" });
  assert.equal(given.shard.report().cold?.readFailures, 0, "the store is not at fault");
});

/** Joins the first two flushed ranges in an object of their own. Returns the reference. */
async function merge({ group, store }: Given): Promise<Command> {
  const [one, two] = [...group.state.cold.ranges(new Set([1, 2]))].flat();
  assert.ok(one !== undefined && two !== undefined);
  const packed = await Promise.all([one, two].map(async ({ piece }) => {
    const object = { formation: COLD_FORMATION, group: 0, ...piece, bytes: piece.objectBytes };
    const stored = joined(
      await Array.fromAsync(storedParts(store, await readLayout(store, object))),
    );
    const { at, rowBytes, firstMs } = piece;
    return { packed: contentOf(stored).subarray(at, at + piece.length), rowBytes, firstMs };
  }));
  const merged = mergePacked(packed);
  assert.ok(merged !== undefined);
  const { parts, rowBytes } = merged;
  const length = joined(parts).length;
  const object = { number: 9, term: group.status().term, length };
  await putObject(store, { formation: COLD_FORMATION, group: 0, ...object, bytes: length }, parts);
  const { key, incarnation, piece: { rangeFrom } } = one;
  const range = { key, incarnation, from: rangeFrom, to: two.piece.rangeTo, at: 0, rowBytes };
  return { type: "repack", object, sources: [1, 2], ranges: [range] };
}

Deno.test("a read whose object was replaced and deleted meanwhile finds the other one", async () => {
  const { given, keys } = await mixed();
  const repack = await merge(given);
  const hold = given.store.hold("get");
  const result = Promise.resolve(given.shard.read(0, from("start")));
  await given.clock.run(1);
  assert.equal(outcomeOf(await given.submit(repack)), "stored");
  for (const key of keys.slice(0, 2)) await given.store.delete(key);
  hold.release();
  const found = await given.clock.until(result);
  assert.ok("plan" in found);
  assert.equal(textOf(joinSlices(found.plan.slices)), "one two three four");
  assert.deepEqual(given.lines, [], "nothing was wrong");
  given.open.abandon();
});

const lastOf = (messages: number) => ({ ...from("now"), last: { messages } });

Deno.test("a read of the newest messages asks for no object that it needs nothing of", async () => {
  const { given, keys } = await mixed();
  assert.equal(await textAt(given, lastOf(1)), "four");
  assert.deepEqual(given.store.askedTo("get"), []);
  assert.equal(await textAt(given, lastOf(2)), "three four");
  assert.deepEqual([...new Set(given.store.askedTo("get"))], keys.slice(2));
  assert.equal(await textAt(given, lastOf(9)), "one two three four");
  given.open.abandon();
});

/** What a read of the last two messages gets when something happens while it counts. */
async function whileCounting(given: Given, does: () => Promise<unknown>): Promise<unknown> {
  const hold = given.store.hold("get");
  const result = Promise.resolve(given.shard.read(0, lastOf(2)));
  await given.clock.run(1);
  await does();
  hold.release();
  const found = await given.clock.until(result);
  if (!("plan" in found)) return found;
  const { slices, next, upToDate } = found.plan;
  return [textOf(joinSlices(slices)), next, upToDate];
}

Deno.test("a read of the newest messages ends where it began to count", async () => {
  const given = await givenCold();
  const write = async (texts: readonly string[]) => {
    await given.submit(createOf(KEY));
    for (const text of texts) await given.submit(appendOf(KEY, text));
    return await flush(given);
  };
  await write(["a", "bb", "ccc"]);
  const more = () => given.submit(appendOf(KEY, "dddd"));
  assert.deepEqual(await whileCounting(given, more), ["bbccc", 6, false]);
  await given.submit({ type: "delete", key: KEY });
  await write(["a", "bb", "ccc"]);
  const anew = async () => {
    await given.submit({ type: "delete", key: KEY });
    await write(["dddd", "eeeee", "f"]);
  };
  assert.deepEqual(await whileCounting(given, anew), ["eeeeef", 10, true], "of the new stream");
  const gone = () => given.submit({ type: "delete", key: KEY });
  await given.submit({ type: "delete", key: KEY });
  await write(["a", "bb", "ccc"]);
  assert.deepEqual(await whileCounting(given, gone), { refused: "stream_not_found" });
  given.open.abandon();
});

Deno.test("ColdReads repairs a damaged object, where it can", async () => {
  const { given, keys } = await mixed();
  const { clock, store, group, lines } = given;
  const [key = ""] = keys;
  const whole = await store.get(key, 0, (await store.stat(key))?.size ?? 0);
  const tier = await ColdTier.open(SHARED_STORE, {
    clock,
    disk: given.disk,
    random: new SimRandom(1),
    openCold: () => Promise.resolve(store),
  });
  const repairs: string[] = [];
  let outcome: RepairOutcome = "repaired";
  const counters = new ColdCounters();
  const reads = new ColdReads({
    tier,
    clock,
    counters,
    log: (line) => lines.push(line),
    async repair(object) {
      repairs.push(objectKey(object));
      await new Promise<void>((resolve) => clock.setTimer(5, resolve));
      if (outcome === "repaired") await store.put(key, whole.length, [whole]);
      return outcome;
    },
  });
  const read = () => Promise.resolve(group.read(from("start"), reads.complete));
  await store.delete(key);
  const result = await clock.until(read());
  assert.ok("plan" in result);
  assert.equal(textOf(joinSlices(result.plan.slices)), "one two three four");
  assert.deepEqual([repairs, lines, counters.readFailures], [[key], [], 0]);
  tier.reader.forget({ formation: COLD_FORMATION, group: 0, number: 1, term: 1, bytes: 4 });
  await store.rot(key, HEADER_BYTES);
  outcome = "lost";
  const refused = { unavailable: "cold_damaged", object: key };
  assert.deepEqual(await clock.until(read()), refused);
  assert.deepEqual([repairs.length, counters.readFailures], [2, 1]);
  outcome = "out_of_reach";
  assert.deepEqual(await clock.until(read()), { unavailable: "cold_unavailable" });
  assert.match(
    lines.at(-1) ?? "",
    /damaged on this node, and not every other node can be asked for a copy$/,
  );
  tier.close();
  given.open.abandon();
});

Deno.test("fetch() gives bytes of objects, from memory while they are pinned there", async () => {
  const given = await givenCold(OWN_STORE);
  const { clock, shard, store, group, submit } = given;
  const data = Uint8Array.from({ length: 300_000 }, (_, at) => at % 251);
  const object = { number: 1, term: group.status().term, length: data.length };
  for (const at of [0, 100_000, 200_000]) {
    const body = { data: sliceOf(data.slice(at, at + 100_000)) };
    assert.equal(outcomeOf(await submit({ type: "stage", object, at, body })), "done");
  }
  const check = async () => {
    for (const [at, length] of [[0, 300_000], [99_999, 2], [250_000, 50_000], [5, 0]] as const) {
      const bytes = await clock.until(shard.fetch(shard.group(0), object, at, length));
      assert.deepEqual(bytes, data.slice(at, at + length));
    }
  };
  await check();
  assert.equal(store.askedTo("get").length, 0);
  const name = { formation: COLD_FORMATION, group: 0, ...object, bytes: data.length };
  await putObject(store, name, [data]);
  group.state.cold.unpin(1);
  await check();
  assert.ok(store.askedTo("get").length > 0);
  await assert.rejects(shard.fetch(shard.group(0), object, 299_999, 2), RangeError);
  await assert.rejects(
    shard.fetch(shard.group(0), { ...object, length: 2 << 21 }, 0, 2 << 20),
    RangeError,
  );
  const refused = { unavailable: "cold_damaged", object: objectKey({ ...name, term: 7 }) };
  assert.deepEqual(
    await clock.until(shard.fetch(shard.group(0), { ...object, term: 7 }, 0, 1)),
    refused,
  );
  given.open.abandon();
});

Deno.test("fetch() makes up no bytes of an object whose last pieces this replica lacks", async () => {
  const given = await givenCold(OWN_STORE);
  const { clock, shard, store, group, submit } = given;
  const data = Uint8Array.of(1, 2, 3, 4);
  const object = { number: 1, term: group.status().term, length: data.length };
  await submit({ type: "stage", object, at: 0, body: { data: sliceOf(data.slice(0, 2)) } });
  const fetch = () => clock.until(shard.fetch(shard.group(0), object, 0, data.length));
  assert.ok("unavailable" in await fetch());
  // A repair copies the object from a replica that is ahead.
  const name = { formation: COLD_FORMATION, group: 0, ...object, bytes: data.length };
  await putObject(store, name, [data]);
  assert.deepEqual(await fetch(), data);
  given.open.abandon();
});

Deno.test("what was fetched or looked up names the snapshot that its stream begins with", async () => {
  const { given } = await mixed();
  const object = { number: 9, term: 1, length: 2 };
  const what = { offset: 4, contentType: "text/plain", digest: "d" };
  const published = await given.submit({ type: "publish", key: KEY, object, ...what });
  assert.ok("ok" in published && published.ok === "published", JSON.stringify(published));
  const plan = given.group.state.read(KEY, 4, WHOLE);
  assert.ok("facts" in plan && "cold" in plan);
  for (
    const result of [
      owned({ plan }),
      await given.clock.until(Promise.resolve(given.shard.read(0, from(4)))),
      owned(await given.clock.until(Promise.resolve(given.shard.read(0, from("now"))))),
    ]
  ) {
    assert.ok("plan" in result);
    assert.deepEqual(result.plan.snapshot, { ...what, ...object });
  }
  await given.clock.until(given.open.stop());
});
