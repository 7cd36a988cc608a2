import assert from "node:assert/strict";
import { isOldCopy, type ProcessRun, withRun } from "./runs.ts";

/** The runs of data that was used by these processes, each at one time. */
const used = (...runs: [id: string, atMs: number][]): readonly ProcessRun[] =>
  runs.reduce<readonly ProcessRun[]>((all, [id, atMs]) => withRun(all, id, atMs), []);
const last = (runs: readonly ProcessRun[]) => runs.at(-1) as ProcessRun;

Deno.test("isOldCopy() recognizes a copy from before the last write of the same run", () => {
  const copy = used(["a", 1]);
  const now = withRun(copy, "a", 5);
  assert.equal(isOldCopy(withRun(copy, "b", 9), last(now)), true);
  assert.equal(isOldCopy(withRun(now, "b", 9), last(now)), false);
});

Deno.test("isOldCopy() recognizes a copy from before a later run, even if it has more writes", () => {
  const copy = used(["a", 1]);
  const now = withRun(copy, "b", 5);
  const continued = withRun(withRun(copy, "c", 8), "c", 9);
  assert.equal(isOldCopy(continued, last(now)), true);
  assert.equal(isOldCopy(now, last(continued)), true);
});

Deno.test("isOldCopy() recognizes a copy from before the first run that was noted", () => {
  assert.equal(isOldCopy(used(["b", 9]), last(used(["a", 1]))), true);
});

Deno.test("isOldCopy() knows nothing about runs that are forgotten", () => {
  const first = used(["a", 1]);
  const many = Array.from({ length: 20 }, (_, n) => n)
    .reduce((runs, n) => withRun(runs, `r${n}`, n + 2), first);
  assert.equal(many.length, 16);
  assert.equal(isOldCopy(many, last(first)), false);
});

Deno.test("withRun() counts on if the clock was set back", () => {
  const runs = used(["a", 100], ["b", 50], ["b", 60]);
  assert.deepEqual(runs.map(({ wroteMs }) => wroteMs), [100, 102]);
});
