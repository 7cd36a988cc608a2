/** State about running work, when the clock jumps or a timer stays silent. */

import assert from "node:assert/strict";
import { mock } from "node:test";
import { Running } from "../../adapters/ai/backend/running.ts";

Deno.test("a jump of the clock deletes no entry, but a timer that stays silent does", () => {
  using cleanup = new DisposableStack();
  cleanup.defer(() => mock.restoreAll());
  let nowMs = 0;
  mock.method(Date, "now", () => nowMs);
  const ticks: (() => void)[] = [];
  cleanup.adopt(setInterval, (original) => Reflect.set(globalThis, "setInterval", original));
  Reflect.set(globalThis, "setInterval", (tick: () => void) => void ticks.push(tick));
  const running = new Running<string, string>();
  const add = (name: string) => running.set(name, name);
  add("live");
  add("cut off");

  nowMs += 120_000;
  add("second");
  assert.deepEqual(running.values(), ["live", "cut off", "second"]);

  ticks[0]?.();
  nowMs += 10_000;
  add("third");
  assert.deepEqual(running.values(), ["live", "second", "third"]);
});
