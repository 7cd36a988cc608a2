import assert from "node:assert/strict";
import { type CapturedStream, formatOffset } from "../../protocol/mod.ts";
import { planFor } from "./plan.ts";
import { formatNote, formatProgress, originOf } from "./progress.ts";
import { Conflict } from "./source.ts";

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
