import assert from "node:assert/strict";
import { TERM_STARTS_MAX } from "../../protocol/mod.ts";
import { formatNote, formatProgress } from "./target/progress.ts";
import { hasLostPosition, lossIn, lossOfOriginal } from "./rollback.ts";
import type { SourceDescription } from "./source/source.ts";

/** Group 1 has entries up to index 4 and time 100, and from index 5 and time 200 on. */
const LOGS = { cursor: "p~9~9", terms: [[], [{ index: 5, ms: 200, previous_ms: 100 }]] };

Deno.test("hasLostPosition() finds an index that a later term has reused", () => {
  const cases = [
    ["p~9~4", 150, false],
    ["p~9~5", 199, true],
    ["p~9~5", 200, false],
    ["p~a~4", 150, true],
    ["other~z~z", 150, false],
    ["", 0, false],
  ] as const;
  for (const [position, ms, isLost] of cases) {
    assert.equal(hasLostPosition(LOGS, position, ms), isLost, `${position} at ${ms}`);
  }
});

Deno.test("hasLostPosition() doesn't trust a position from before all remembered terms", () => {
  const starts = Array.from({ length: TERM_STARTS_MAX }, (_, at) => (
    { index: 10 + at, ms: 1_000 + at, previous_ms: 999 + at }
  ));
  const logs = { cursor: "p~zz", terms: [starts] };
  assert.deepEqual([999, 1_000].map((ms) => hasLostPosition(logs, "p~1", ms)), [true, false]);
});

/** A copy of an incarnation, whose last write was at a time of its cluster. */
function copyOf(incarnation: string, writtenMs?: number, more: object = {}): SourceDescription {
  const progress = { origin: "0", incarnation, offset: "0", skip: 0, tail: 0, closed: false };
  const fields = { progress: formatProgress(progress), note: formatNote({ writtenMs }) };
  return { incarnation: "s.0.1", ...fields, ...more } as SourceDescription; // all that is used
}

Deno.test("lossOfOriginal() tells a lost stream from a deleted one, if the logs reach back", () => {
  const cases = [
    ["p.1.5", 150, "creation"],
    ["p.1.a", 300, "creation"],
    ["p.1.4", 150, "writes"],
    ["p.1.5", 200, "nothing"],
    ["p.1.4", 100, undefined],
    ["p.1.5", undefined, undefined],
    ["p.0.5", 150, undefined],
    ["", 150, undefined],
  ] as const;
  for (const [incarnation, ms, loss] of cases) {
    assert.equal(lossOfOriginal(LOGS, copyOf(incarnation, ms)), loss, `${incarnation} at ${ms}`);
  }
});

Deno.test("lossIn() counts the delivery of a scheduled message as a write, on both sides", async () => {
  const before_deliveries = { ms: 100, tail: 0 };
  const original = { incarnation: "p.1.2", written_ms: 300, term_ms: 200, before_deliveries };
  for (const times of [{ writtenMs: 150 }, { writtenMs: 100, deliveredMs: 150 }]) {
    const copy = copyOf("p.1.2", 0, { note: formatNote(times) });
    const loss = await lossIn(original as SourceDescription, copy, () => Promise.resolve(LOGS));
    assert.equal(loss, "diverged");
  }
});

Deno.test("lossIn() finds lost writes, until a copy in the other direction brings them back", async () => {
  const loss = (written_ms: number, copiedMs: number, more: object = {}) =>
    lossIn(
      { ...more, incarnation: "p.1.2", written_ms, term_ms: 200 } as SourceDescription,
      copyOf("p.1.2", copiedMs, { copied_ms: 7_000 }),
      () => Promise.resolve(LOGS),
    );
  assert.equal(await loss(100, 150), "behind");
  assert.equal(await loss(300, 150), "diverged");
  assert.equal(await loss(300, 150, copyOf("s.0.1", 6_999)), "diverged");
  assert.equal(await loss(300, 150, copyOf("s.0.1", 7_000)), undefined);
  for (const ms of [100, 200, 300]) assert.equal(await loss(300, ms), undefined);
});
