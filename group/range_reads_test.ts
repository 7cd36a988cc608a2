import assert from "node:assert/strict";
import { sharedLimit } from "../io/shared_limit.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../tests/fixtures/commands.ts";
import { type GivenGroup, givenGroup } from "../tests/fixtures/group.ts";
import { type Command, copySlices, GAP_BYTES, GroupState, newSlab } from "../stream/mod.ts";
import { CROWD_SESSIONS } from "./range_reads.ts";
import type { RangeReadBounds, RangeReadResult, RangeReadStart } from "./mod.ts";
import { KeptBytes } from "./mod.ts";

const KEY = "demo/a";
/**
 * Footprint of `one`, `two` and `three` if each was appended separately: bytes, ends and slices.
 */
const WORDS_FOOTPRINT = 11 + 3 * 4 + 3 * 80;

function given(bounds: Partial<RangeReadBounds> = {}, state?: GroupState) {
  const { kept = new KeptBytes(), ageMsMax = 3_600_000 } = bounds;
  const group = givenGroup({ rangeReads: { kept, ageMsMax }, state });
  for (const command of [openBucketOf("demo"), createOf(KEY)]) done(group, command);
  for (const word of ["one", "two", "three"]) done(group, appendOf(KEY, word));
  return Object.assign(group, { kept });
}

function done(given: GivenGroup, command: Command): void {
  const results = given.propose(command);
  while (given.group.dirty) given.turn();
  assert.ok(results[0] !== undefined && "ok" in results[0], JSON.stringify(results));
}

function publish(given: GivenGroup, offset: number, number = offset): void {
  const object = { number, term: 1, length: 9 };
  const contentType = "text/x-state";
  done(given, { type: "publish", key: KEY, offset, contentType, object, digest: `${offset}` });
}

function begin(given: GivenGroup, incarnation?: string): RangeReadStart {
  const result = begun(given, incarnation);
  assert.ok("bootstrap" in result, JSON.stringify(result));
  return result.bootstrap;
}

function begun({ group }: GivenGroup, incarnation?: string): RangeReadResult {
  const result = group.beginRangeRead({ key: KEY, incarnation, touch: true });
  assert.ok(!(result instanceof Promise));
  return result;
}

/** The remaining messages, separated by `|`, or why there are none. */
function rest({ group, clock }: GivenGroup, { session }: RangeReadStart): string {
  let text = "";
  while (true) {
    const next = group.rangeReads.next(session, group.state, clock.monotonicMs());
    if ("broken" in next) return next.broken;
    for (const piece of next.plan.pieces) {
      assert.ok("slices" in piece);
      const bytes = textOf(copySlices(piece.slices));
      let at = 0;
      for (const end of piece.ends) {
        text += `${bytes.slice(at, end)}|`;
        at = end;
      }
      text += bytes.slice(at);
    }
    if (next.isLast) return text;
  }
}

Deno.test("beginRangeRead() begins at the snapshot and ends where the tail was", () => {
  const group = given();
  assert.deepEqual(begin(group).snapshot, undefined);
  publish(group, 3);
  const start = begin(group);
  const object = { number: 3, term: 1, length: 9 };
  assert.deepEqual(start.snapshot, { offset: 3, contentType: "text/x-state", object });
  assert.deepEqual([start.facts.earliest, start.facts.tail], [3, 11]);
  done(group, appendOf(KEY, "four"));
  assert.equal(rest(group, start), "two|three|");
});

Deno.test("beginRangeRead() refuses as a read does", () => {
  const group = given();
  const result = begun(group, "another");
  assert.ok("refused" in result && result.refused === "incarnation_mismatch");
  done(group, { type: "delete", key: KEY });
  const gone = begun(group);
  assert.ok("refused" in gone && gone.refused === "stream_not_found");
});

Deno.test("next() goes on with what was promised, whatever is trimmed meanwhile, and holds no longer", () => {
  const group = given();
  const start = begin(group);
  publish(group, 3);
  assert.equal(group.kept.bytes, 3 + 4 + 80);
  publish(group, 6);
  publish(group, 11);
  assert.equal(group.kept.bytes, WORDS_FOOTPRINT);
  assert.equal(group.group.state.hotBytes, 0);
  assert.equal(rest(group, start), "one|two|three|");
  assert.equal(group.kept.bytes, 0);
});

