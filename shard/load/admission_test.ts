import assert from "node:assert/strict";
import {
  Admission,
  APPEND_WAIT_MS_MAX,
  IN_FLIGHT_MAX,
  IN_FLIGHT_MIN,
  LARGE_BYTES_MAX,
  LARGE_MS_MAX,
  WINDOW_MIN,
  type Write,
} from "./admission.ts";

/** Starts writes while there is room, and returns them. */
function fill(admission: Admission, group: number, bytes = 1, nowMs = 0): Write[] {
  const started: Write[] = [];
  for (let write; admission.hasRoom(write = { group, bytes }, nowMs); started.push(write)) {
    admission.enter(write, nowMs);
  }
  return started;
}

/** Keeps group 0 as busy as possible for some round trips. Returns the size of the last. */
function saturate(admission: Admission, rounds: number, tookMs: number): number {
  let writes: Write[] = [];
  for (let round = 0; round < rounds; round++) {
    writes = fill(admission, 0);
    for (const write of writes) admission.leave(write, tookMs);
  }
  return writes.length;
}

Deno.test("a group's window grows while its writes are in time, and shrinks when they aren't", () => {
  const admission = new Admission();
  assert.equal(saturate(admission, 1, APPEND_WAIT_MS_MAX), IN_FLIGHT_MIN);
  assert.equal(saturate(admission, 20, APPEND_WAIT_MS_MAX), IN_FLIGHT_MAX / 2);
  assert.equal(saturate(admission, 8, APPEND_WAIT_MS_MAX + 1), IN_FLIGHT_MIN);
  assert.equal(admission.facts().now, 0);
});

Deno.test("a window doesn't grow while it is hardly used", () => {
  const admission = new Admission(), write = { group: 0, bytes: 1 };
  for (let n = 0; n < 2 * IN_FLIGHT_MIN; n++) {
    admission.enter(write, 0);
    admission.leave(write, 1);
  }
  assert.equal(fill(admission, 0).length, IN_FLIGHT_MIN);
});

Deno.test("a group whose writes never finish leaves room for other groups", () => {
  for (const rounds of [0, 30]) {
    const admission = new Admission();
    saturate(admission, rounds, 1);
    fill(admission, 0);
    assert.equal(fill(admission, 1).length, WINDOW_MIN);
  }
});

Deno.test("large writes hold back large ones for a while, and never a small one", () => {
  const admission = new Admission(), bytes = LARGE_BYTES_MAX / 4;
  const [first, ...others] = fill(admission, 0, bytes);
  assert.equal(others.length, 3);
  assert.equal(admission.hasAmpleRoom(1), true);
  admission.leave(first as Write, 1);
  assert.equal(fill(admission, 1, bytes).length, 1);
  assert.equal(fill(admission, 1, bytes, LARGE_MS_MAX - 1).length, 0);
  assert.equal(fill(admission, 1, 8 * LARGE_BYTES_MAX, LARGE_MS_MAX).length, 2);
});

Deno.test("large writes don't overlap while several callers share a busy core", () => {
  const admission = new Admission(), write = { group: 0, bytes: 1 << 20 };
  const hasRoom = () => [false, true].map((isShared) => admission.hasRoom(write, 0, isShared));
  admission.enter(write, 0);
  assert.deepEqual(hasRoom(), [true, true]);
  admission.tick(20);
  assert.deepEqual(hasRoom(), [true, false]);
  admission.leave(write, 1);
  assert.deepEqual(hasRoom(), [true, true]);
});
