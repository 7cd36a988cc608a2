import assert from "node:assert/strict";
import { Admission, IN_FLIGHT_MAX } from "../../shard/load/admission.ts";
import { FLOOD_MS_MAX } from "../../shard/load/flood_detector.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import {
  BATCH_MAX,
  DECISION_MS,
  EXPECTED_MS_MAX,
  QUEUED_MS_MAX,
  WaitingRoom,
  WINDOW_MIN,
} from "./waiting_room.ts";

const MIB = 1024 * 1024;
const KEY = "busy/stream";
const TICK_MS = 20;

/** Takes all room and the stream's part of the reserve, and then has many writes rejected. */
function flood(admission: Admission, key: string): void {
  while (admission.admitsTo(key)) admission.enter();
  while (!admission.isFlooded) admission.admitsTo(key);
}

/** Fixes the capacity estimate, so that `places` writes can wait beyond the decision. */
function setPlaces(admission: Admission, places: number): void {
  const perMs = (places - 0.5) / (EXPECTED_MS_MAX - DECISION_MS);
  Object.defineProperty(admission, "capacityPerMs", { get: () => perMs, set() {} });
}

/** A flooded shard whose writes in progress only end when the test says so. */
function givenFlood(places: number, bytesMax = 64 * MIB) {
  const clock = new SimClock(), admission = new Admission(clock, () => {});
  setPlaces(admission, places);
  const room = new WaitingRoom(admission, bytesMax), outcomes: string[] = [];
  flood(admission, KEY);
  const write = (name: string, { length = "1", isItem = false, key = KEY } = {}) => {
    const request = new Request("http://node/", {
      method: "PUT",
      body: "x",
      headers: { "content-length": length },
    });
    const startMs = clock.monotonicMs();
    Promise.resolve(room.admits({ request, startMs, isItem }, key)).then((isAdmitted) =>
      outcomes.push(
        `${name} ${isAdmitted ? "begins" : "is rejected"} after ${clock.monotonicMs() - startMs}`,
      )
    );
    return request;
  };
  const run = async (ms: number): Promise<string[]> => {
    await clock.run(0);
    for (let passed = 0; passed < ms; passed += TICK_MS) {
      await clock.run(TICK_MS);
      room.onTick(clock.monotonicMs(), false);
      await clock.run(0);
    }
    return outcomes.splice(0);
  };
  return { admission, room, write, run };
}

/**
 * Simulates a shard whose clients each send their next write as soon as they have a response.
 *
 * @param finishing how many of the writes in progress end in a tick
 */
async function closedLoop(
  clients: number,
  lateMs: number,
  finishing: (inFlight: number, tick: number) => number,
) {
  const clock = new SimClock(), admission = new Admission(clock, () => {});
  const room = new WaitingRoom(admission, 1024 * MIB);
  const request = new Request("http://node/", { headers: { "content-length": "1" } });
  const result = { finished: 0, rejectedAfterMs: [] as number[], inFlight: [] as number[] };
  let idle = clients;
  for (let tick = 0; tick < 500; tick++) {
    const startMs = clock.monotonicMs();
    for (let left = idle; left > 0; left--, idle--) {
      Promise.resolve(room.admits({ request, startMs, isItem: false }, KEY)).then((isAdmitted) => {
        if (isAdmitted) return void admission.enter();
        result.rejectedAfterMs.push(clock.monotonicMs() - startMs);
        idle++;
      });
    }
    await clock.run(TICK_MS);
    result.inFlight.push(admission.inFlight);
    const count = Math.min(admission.inFlight, finishing(admission.inFlight, tick));
    for (let n = 0; n < count; n++) admission.leave(-1, true);
    await clock.run(0);
    idle += count;
    result.finished += count;
    admission.tick(clock.monotonicMs(), lateMs);
  }
  return result;
}

Deno.test("a burst starts in batches, which get smaller if the CPU is the bottleneck", async () => {
  const { inFlight, rejectedAfterMs } = await closedLoop(4_000, 10, () => 400);
  assert.ok(Math.max(...inFlight) <= 2 * BATCH_MAX, `${Math.max(...inFlight)}`);
  assert.equal(Math.min(...inFlight), WINDOW_MIN);
  assert.deepEqual(rejectedAfterMs, []);
});

Deno.test("all writes start if they only wait for a slow disk", async () => {
  const everyFifthTick = (inFlight: number, tick: number) => tick % 5 === 0 ? inFlight : 0;
  const { inFlight, rejectedAfterMs } = await closedLoop(3_000, 0, everyFifthTick);
  assert.equal(Math.max(...inFlight.slice(-50)), 3_000);
  assert.deepEqual(rejectedAfterMs, []);
});

Deno.test("clients that retry at once get few rejections, each within a second", async () => {
  const { finished, rejectedAfterMs } = await closedLoop(12_000, 10, () => 200);
  assert.equal(finished, 500 * 200);
  assert.ok(rejectedAfterMs.length < finished / 4, `${rejectedAfterMs.length}`);
  assert.ok(Math.max(...new Set(rejectedAfterMs)) < 1_000);
});

