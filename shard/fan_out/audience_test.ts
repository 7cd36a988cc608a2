import assert from "node:assert/strict";
import { fanOutOf } from "../../tests/fixtures/fan_out.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { Audience } from "./audience.ts";
import { FanOut } from "./fan_out.ts";

const KIB = 1024;

/** An audience whose items are texts. A reader is the list of its batches. */
function audienceOf(fanOut: FanOut, size: number) {
  const audience: Audience<string[], string> = new Audience(fanOut, {
    serve(reader, unseen) {
      fanOut.chargeWrite(0);
      reader.push(audience.latest(unseen).map((item) => item.trim()).join(""));
    },
    bytesOf: (item) => item.length,
  });
  const readers = Array.from({ length: size }, (): string[] => []);
  return { audience, readers, seats: readers.map((reader) => audience.add(reader)) };
}

Deno.test("Audience gives each reader everything that is new at its own turn", async () => {
  const clock = new SimClock(), fanOut = fanOutOf(clock);
  const { audience, readers } = audienceOf(fanOut, 1_000);
  audience.publish("a");
  assert.deepEqual(readers.flat(), []);
  await clock.step();
  const served = readers.flat().length;
  assert.ok(served > 0 && served <= 64, `${served} in one slice`);
  audience.publish("b");
  audience.publish("c");
  await clock.run(0);
  const expected = readers.map((_, at) => at < served ? ["a", "bc"] : ["abc"]);
  assert.deepEqual(readers, expected);
  assert.deepEqual([audience.retained, fanOut.retainedBytes], [[], 0]);
});

Deno.test("Audience skips readers that leave, and serves those that join, during a sweep", async () => {
  const clock = new SimClock();
  const { audience, readers, seats } = audienceOf(fanOutOf(clock), 200);
  audience.publish("a");
  await clock.step();
  for (const seat of [seats[0], seats[199]]) audience.remove(seat ?? assert.fail());
  const late: string[] = [];
  audience.add(late);
  audience.publish("b");
  await clock.run(0);
  assert.deepEqual([readers[0], readers[199], late], [["a"], [], ["b"]]);
  assert.ok(readers.slice(1, -1).every((reader) => reader.join("") === "ab"));
});

Deno.test("Audience drops its oldest items above its own limit, and above the shard's", async () => {
  const clock = new SimClock(), fanOut = fanOutOf(clock, 1_200 * KIB);
  const [first, second, small] = [1, 1, 1].map((size) => audienceOf(fanOut, size));
  for (const letter of "abcdef") first?.audience.publish(letter.padEnd(300 * KIB));
  for (const letter of "abc") second?.audience.publish(letter.padEnd(290 * KIB));
  small?.audience.publish("a".padEnd(16 * KIB));
  assert.ok(fanOut.retainedBytes <= (1_200 + 32) * KIB);
  await clock.run(0);
  assert.deepEqual([first, second, small].map((one) => one?.readers[0]), [["def"], ["c"], ["a"]]);
  assert.equal(fanOut.retainedBytes, 0);
});

Deno.test("Audience reports a reader that throws, and serves the others", async () => {
  const clock = new SimClock(), errors: string[] = [];
  const fanOut = new FanOut(clock, ({ message }) => errors.push(message));
  const { audience, readers } = audienceOf(fanOut, 2);
  Object.freeze(readers[0]);
  audience.publish("a");
  await clock.run(0);
  assert.deepEqual([errors.length, readers], [1, [[], ["a"]]]);
});
