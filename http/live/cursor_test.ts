import assert from "node:assert/strict";
import * as fc from "fast-check";
import { type Cursor, cursorAfter, isMarked, markedCursorAfter, parseCursor } from "./cursor.ts";

const EPOCH_MS = Date.UTC(2024, 9, 9);

Deno.test("cursorAfter() counts intervals of 20 s from the protocol's epoch", () => {
  assert.equal(cursorAfter(undefined, EPOCH_MS), 0);
  assert.equal(cursorAfter(undefined, EPOCH_MS + 19_999), 0);
  assert.equal(cursorAfter(undefined, EPOCH_MS + 20_000), 1);
  assert.equal(cursorAfter(undefined, EPOCH_MS + 86_400_000), 4_320);
});

Deno.test("cursorAfter() returns the current interval if the client's cursor is lower", () => {
  assert.equal(cursorAfter(3, EPOCH_MS + 100_000), 5);
  assert.equal(cursorAfter(4, EPOCH_MS + 100_000), 5);
});

Deno.test("cursorAfter() adds 1 to any other cursor", () => {
  for (const client of [5, 6, 1_000_000]) {
    assert.equal(cursorAfter(client, EPOCH_MS + 100_000), client + 1);
  }
});

Deno.test("parseCursor() reads cursors of other servers, and the next one is higher", () => {
  const now = EPOCH_MS + 100_000;
  const rows = [["00000000000000000003", "5"], ["1728432000000000000", "1728432000000000001"]];
  for (const [text = "", next] of [...rows, ["99999999999999999999", "100000000000000000000"]]) {
    assert.equal(String(cursorAfter(parseCursor(text), now)), next);
  }
  for (const text of ["", "abc", "-5", "1.5", "1".repeat(65)]) {
    assert.equal(parseCursor(text), undefined, text);
  }
});

const MARK = 1_234;
const NOW_MS = Date.UTC(2026, 11, 31);

Deno.test("markedCursorAfter() is higher than any cursor, and has the mark", async () => {
  const clients = fc.bigInt({ min: 0n, max: 10n ** 30n }).map((big) => parseCursor(`${big}`));
  const times = fc.integer({ min: 0, max: 2 * NOW_MS });
  await fc.assert(fc.property(clients, times, fc.maxSafeNat(), (client, wallMs, position) => {
    const cursor = markedCursorAfter(client, MARK, wallMs, position);
    assert.ok(client !== undefined && cursor > client && isMarked(cursor, MARK));
    const again = markedCursorAfter(cursor, MARK, wallMs, position);
    assert.ok(again > cursor, "an empty response raises it, too");
  }));
});

Deno.test("markedCursorAfter() gives all readers the same cursor after one more byte", () => {
  const afterTimeouts = (count: number): Cursor | undefined => {
    let cursor: Cursor | undefined;
    for (let n = 0; n < count; n++) cursor = markedCursorAfter(cursor, MARK, NOW_MS, 7);
    return cursor;
  };
  // 0.6.0 added up to 180 to the interval with each response, and there were at most 7 with data.
  const interval = cursorAfter(undefined, NOW_MS) as number;
  const released = [0, 180, 7 * 180].map((steps) => parseCursor(`${interval + steps}00001234`));
  const clients = [...[0, 1, 2, 200].map(afterTimeouts), ...released, interval];
  const cursors = clients.map((client) => markedCursorAfter(client, MARK, NOW_MS, 8));
  assert.equal(new Set(cursors).size, 1);
});
