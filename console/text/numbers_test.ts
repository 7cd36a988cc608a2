import assert from "node:assert/strict";
import { formatAgo, formatDuration, formatMoment, plural } from "./numbers.ts";

Deno.test("formatDuration() has one unit", () => {
  const rows: [ms: number, text: string][] = [
    [12.4, "12 ms"],
    [59_999, "59 s"],
    [60_000, "1 min"],
    [3 * 3_600_000, "3 h"],
    [72 * 3_600_000, "3 days"],
  ];
  for (const [ms, text] of rows) assert.equal(formatDuration(ms), text);
  assert.equal(formatAgo(1000, 1500), "now");
  assert.equal(formatAgo(1000, 6500), "5 s ago");
});

Deno.test("plural() follows the number", () => {
  assert.deepEqual([0, 1, 2000].map((count) => plural(count, "node")), [
    "0 nodes",
    "1 node",
    "2,000 nodes",
  ]);
});

Deno.test("a time has its date unless it is today, and its year unless it is this one", () => {
  const now = new Date(2030, 5, 2, 9).getTime();
  const times = [new Date(2030, 5, 2, 8), new Date(2030, 5, 1, 23), new Date(2028, 5, 2, 8)];
  assert.deepEqual(times.map((at) => formatMoment(at.getTime(), now)), [
    "08:00:00",
    "1 Jun, 23:00",
    "2 Jun 2028",
  ]);
});