Deno.test("a single burst on an idle shard is accepted whole, even if it takes seconds", async () => {
  const clock = new SimClock(), admission = new Admission(clock, () => {});
  const room = new WaitingRoom(admission, 1024 * MIB), outcomes: boolean[] = [];
  const request = new Request("http://node/", { headers: { "content-length": "1" } });
  const write = { request, startMs: clock.monotonicMs(), isItem: false };
  for (let n = 0; n < 10_000; n++) {
    Promise.resolve(room.admits(write, KEY)).then((isAdmitted) => {
      outcomes.push(isAdmitted);
      if (isAdmitted) admission.enter();
    });
  }
  while (room.size > 0) {
    await clock.run(TICK_MS);
    for (let n = 0; n < 60; n++) admission.leave(-1, true);
    admission.tick(clock.monotonicMs(), 10);
  }
  await clock.run(0);
  assert.equal(outcomes.filter(Boolean).length, 10_000);
});

Deno.test("a flood is logged, whatever has caused its rejections", () => {
  const lines: string[] = [], admission = new Admission(new SimClock(), (line) => lines.push(line));
  while (!admission.isFlooded) admission.countRejection();
  admission.tick(TICK_MS, 0);
  assert.match(lines.join(), /^overloaded/);
});

Deno.test("a waiting request without a body needs little memory", () => {
  const room = new WaitingRoom(new Admission(new SimClock(), () => {}), MIB / 2);
  assert.notEqual(room.reserve(new Request("http://node/", { method: "PUT" })), undefined);
});

Deno.test("WaitingRoom opens in a flood, and closes again afterwards", () => {
  const admission = new Admission(new SimClock(), () => {}), room = new WaitingRoom(admission, MIB);
  flood(admission, KEY);
  const states = [1_000, 1_000 + FLOOD_MS_MAX].map((ms) => (admission.tick(ms, 0), room.isOpen));
  assert.deepEqual(states, [true, false]);
});

Deno.test("WaitingRoom rejects at once while rejections are rare", () => {
  const admission = new Admission(new SimClock(), () => {}), room = new WaitingRoom(admission, MIB);
  while (admission.admitsTo(KEY));
  const write = { request: new Request("http://node/"), startMs: 0, isItem: false };
  assert.deepEqual([room.isOpen, room.admits(write, KEY)], [false, false]);
});

Deno.test("WaitingRoom starts writes in order, and rejects those without a place within a second", async () => {
  const { admission, write, run } = givenFlood(2);
  const { refused } = admission;
  for (const name of "ABC") write(name);
  assert.deepEqual(await run(1_000), [`C is rejected after ${DECISION_MS}`]);
  // Writes from the reserve have exceeded the limit.
  let outcomes: string[] = [];
  while (outcomes.length === 0) {
    admission.leave(-1, true);
    outcomes = await run(0);
  }
  assert.deepEqual(outcomes, ["A begins after 1000"]);
  const timeoutMs = admission.waitMsMax + QUEUED_MS_MAX;
  assert.deepEqual(await run(timeoutMs), [`B is rejected after ${timeoutMs}`]);
  assert.equal(admission.refused - refused, 2);
});

Deno.test("WaitingRoom lets a quiet stream pass, and no item of a multi-write wait", async () => {
  const { write, run } = givenFlood(10);
  write("A");
  write("B", { key: "quiet/stream" });
  write("C", { isItem: true });
  assert.deepEqual(await run(0), ["B begins after 0", "C is rejected after 0"]);
});

Deno.test("WaitingRoom keeps to its memory, leaves half to small bodies, and frees it", async () => {
  const { room, write, run } = givenFlood(0, 3 * MIB);
  const requests = ["", `${32 * MIB}`, "1"].map((length) => write(length || "chunked", { length }));
  assert.equal(room.size, 2);
  // A write that doesn't fit loses its body, and its rejection is delayed too.
  assert.deepEqual(requests.map(({ bodyUsed }) => bodyUsed), [false, true, false]);
  assert.deepEqual(await run(DECISION_MS - TICK_MS), []);
  assert.equal((await run(TICK_MS)).length, 3);
  write("D", { length: `${32 * MIB}` });
  assert.equal(room.size, 1);
});

Deno.test("waiting writes can take the place of writes in progress, however little memory there is", async () => {
  const { admission, room, write, run } = givenFlood(Infinity, MIB / 8);
  while (admission.inFlight > 1_000) admission.leave(-1, false);
  for (const key of ["hasRoom", "full"]) {
    Object.defineProperty(admission, key, { value: key === "full" });
  }
  for (let n = 0; n < IN_FLIGHT_MAX; n++) write("A");
  await run(0);
  const beyond = room.size + admission.inFlight - IN_FLIGHT_MAX;
  assert.ok(beyond > 0 && beyond < 16, `${beyond}`);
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
    setPlaces(admission, 10);
    admission.admitsFromReserve = () => false;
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

Deno.test("in a flood, the rejections in a multi-write are delayed", async () => {
  const { ask, begin, clock, runtime: { admission }, errors, close } = await givenPlane();
  await ask("PUT", "/v1/stream/a");
  admission.admitsTo = (key) => key === "" ? admission.admits() : false;
  flood(admission, "");
  const item = { path: "/v1/stream/a", headers: { "content-type": "text/plain" }, length: 1 };
  const body = `${JSON.stringify([item, item])}\nxy`, startMs = clock.monotonicMs();
  const text = await clock.until(begin("POST", "/__ursula/writes", { body }).then((r) => r.text()));
  const waitedMs = clock.monotonicMs() - startMs;
  assert.deepEqual(text.trim().split("\n").map((line) => JSON.parse(line).status), [503, 503]);
  assert.ok(waitedMs >= DECISION_MS && waitedMs < 1_000, `${waitedMs} ms`);
  assert.deepEqual(errors, []);
  await close();
});
