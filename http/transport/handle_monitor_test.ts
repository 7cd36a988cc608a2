import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { FileHandleMonitor } from "./handle_monitor.ts";

/** A watch for handles that the test opens, with the number of its checks. */
function given(max: number) {
  const clock = new SimClock();
  const state = { open: 0, looks: 0 };
  const watch = new FileHandleMonitor(clock, () => {
    state.looks++;
    return { open: state.open, max };
  });
  const later = () => clock.run(500);
  return { watch, state, later };
}

Deno.test("FileHandleMonitor reserves an eighth of the handles, but at most 256", async () => {
  for (const [max, reserve] of [[160, 20], [1_024, 128], [1_000_000, 256]] as const) {
    const { watch, state, later } = given(max);
    state.open = max - reserve;
    assert.equal(watch.scarce, false, String(max));
    state.open++;
    await later();
    assert.equal(watch.scarce, true, String(max));
    state.open--;
    await later();
    assert.equal(watch.scarce, false, String(max));
  }
});

Deno.test("FileHandleMonitor checks every half second, and on every fourth request", async () => {
  const { watch, state, later } = given(160);
  for (let asked = 0; asked < 160; asked++) assert.equal(watch.scarce, false);
  assert.equal(state.looks, 40);
  await later();
  assert.equal(watch.scarce, false);
  assert.equal(state.looks, 41);
});

Deno.test("FileHandleMonitor checks less often if a check takes long", () => {
  let nowMs = 0;
  let looks = 0;
  const clock = Object.assign(new SimClock(), { monotonicMs: () => nowMs });
  const watch = new FileHandleMonitor(clock, () => {
    looks++;
    nowMs += 20;
    return { open: 1, max: 1_000_000 };
  });
  for (; nowMs < 100_000; nowMs++) assert.equal(watch.scarce, false);
  assert.ok(looks > 40 && looks <= 50, `${looks} looks`);
});

Deno.test("FileHandleMonitor keeps the reserve if checks take long and many clients come at once", () => {
  let nowMs = 0;
  let open = 30;
  const clock = Object.assign(new SimClock(), { monotonicMs: () => nowMs });
  // On a busy machine, any check can take this long.
  const watch = new FileHandleMonitor(clock, () => {
    nowMs += 20;
    return { open, max: 160 };
  });
  while (!watch.scarce && open < 160) open++;
  assert.ok(open > 140 && open <= 144, `${open} are open`);
});

Deno.test("FileHandleMonitor never reports scarce handles if the system doesn't tell", () => {
  assert.equal(new FileHandleMonitor(new SimClock(), () => undefined).scarce, false);
});
