import assert from "node:assert/strict";
import { replacedOf } from "./retention.ts";

const MINUTE = 60_000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;

/** Makes backups for 40 days, and deletes old ones after each. Returns the ages of the others. */
function agesAfter(intervalMs: number, retentionMs: number): number[] {
  let times: number[] = [], nowMs = 0;
  for (; nowMs < 40 * DAY + 5.5 * HOUR; nowMs += intervalMs) {
    times.unshift(nowMs);
    const backups = times.map((ms) => ({
      id: `${ms}`,
      madeMs: ms,
      ageMs: nowMs - ms,
      retentionMs,
    }));
    const replaced = replacedOf(backups);
    times = times.filter((ms) => !replaced.includes(`${ms}`));
  }
  return times.map((ms) => nowMs - intervalMs - ms);
}

Deno.test("replacedOf() leaves the last three backups without a retention", () => {
  assert.deepEqual(agesAfter(HOUR, 0), [0, HOUR, 2 * HOUR]);
});

Deno.test("replacedOf() leaves a backup for each hour of a day, and for each day of the retention", () => {
  const ages = agesAfter(7 * MINUTE, 30 * DAY);
  assert.equal(ages.length, 3 + 24 + 29);
  for (const [at, age] of ages.entries()) {
    const gapMs = (ages[at + 1] ?? 30 * DAY) - age;
    assert.ok(gapMs > 0 && gapMs <= (age < 23 * HOUR ? HOUR : DAY) + 7 * MINUTE, `after ${age}`);
  }
});

Deno.test("replacedOf() leaves all backups of the retention if they are rare", () => {
  assert.deepEqual(agesAfter(2 * DAY, 9 * DAY), [0, 2, 4, 6, 8].map((days) => days * DAY));
});
