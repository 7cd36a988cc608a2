import assert from "node:assert/strict";
import { type CapturedStream, formatOffset } from "../../../protocol/mod.ts";
import { hasSeen, planFor, sharedLength } from "./plan.ts";
import { formatNote, formatProgress, originOf, type Progress } from "./progress.ts";
import { Conflict, type SourceDescription } from "../source/source.ts";

const NAME = "demo/a";

function described(incarnation: string, tail: number, closed = false): CapturedStream {
  const offsets = [{ incarnation, shift: 0, to: tail }];
  return {
    ...{
      offsets,
      history: offsets,
      as_of: "",
      created_ms: 0,
      written_ms: 0,
      revision: 0,
      scheduled: [],
    },
    ...{ has_own_max_age: false, has_own_max_bytes: false, is_fork: false, has_wakes: false },
    ...{ incarnation, closed, content_type: "text/plain" },
    ...{ first_position: 0, first_offset: formatOffset(0) },
    ...{ tail_position: tail, tail_offset: formatOffset(tail) },
    ...{ has_own_fold: false, has_forks: false, messages_for_later: 0 },
  };
}

Deno.test("planFor() only replaces the copy of a replaced stream in a mirror, and if nobody has used it", () => {
  const progress = formatProgress({
    ...{ origin: originOf("source", NAME), incarnation: "old" },
    ...{ offset: formatOffset(3), skip: 0, tail: 3, closed: false },
  });
  const plan = (present: CapturedStream, { mirrors = true, cluster = "source" } = {}) => {
    const original = {
      description: described("new", 5),
      origin: originOf(cluster, NAME),
      isExact: true,
    };
    return planFor(original, { ...present, progress }, mirrors).is;
  };
  assert.equal(plan(described("copy", 3)), "replace");
  assert.throws(() => plan(described("copy", 4)), Conflict, "somebody has appended");
  assert.throws(() => plan(described("copy", 3, true)), Conflict, "somebody has closed it");
  assert.throws(() => plan(described("copy", 3), { mirrors: false }), Conflict);
  assert.throws(() => plan(described("copy", 3), { cluster: "other" }), Conflict);
});

Deno.test("planFor() doesn't replace a copy on which somebody has scheduled a message", () => {
  const origin = originOf("source", NAME);
  const progress = formatProgress({
    origin,
    incarnation: "old",
    offset: formatOffset(3),
    skip: 0,
    tail: 3,
    closed: false,
  });
  const copy = { ...described("copy", 3), progress, messages_for_later: 1, copied_ms: 7 };
  const trimmed = { ...described("old", 9), first_position: 5, first_offset: formatOffset(5) };
  for (const description of [trimmed, described("new", 5)]) {
    const plan = (written_ms: number) =>
      planFor({ description, origin, isExact: true }, { ...copy, written_ms }, true);
    assert.equal(plan(7).is, "replace");
    assert.throws(() => plan(8), Conflict);
  }
  const description = {
    ...trimmed,
    progress: progress.replace(" old ", " copy "),
    note: formatNote({ writtenMs: 8 }),
  };
  const afterFailback = planFor(
    { description, origin, isExact: true },
    { ...copy, written_ms: 8 },
    true,
  );
  assert.equal(afterFailback.is, "replace");
});

const ORIGIN = originOf("source", NAME);
const LOST = /messages that the source doesn't have/;
const WRITTEN = /somebody has written to the copy/;

/** The progress of a copy that has `tail` bytes of an incarnation. */
function copied(incarnation: string, tail: number, more: Partial<Progress> = {}) {
  const usual = { origin: ORIGIN, offset: formatOffset(tail), skip: 0, closed: false };
  return { progress: formatProgress({ ...usual, incarnation, tail, ...more }) };
}

/** Parses segments such as `a:3 a+100:5`: incarnation, shift and end. */
function segments(text: string) {
  return Array.from(
    text.matchAll(/(\w+)(\+\d+)?:(\d+)/g),
    ([, incarnation = "", shift = 0, to]) => (
      { incarnation, shift: Number(shift), to: Number(to) }
    ),
  );
}

/** Checks the plan for each row, or the reason of its conflict. */
function assertPlans(
  rows: readonly [source: SourceDescription, present: CapturedStream | null, expected: RegExp][],
  { isExact = true, mirrors = false } = {},
): void {
  for (const [at, [description, present, expected]] of rows.entries()) {
    let found: string;
    try {
      const plan = planFor({ description, origin: ORIGIN, isExact }, present, mirrors);
      found = plan.is === "continue" ? `continue ${Number(plan.from.offset)}` : plan.is;
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      found = `${error.kind}: ${error.message}`;
    }
    assert.match(found, expected, `row ${at}: ${found}`);
  }
}

Deno.test("planFor() only overwrites an unrelated stream that has nothing to lose", () => {
  const source = described("s", 5), blank = described("t", 0), taken = /^other: another stream/;
  assertPlans([
    [source, null, /^create$/],
    [source, blank, /^create$/],
    [source, described("s", 9), /^keep$/],
    [source, described("t", 1), taken],
    [source, described("t", 0, true), taken],
    [source, { ...blank, base: {} as CapturedStream["base"] }, taken],
    [source, { ...blank, messages_for_later: 1 }, taken],
    [source, { ...blank, content_type: "a/b" }, taken],
    [source, { ...blank, ...copied("x", 0, { origin: "ff" }) }, /copy of another stream/],
    [source, { ...blank, ...copied("x", 0) }, /source has replaced/],
  ]);
});

