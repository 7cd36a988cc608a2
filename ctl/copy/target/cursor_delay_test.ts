import assert from "node:assert/strict";
import { CursorDelay } from "./cursor_delay.ts";
import type { SourceDescription } from "../source/source.ts";

/** Returns what is stored in the last round. In each, a stream begins somewhere, and has a cursor. */
async function storedAfter(...rounds: (readonly [first: number, position: number])[]) {
  const delay = Object.assign(new CursorDelay(), { isEnabled: true });
  let stored;
  for (const [first_position, position] of rounds) {
    delay.beginRound();
    await delay.endRound(() => {
      const stream = { incarnation: "a", first_position } as SourceDescription; // all that is read
      const cursor = { subscription: "/bot", version: 1, position, letters: [], adopted: [] };
      const [one] = delay.substitute("jobs/a", stream, [cursor]) ?? [];
      stored = [one?.position, one?.skips_snapshot];
      return Promise.resolve();
    });
  }
  return stored;
}

Deno.test("a delayed cursor only gets the snapshot if the source's own cursor was before it", async () => {
  assert.deepEqual(await storedAfter([4, 4]), [0, true]);
  assert.deepEqual(await storedAfter([4, 0]), [0, false]);
  assert.deepEqual(await storedAfter([0, 2], [4, 4]), [2, true]);
  assert.deepEqual(await storedAfter([0, 2], [4, 3]), [2, false]);
  assert.deepEqual(await storedAfter([4, 0], [4, 4]), [0, false]);
});
