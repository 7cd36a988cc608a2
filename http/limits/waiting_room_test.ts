import assert from "node:assert/strict";
import { Admission, OVERFLOWS_MAX } from "../../shard/load/admission.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { EXPECTED_MS_MAX, QUEUED_MS_MAX, REJECTION_MS, WaitingRoom } from "./waiting_room.ts";

const MIB = 1024 * 1024;
const KEY = "busy/stream";
const TICK_MS = 20;

/** Takes all room and the stream's part of the reserve, and then has many writes rejected. */
function flood(admission: Admission, key: string): void {
  while (admission.admitsTo(key)) admission.enter();
  for (let n = 0; n < OVERFLOWS_MAX; n++) admission.admitsTo(key);
}

/** A flooded shard that has lately finished one write in `EXPECTED_MS_MAX / places`. */
function givenFlood(places: number, bytesMax = 64 * MIB) {
  const clock = new SimClock(), admission = new Admission(clock, () => {});
  Object.defineProperty(admission, "finishedPerMs", { value: (places - 0.5) / EXPECTED_MS_MAX });
  const room = new WaitingRoom(clock, admission, bytesMax), outcomes: string[] = [];
  flood(admission, KEY);
  const write = (name: string, { length = "1", isItem = false, key = KEY } = {}) => {
    const request = new Request("http://node/", { headers: { "content-length": length } });
    const startMs = clock.monotonicMs();
    Promise.resolve(room.admits({ request, startMs, isItem }, key)).then((isAdmitted) =>
      outcomes.push(
        `${name} ${isAdmitted ? "begins" : "is rejected"} after ${clock.monotonicMs() - startMs}`,
      )
    );
  };
  const run = async (ms: number): Promise<string[]> => {
    await clock.run(0);
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      await clock.run(TICK_MS);
      admission.onRoom?.();
      await clock.run(0);
    }
    return outcomes.splice(0);
  };
  return { admission, room, write, run };
}

Deno.test("WaitingRoom rejects at once until rejections are frequent, and again afterwards", () => {
  const clock = new SimClock(), admission = new Admission(clock, () => {});
  const room = new WaitingRoom(clock, admission, MIB);
  while (admission.admits());
  assert.equal(room.isOpen, false);
  flood(admission, KEY);
  const states = [1_000, 2_000].map((nowMs) => (admission.tick(nowMs, 0), room.isOpen));
  assert.deepEqual(states, [true, false]);
});

Deno.test("WaitingRoom starts writes in order, and rejects those without a place within a second", async () => {
  const { admission, write, run } = givenFlood(2);
  const { refused } = admission;
  for (const name of "ABC") write(name);
  assert.deepEqual(await run(1_000), [`C is rejected after ${REJECTION_MS}`]);
  // Writes from the reserve have exceeded the limit.
  let outcomes: string[] = [];
  while (outcomes.length === 0) {
    admission.leave(-1, true);
    outcomes = await run(0);
  }
  assert.deepEqual(outcomes, ["A begins after 1000"]);
  assert.deepEqual(await run(QUEUED_MS_MAX), [`B is rejected after ${QUEUED_MS_MAX}`]);
  assert.equal(admission.refused - refused, 2);
});

Deno.test("WaitingRoom lets a quiet stream pass, and no item of a multi-write wait", async () => {
  const { write, run } = givenFlood(10);
  write("A");
  write("B", { key: "quiet/stream" });
  write("C", { isItem: true });
  assert.deepEqual(await run(0), ["B begins after 0", "C is rejected after 0"]);
});

Deno.test("WaitingRoom keeps to its memory, and frees it again", async () => {
  const { write, run } = givenFlood(0, 1.5 * MIB);
  write("A", { length: "" });
  write("B", { length: `${32 * MIB}` });
  write("C");
  assert.deepEqual(await run(0), ["B is rejected after 0"]);
  assert.equal((await run(REJECTION_MS)).length, 2);
  write("D", { length: `${32 * MIB}` });
  assert.deepEqual(await run(0), []);
});

Deno.test("WaitingRoom.close() rejects what waits, and lets nothing else wait", async () => {
  const { room, write, run } = givenFlood(1);
  for (const name of "AB") write(name);
  room.close();
  write("C");
  assert.deepEqual(await run(0), [..."ABC"].map((name) => `${name} is rejected after 0`));
});

for (
  const [method, path, body, status] of [
    ["POST", "/v1/stream/a", "x", 204],
    ["POST", "/v1/append-batch/a", "\0\0\0\x01x", 200],
    ["PUT", "/v1/stream/a", "", 200],
  ] as const
) {
  Deno.test(`in a flood, ${method} ${path} waits for room`, async () => {
    const { ask, begin, clock, runtime: { admission }, errors, close } = await givenPlane();
    const headers = { "content-type": "text/plain" };
    await ask("PUT", "/v1/stream/a");
    Object.defineProperty(admission, "finishedPerMs", { value: 1 });
    admission.admitsWithoutWait = () => false;
    flood(admission, KEY);
    let found: number | undefined;
    begin(method, path, { body, headers }).then((response) => found = response.status);
    await clock.run(500);
    assert.equal(found, undefined);
    while (admission.facts().now > 0) admission.leave(-1, false);
    await clock.run(100);
    assert.deepEqual([found, errors], [status, []]);
    await close();
  });
}