Deno.test("planFor() continues an untouched copy, unless the source has lost or deleted its end", () => {
  const copy = { ...described("t", 3), ...copied("s", 3) };
  const closed = { ...described("t", 3, true), ...copied("s", 3, { closed: true }) };
  assertPlans([
    [described("s", 5), copy, /^continue 3$/],
    [described("s", 3), copy, /^continue 3$/],
    [described("s", 2), copy, LOST],
    [{ ...described("s", 5), first_position: 3 }, copy, /^continue 3$/],
    [{ ...described("s", 5), first_position: 4 }, copy, /^replace$/],
    [described("s", 3, true), closed, /^continue 3$/],
    [{ ...described("s", 3, true), tail_offset: formatOffset(103) }, closed, /^continue 3$/],
    [{ ...described("s", 3, true), tail_position: 0 }, closed, /^continue 3$/],
    [described("s", 3), closed, LOST],
    [described("s", 5, true), closed, LOST],
  ]);
});

Deno.test("planFor() only trusts the incarnations of another kind of server within one origin", () => {
  const source = (tail: number) => ({
    ...described("s", tail),
    offsets: undefined,
    history: undefined,
  });
  const foreign = { ...described("t", 3), ...copied("s", 3, { origin: "ff" }) };
  assertPlans([[source(5), foreign, /^continue 3$/]]);
  assertPlans([
    [source(5), foreign, /copy of another stream/],
    [source(5), { ...described("t", 3), ...copied("s", 3) }, /^continue 3$/],
    [source(3), { ...described("t", 4), ...copied("s", 3) }, /^leave$/],
    [source(5), { ...described("t", 4), ...copied("s", 3) }, WRITTEN],
  ], { isExact: false });
});

Deno.test("planFor() never drops what somebody has written to a copy", () => {
  const used = { ...described("t", 4), ...copied("s", 3) };
  assertPlans([
    [described("s", 3), used, /^leave$/],
    [described("s", 5), used, WRITTEN],
    [described("s", 2), used, LOST],
    [described("s", 2), { ...used, ...copied("s", 3, { origin: "ff" }) }, LOST],
    [described("s", 3, true), used, WRITTEN],
    [described("s", 3, true), { ...used, closed: true }, /^leave$/],
    [described("s", 0), { ...used, ...copied("s", 0) }, /^leave$/],
  ], { mirrors: true });
});

Deno.test("a failback continues the old primary if the standby has all its messages", () => {
  const standby = (tail: number, closed = false) => ({
    ...described("s", tail, closed),
    ...copied("t", 3),
  });
  const recovered = (text: string) => ({
    ...standby(5),
    offsets: segments(text),
    tail_offset: formatOffset(205),
  });
  const mirrored = (tail: number) => ({ ...described("t", tail), ...copied("earlier", tail) });
  assertPlans([
    [standby(5), described("t", 3), /^continue 3$/],
    [recovered("s:3 s+100:4 s+200:5"), described("t", 3), /^continue 103$/],
    [recovered("s:1 s+100:2 s+200:3"), described("t", 3), /^continue 203$/],
    [standby(5), described("t", 4), /both sides/],
    [standby(3, true), described("t", 3, true), /^continue 3$/],
    [standby(3), described("t", 3, true), /^leave$/],
    [standby(5, true), described("t", 3, true), /both sides/],
    [standby(5), mirrored(3), /^continue 3$/],
    [standby(5), mirrored(4), /^replace$/],
  ], { mirrors: true });
});

Deno.test("a failback only replaces an old primary whose extra messages are all deliveries", () => {
  const standby = { ...described("s", 5), ...copied("t", 3), note: formatNote({ writtenMs: 7 }) };
  const old = (ms: number, tail: number) => ({
    ...described("t", 4),
    before_deliveries: { ms, tail },
  });
  assertPlans([
    [standby, old(7, 3), /^replace$/],
    [standby, old(8, 3), /both sides/],
    [standby, old(7, 4), /both sides/],
    [{ ...standby, copied_ms: 0 }, old(7, 3), /both sides/],
    [{ ...standby, ...copied("t", 4) }, old(7, 3), /^continue 4$/],
    [{ ...standby, ...copied("x", 3), history: segments("t:3 s:5") }, old(7, 3), WRITTEN],
  ]);
  assert.deepEqual([7, 8].map((ms) => hasSeen(standby, old(ms, 3))), [true, false]);
  assert.equal(hasSeen({ ...standby, ...copied("x", 3) }, old(7, 3)), false);
  assert.equal(
    hasSeen({ ...standby, note: "" }, { ...described("t", 3), written_ms: undefined }),
    false,
  );
});

Deno.test("sharedLength() ends where lineages part, or where a recovery has cut the original", () => {
  const rows = [
    ["a:3 b:9", "a:5", 3],
    ["a:3 b:9", "a:3 b:7 c:8", 7],
    ["a:3 a+100:9", "a:3 a+200:9", 3],
    ["a:3", "a:5", 3],
    ["a:3", "b:3", undefined],
    ["", "a:3", undefined],
    ["", "", undefined],
  ] as const;
  for (const [first, second, length] of rows) {
    const one = { ...described("s", 9), history: segments(first) };
    const other = { ...described("t", 9), history: segments(second) };
    assert.deepEqual([sharedLength(one, other), sharedLength(other, one)], [length, length], first);
  }
  const original = { ...described("s", 9), offsets: segments("s:2 s+100:4 s+105:9") };
  const copy = (offset: number, skip = 0) => ({
    ...described("t", 6),
    ...copied("s", 6, { offset: formatOffset(offset), skip }),
  });
  const copies = [copy(6), copy(106), copy(104, 2), copy(111), {
    ...copy(111),
    history: segments("s:1"),
  }];
  assert.deepEqual(copies.map((one) => sharedLength(one, original)), [2, 4, 4, 6, 6]);
});
