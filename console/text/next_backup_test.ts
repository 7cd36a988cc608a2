import assert from "node:assert/strict";
import { nextBackup } from "./next_backup.ts";

const NOW_MS = Date.UTC(2030, 0, 31), MINUTE = 60_000;
const FOLLOWER = { failing: false, interval_ms: 60 * MINUTE, due_ms: null };

function textAt(lateMs: number, failing = false): string {
  return nextBackup([FOLLOWER, { ...FOLLOWER, failing, due_ms: NOW_MS - lateMs }], NOW_MS).text;
}

Deno.test("nextBackup() uses the node that makes the backups", () => {
  assert.match(textAt(-5 * MINUTE), /^The next backup is due in 5 min, on 3\d Jan 2030/);
  assert.equal(nextBackup([FOLLOWER], NOW_MS).text, "The time of the next backup isn't known yet.");
});

Deno.test("nextBackup() gives a backup a minute, unless it has failed", () => {
  assert.equal(textAt(20_000), "The next backup is due now.");
  assert.equal(textAt(20_000, true), "The next backup is overdue by 20 s.");
  assert.equal(textAt(2 * MINUTE), "The next backup is overdue by 2 min.");
});