Deno.test("next() gives large streams in stretches, and parts of messages that are longer", () => {
  const group = given();
  const long = "x".repeat(600_000);
  done(group, appendOf(KEY, long));
  const start = begin(group);
  const { rangeReads, state } = group.group;
  const sizes: number[] = [];
  let next = rangeReads.next(start.session, state, 0);
  while ("plan" in next && !next.isLast) {
    sizes.push(next.plan.to - next.plan.from);
    publish(group, 600_011, 1);
    next = rangeReads.next(start.session, state, 0);
  }
  assert.deepEqual(sizes, [262_144, 262_144]);
  assert.ok("plan" in next && next.plan.to === 600_011);
  const again = begin(given());
  assert.equal(again.facts.tail, 11);
});

Deno.test("next() gives short stretches while the shard serves a crowd", () => {
  const group = given(), { rangeReads, state } = group.group;
  done(group, appendOf(KEY, "x".repeat(1_000_000)));
  const [first, ...others] = Array.from({ length: CROWD_SESSIONS + 1 }, () => begin(group));
  const nextKib = () => {
    const next = rangeReads.next(first?.session ?? 0, state, 0);
    assert.ok("plan" in next);
    return (next.plan.to - next.plan.from) / 1024;
  };
  assert.equal(nextKib(), 64);
  rangeReads.end(others[0]?.session ?? 0);
  assert.equal(nextKib(), 256);
});

Deno.test("next() gives a stretch again that was not admitted, though it is trimmed meanwhile", () => {
  const group = given();
  const start = begin(group);
  const refuse = () =>
    group.group.rangeReads.next(start.session, group.group.state, 0, () => false);
  for (const offset of [3, 11]) {
    const next = refuse();
    assert.ok("plan" in next && next.plan.from === 0);
    publish(group, offset);
  }
  refuse();
  assert.equal(group.kept.bytes, WORDS_FOOTPRINT);
  assert.equal(rest(group, start), "one|two|three|");
  assert.equal(group.kept.bytes, 0);
});

Deno.test("a publish that is refused, or repeated, leaves nothing kept", () => {
  const group = given();
  const start = begin(group);
  const object = { number: 1, term: 1, length: 9 };
  const command = { type: "publish", key: KEY, contentType: "a/b", object, digest: "d" } as const;
  group.propose({ ...command, offset: 4 });
  group.propose({ ...command, offset: 12 });
  group.propose({ ...command, offset: 3, incarnation: "another" });
  group.turn();
  assert.equal(group.kept.bytes, 0);
  publish(group, 6, 2);
  const once = group.kept.bytes;
  publish(group, 6, 2);
  assert.equal(group.kept.bytes, once);
  assert.equal(rest(group, start), "one|two|three|");
});

for (const type of ["promote", "trim"] as const) {
  Deno.test(`a range read keeps nothing for a pending snapshot, until a ${type} promotes it`, () => {
    const group = given(), set = { id: "/all", version: 1, revision: 1, home: 0 };
    done(group, { type: "open_cursors", ...set, pattern: "**", past: 0, links: [] });
    done(group, { type: "retain", key: KEY, retention: { maxBytes: 8 } });
    const start = begin(group), { incarnation } = start.facts;
    const what = { object: { number: 1, term: 1, length: 9 }, contentType: "a/b", digest: "d" };
    done(group, { type: "publish", key: KEY, offset: 11, ...what, byClient: true });
    assert.equal(group.kept.bytes, 0);
    if (type === "promote") done(group, { type: "close_cursors", id: set.id, revision: 2 });
    done(group, { type, cuts: [{ key: KEY, incarnation, to: type === "trim" ? 3 : 11 }] });
    assert.equal(group.kept.bytes, WORDS_FOOTPRINT);
    assert.equal(rest(group, start), "one|two|three|");
  });
}

Deno.test("the oldest range read is broken off where all keep too much, and keeps nothing", () => {
  const kept = new KeptBytes(2 * WORDS_FOOTPRINT);
  const group = given({ kept });
  const through = begin(group);
  assert.equal(rest(group, through), "one|two|three|");
  const [oldest, second, third] = [begin(group), begin(group), begin(group)];
  publish(group, 11);
  assert.equal(kept.bytes, 2 * WORDS_FOOTPRINT);
  assert.equal(kept.brokenOff, 1);
  assert.match(rest(group, oldest), /bootstrap needs was trimmed/);
  assert.equal(rest(group, second), "one|two|three|");
  group.group.rangeReads.end(third.session);
  assert.equal(kept.bytes, 0);
});

