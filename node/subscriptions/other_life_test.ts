import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { OtherLife } from "./other_life.ts";

Deno.test("isKnown asks the store until it has an answer", async () => {
  const clock = new SimClock();
  const results = [new Error("no connection"), "own"];
  const users = {
    life: undefined as string | undefined,
    older: undefined,
    refresh() {
      const result = results.shift();
      if (typeof result !== "string") return Promise.reject(result);
      users.life = result;
      return Promise.resolve();
    },
  };
  const other = new OtherLife(users, clock);
  assert.equal(other.isKnown, false);
  await clock.until(pause(clock, 1_000));
  assert.equal(other.isKnown, false);
  assert.equal(results.length, 1, "it waits before it asks again");
  await clock.until(pause(clock, 5_000));
  assert.equal(other.isKnown, false);
  await clock.until(pause(clock, 1));
  assert.equal(other.isKnown, true);
  assert.equal(new OtherLife(undefined, clock).isKnown, true, "nobody else can use the store");
  other.stop();
});
