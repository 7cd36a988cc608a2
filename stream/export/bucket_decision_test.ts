import assert from "node:assert/strict";
import type { BucketPhase } from "../commands.ts";
import { type BucketRecord, decideBucket, indexAfter } from "./bucket_decision.ts";

const HOME = 0;
const GROUP_COUNT = 3;

function recordOf(phase: BucketPhase) {
  return (group: number, version: number, rest: Partial<BucketRecord> = {}): BucketRecord => ({
    id: "demo",
    group,
    phase,
    version,
    streams: 0,
    isChanging: false,
    groups: undefined,
    ...rest,
  });
}

const open = recordOf("open");
const closed = recordOf("closed");

const ROWS: [when: string, records: BucketRecord[], decision: string][] = [
  ["it is open in all groups", [open(HOME, 4), open(1, 4), open(2, 4)], "keeps open 4"],
  ["it has no list of groups, and one lacks it", [open(HOME, 4), open(1, 4)], "sets open 6"],
  ["it is open in a listed group", [open(HOME, 4, { groups: [1] }), open(1, 5)], "keeps open 5"],
  ["a listed group lacks it", [open(HOME, 4, { groups: [1] })], "keeps open 4"],
  ["it is open in another group", [open(HOME, 4, { groups: [1] }), open(2, 5)], "sets open 6"],
  ["an earlier bucket is closed", [open(HOME, 4, { groups: [] }), closed(1, 2)], "keeps open 4"],
  ["its delete is newer", [open(HOME, 4, { groups: [1] }), closed(1, 8)], "sets closed 10"],
  ["it is deleted, but has streams", [closed(HOME, 8), open(1, 4, { streams: 1 })], "sets open 10"],
  ["only its home group lacks it", [open(1, 4), open(2, 4)], "sets open 6"],
  ["only a tombstone is left", [closed(1, 8)], "keeps closed 8"],
  ["a change is unfinished", [closed(HOME, 8, { isChanging: true })], "sets closed 10"],
];

for (const [when, records, expected] of ROWS) {
  Deno.test(`decideBucket() ${expected} when ${when}`, () => {
    const { isAgreed, phase, version } = decideBucket(records, HOME, GROUP_COUNT);
    assert.equal(`${isAgreed ? "keeps" : "sets"} ${phase} ${version}`, expected);
  });
}

Deno.test("indexAfter() returns an index whose first version is higher", () => {
  assert.deepEqual([0, 1, 2, 3, 4].map(indexAfter), [1, 2, 2, 3, 3]);
});
