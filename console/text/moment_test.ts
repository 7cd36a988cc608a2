import assert from "node:assert/strict";
import { sinceOf } from "./moment.ts";

Deno.test("a day begins at midnight in the reader's time zone", () => {
  assert.equal(sinceOf("2030-01-31", new Date()), sinceOf("2030-01-31 00:00", new Date()));
});

Deno.test("sinceOf() understands times as people write them", () => {
  const now = new Date(2030, 0, 31, 14, 0);
  const at = (day: number, hour: number, minute: number, second = 0) =>
    new Date(2030, 0, day, hour, minute, second).toISOString();
  assert.equal(sinceOf("13:05", now), at(31, 13, 5));
  assert.equal(sinceOf(" 9:05:30", now), at(31, 9, 5, 30));
  assert.equal(sinceOf("14:05", now), at(30, 14, 5), "yesterday");
  assert.equal(sinceOf("2030-01-02 03:04", now), at(2, 3, 4));
  assert.equal(sinceOf("2030-01-02T03:04:05Z", now), "2030-01-02T03:04:05.000Z");
  assert.equal(sinceOf("10 m", now), "10m");
  for (const text of ["", "17", "soon", "14:5", "2030-99-01", "5 apples"]) {
    assert.equal(sinceOf(text, now), undefined, text);
  }
});
