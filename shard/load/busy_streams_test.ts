import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { BusyStreams } from "./busy_streams.ts";
import type { Feeds } from "../feeds.ts";

/** Only the part that is used here. */
const feeds = { readers: () => new Map([["demo/read", 3]]) } as unknown as Feeds;

Deno.test("BusyStreams counts appends while somebody asks", async () => {
  const clock = new SimClock();
  const busy = new BusyStreams(clock, feeds);
  const append = async (perSecond: number, seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      for (let n = 0; n < perSecond; n++) busy.add("demo/a", 10);
      await clock.run(1_000);
    }
  };
  await append(9, 1);
  assert.equal(busy.report(clock.wallMs()), undefined);
  await append(2, 4);
  const read = { stream: "demo/read", appends_per_second: 0, bytes_per_second: 0, live_readers: 3 };
  assert.deepEqual(busy.report(clock.wallMs()), [
    { stream: "demo/a", appends_per_second: 2, bytes_per_second: 20, live_readers: 0 },
    read,
  ]);
  // The rate follows after a while.
  for (let n = 0; n < 4; n++) {
    await append(7, 5);
    busy.report(clock.wallMs());
  }
  await append(7, 1);
  assert.equal(busy.report(clock.wallMs())?.[0]?.appends_per_second, 7);
  await clock.run(60_000);
  assert.equal(busy.report(clock.wallMs()), undefined);
});
