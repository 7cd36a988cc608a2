import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { Pace, PACE_MS } from "./pace.ts";

Deno.test("Pace.round() never lets a lone answer wait", async () => {
  const clock = new SimClock();
  const [pace, answer] = [new Pace(clock), {}];
  for (let token = 0; token < 50; token++) {
    assert.equal(pace.round(answer), undefined);
    await clock.run(1);
  }
});

Deno.test("Pace.round() lets answers append together while several have tokens", async () => {
  const clock = new SimClock();
  const pace = new Pace(clock);
  const startMs = clock.monotonicMs();
  const times: number[] = [];
  for (let token = 0; token < 4; token++) {
    Promise.resolve(pace.round({})).then(() => times.push(clock.monotonicMs() - startMs));
    await Promise.resolve();
    await clock.run(2);
  }
  await clock.run(2 * PACE_MS);
  assert.deepEqual(times, [0, PACE_MS, PACE_MS, PACE_MS]);
  assert.equal(pace.round({}), undefined, "after a pause, nobody waits");
});
