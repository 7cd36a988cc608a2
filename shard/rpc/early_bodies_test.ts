import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import {
  BODY_ACCEPTED,
  bodyMessage,
  EarlyBodies,
  groupOfBody,
  noCommandMessage,
} from "./early_bodies.ts";

const BODY = new Uint8Array(300_000).map((_, at) => at % 251);

function messageOf(clock: SimClock, id: number): Promise<Uint8Array> {
  const slice = { slab: { bytes: BODY }, start: 1, end: BODY.length - 1 };
  return clock.until(bodyMessage(clock, 9, id, slice));
}

Deno.test("EarlyBodies.use() returns a body once, to those who know its sender and number", async () => {
  const clock = new SimClock();
  const bodies = new EarlyBodies(clock, 1 << 20);
  const message = await messageOf(clock, 2 ** 52);
  assert.equal(groupOfBody(message), 9);
  assert.equal(groupOfBody(message.subarray(0, 100)), -1);
  assert.equal(bodies.receive("3.a", message), BODY_ACCEPTED);
  assert.equal(bodies.use(2, 2 ** 52), undefined);
  assert.equal(bodies.use(3, 1), undefined);
  const body = bodies.use(3, 2 ** 52);
  assert.deepEqual(body?.bytes.subarray(body.start, body.end), BODY.subarray(1, -1));
  assert.equal(bodies.use(3, 2 ** 52), undefined);
});

Deno.test("EarlyBodies.receive() drops a body if no command follows", async () => {
  const clock = new SimClock();
  const bodies = new EarlyBodies(clock, 400_000);
  const message = noCommandMessage(9, 1);
  assert.equal(groupOfBody(message), 9);
  assert.equal(bodies.receive("3.a", await messageOf(clock, 1)), BODY_ACCEPTED);
  assert.equal(bodies.receive("3.a", message), BODY_ACCEPTED);
  assert.equal(bodies.use(3, 1), undefined);
  assert.equal(
    bodies.receive("3.a", await messageOf(clock, 2)),
    BODY_ACCEPTED,
    "there is room again",
  );
});

Deno.test("EarlyBodies.receive() keeps so many bodies, and none for ever", async () => {
  const clock = new SimClock();
  const bodies = new EarlyBodies(clock, 700_000);
  const taken = async (id: number) =>
    bodies.receive("3.a", await messageOf(clock, id)) === BODY_ACCEPTED;
  assert.deepEqual([await taken(1), await taken(2), await taken(3)], [true, true, false]);
  bodies.use(3, 1);
  assert.ok(await taken(4));
  await clock.run(119_000);
  assert.ok(!await taken(5));
  await clock.run(2_000);
  assert.ok(await taken(5));
  assert.equal(bodies.use(3, 4), undefined);
});