Deno.test("range reads keep as much as those of other owners leave", () => {
  const shared = sharedLimit(3 * WORDS_FOOTPRINT, WORDS_FOOTPRINT);
  const keptBy = (sessions: number): number => {
    const kept = new KeptBytes(2 * WORDS_FOOTPRINT, undefined, shared), group = given({ kept });
    for (let n = 0; n < sessions; n++) begin(group);
    publish(group, 11);
    return kept.bytes / WORDS_FOOTPRINT;
  };
  assert.deepEqual([keptBy(3), keptBy(2)], [2, 1]);
});

Deno.test("next() ends where the stream was deleted or made anew", () => {
  const group = given();
  const start = begin(group);
  done(group, { type: "delete", key: KEY });
  done(group, createOf(KEY));
  done(group, appendOf(KEY, "one two three"));
  assert.match(rest(group, start), /stream was deleted or trimmed/);
  group.group.close();
  assert.match(rest(group, start), /has ended/);
});

Deno.test("next() goes on with another state where that has what it needs", async () => {
  const group = given();
  const [early, late] = [begin(group), begin(group)];
  const { rangeReads } = group.group;
  const take = () => rangeReads.next(late.session, group.group.state, 0);
  take();
  publish(group, 6);
  const import_ = () =>
    GroupState.import(group.group.state.export(), {
      group: 0,
      formation: "f0000000",
      allocate: newSlab,
    });
  group.group.state = await import_();
  assert.equal(rest(group, early), "one|two|three|");
  const behind = begin(group);
  const state = group.group.state;
  publish(group, 11);
  group.group.state = state;
  assert.equal(rest(group, behind), "three|");
});

Deno.test("a range read keeps what is trimmed by an offset behind a gap", async () => {
  const group = given();
  group.group.state = await GroupState.import(group.group.state.export(), {
    group: 0,
    formation: "new",
    recoveredFrom: "f0000000",
    allocate: newSlab,
  });
  done(group, appendOf(KEY, "four"));
  const start = begin(group);
  publish(group, 15 + GAP_BYTES, 1);
  assert.equal(group.kept.bytes, WORDS_FOOTPRINT + 4 + 4 + 80);
  assert.equal(rest(group, start), "one|two|three|four|");
});

Deno.test("tick() ends who is not heard of, and who takes too long", () => {
  const group = given({ ageMsMax: 100_000 });
  const [silent, slow] = [begin(group), begin(group)];
  const { rangeReads } = group.group;
  const startMs = group.clock.monotonicMs();
  rangeReads.tick(startMs + 59_999);
  rangeReads.renew(slow.session, startMs + 59_999);
  rangeReads.tick(startMs + 60_000);
  assert.match(rest(group, silent), /has ended/);
  assert.deepEqual([...rangeReads.keys()], [KEY]);
  rangeReads.tick(startMs + 100_000);
  assert.deepEqual([...rangeReads.keys()], []);
  assert.match(rest(group, slow), /took longer than --bootstrap-max-age/);
});

Deno.test("a range read holds a TTL off, as a live reader does", async () => {
  const group = given();
  done(group, { type: "delete", key: KEY });
  done(group, createOf(KEY, { ttlSeconds: 1 }));
  const start = begin(group);
  await group.clock.run(500);
  group.group.tick();
  assert.deepEqual(group.group.deadlines.takeTouched(), [[KEY]]);
  group.group.rangeReads.end(start.session);
  await group.clock.run(500);
  group.group.tick();
  assert.deepEqual(group.group.deadlines.takeTouched(), []);
});

Deno.test("next() doesn't continue a range read of an earlier process with another one", () => {
  const [before, after] = [1, 2].map((seed) => givenGroup({ seed }));
  assert.ok(before !== undefined && after !== undefined);
  for (const group of [before, after]) {
    for (const command of [openBucketOf("demo"), createOf(KEY)]) done(group, command);
  }
  const old = begin(before);
  begin(after);
  assert.equal(rest(after, old), "the bootstrap has ended");
});
