import assert from "node:assert/strict";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { Isolation } from "./isolation.ts";
import type { Lease } from "./lease.ts";

const newLease = () => ({ durationMs: 30_000, isAbandoned: false }) as Lease;

function run(isolation: Isolation, time: VirtualTime, ms: number, lease = newLease()): void {
  isolation.enter(lease);
  time.sleep(ms);
  isolation.leave(lease);
}

/** Returns a process in which a suspect has just run for ten seconds. */
function afterSuspect(time: VirtualTime): Isolation {
  const isolation = new Isolation(), lease = newLease();
  assert.ok(isolation.reserve(lease, "first"));
  assert.ok(!isolation.reserve(newLease(), "second"));
  run(isolation, time, 10_000, lease);
  return isolation;
}

Deno.test("waiting jobs get as much time as the last suspect had, and no more", () => {
  using time = new VirtualTime();
  const isolation = afterSuspect(time);
  for (let seconds = 0; seconds < 10; seconds++) {
    assert.ok(!isolation.reserve(newLease(), "second") && !isolation.isReserved);
    run(isolation, time, 1_000);
  }
  assert.ok(isolation.reserve(newLease(), "second"));
});

Deno.test("the next suspect runs after one pause if no job waits", () => {
  using time = new VirtualTime();
  const isolation = afterSuspect(time);
  assert.ok(!isolation.reserve(newLease(), "second"));
  assert.equal(isolation.pauseMs, 1_000);
  assert.ok(isolation.reserve(newLease(), "second"));
});

Deno.test("the next suspect waits while others come, since jobs can be queued behind them", () => {
  using time = new VirtualTime();
  const isolation = afterSuspect(time);
  for (const key of ["second", "third", "second", "fourth", "second"]) {
    assert.ok(!isolation.reserve(newLease(), key));
  }
  assert.ok(isolation.reserve(newLease(), "fourth"));
});

Deno.test("a busy process first leaves a suspect to others, and then makes room for it", () => {
  using time = new VirtualTime();
  const isolation = new Isolation();
  isolation.enter(newLease());
  assert.ok(!isolation.reserve(newLease(), "first"));
  time.sleep(3_000);
  assert.ok(isolation.reserve(newLease(), "first") && isolation.isReserved);
});
