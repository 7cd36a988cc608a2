/** An idle node rarely wakes up, and is as punctual as one that never sleeps. */

import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../tests/fixtures/plane.ts";

const STREAM = "/demo/a";
const TEXT = { "content-type": "text/plain" };
/** Waiting times that end at different points of a sleep. */
const WAITS_MS = [150, 1_130, 5_010, 5_490, 5_970];

async function givenStream(headers: Record<string, string> = {}): Promise<GivenPlane> {
  const node = await givenPlane({ longPollTimeoutMs: 30_300 }, { groupCount: 8 });
  await node.ask("PUT", "/demo");
  assert.equal((await node.ask("PUT", STREAM, undefined, { ...TEXT, ...headers })).status, 201);
  return node;
}

/** Returns the time until a condition holds. Sends no request, which would wake the shard. */
async function msUntil({ clock }: GivenPlane, holds: () => boolean): Promise<number> {
  const startMs = clock.monotonicMs();
  while (!holds() && clock.monotonicMs() - startMs < 60_000) await clock.step();
  return clock.monotonicMs() - startMs;
}

function streamOf({ groups }: GivenPlane) {
  return groups.map(({ state }) => state.streams.get("demo/a")).find(Boolean);
}

function assertBetween(value: number, min: number, max: number): void {
  assert.ok(min <= value && value <= max, `${value} is not between ${min} and ${max}`);
}

async function subscribe({ clock, runtime, ask }: GivenPlane, leaseMs: number): Promise<void> {
  await ask("PUT", "/demo/wakes", undefined, { "content-type": "application/json" });
  const result = await clock.until(runtime.subscriptions.change({
    type: "subscribe",
    id: "demo/workers",
    digest: "",
    delivery: "pull-wake",
    wakeStream: "demo/wakes",
    pattern: "a",
    leaseMs,
    origin: "http://node/demo",
    links: [],
  }));
  assert.ok("created" in result);
}

Deno.test("a node with a reader, a subscription and a scheduled message rarely wakes up", async () => {
  const node = await givenStream(), { clock } = node;
  await subscribe(node, 30_000);
  await node.ask("POST", STREAM, "x", { ...TEXT, "stream-delay": "3600" });
  const poll = node.begin("GET", `${STREAM}?offset=now&live=long-poll`);
  const startMs = clock.monotonicMs(), wakeUps = new Set<number>();
  while (clock.monotonicMs() < startMs + 30_000) {
    await clock.step();
    wakeUps.add(clock.monotonicMs());
  }
  assertBetween(wakeUps.size / 30, 1, 6);
  assert.equal((await clock.until(poll)).status, 204);
  assert.equal(clock.monotonicMs() - startMs, 30_300);
  await node.close();
});

Deno.test("a quiet minute delays no append, and looks like neither load nor a clock jump", async () => {
  const node = await givenStream(), { clock, runtime } = node;
  await clock.run(60_500);
  assert.deepEqual([runtime.shard.ticker.isAsleep, runtime.admission.isBusy], [true, false]);
  const startMs = clock.monotonicMs();
  assert.equal((await node.ask("POST", STREAM, "x")).status, 204);
  assert.deepEqual([clock.monotonicMs(), runtime.shard.ticker.isAsleep], [startMs, false]);
  for (const { nowMs, time } of node.groups) {
    assert.deepEqual([nowMs, time.jumpedTo()], [clock.wallMs(), undefined]);
  }
  assert.deepEqual(node.lines, []);
  await node.close();
});

Deno.test("an idle node expires a stream within one tick", async () => {
  for (const waitMs of WAITS_MS) {
    const node = await givenStream();
    await node.ask("DELETE", STREAM);
    const date = new Date(node.clock.wallMs() + waitMs).toISOString();
    await node.ask("PUT", STREAM, undefined, { ...TEXT, "stream-expires-at": date });
    assertBetween(await msUntil(node, () => !streamOf(node)), waitMs, waitMs + 20);
    await node.close();
  }
});

Deno.test("an idle node extends a TTL for a live reader, and then ends it within one tick", async () => {
  const node = await givenStream({ "stream-ttl": "5" });
  await node.clock.run(2_500);
  assert.equal((await node.ask("GET", `${STREAM}?offset=now&live=long-poll`)).status, 204);
  // A deadline has a margin of a tenth of the TTL, because reads only extend it that often.
  assertBetween(await msUntil(node, () => !streamOf(node)), 5_000, 5_520);
  await node.close();
});

Deno.test("an idle node delivers a scheduled message within 100 ms", async () => {
  const node = await givenStream();
  for (const waitMs of WAITS_MS) {
    await node.clock.run(2_345);
    const tail = streamOf(node)?.tail;
    await node.ask("POST", STREAM, "x", { ...TEXT, "stream-delay": `${waitMs}ms` });
    assertBetween(await msUntil(node, () => streamOf(node)?.tail !== tail), waitMs, waitMs + 100);
  }
  await node.close();
});

Deno.test("an idle node ends a lease within 100 ms", async () => {
  for (const leaseMs of WAITS_MS) {
    const node = await givenStream(), { clock, groups, runtime } = node;
    await subscribe(node, leaseMs);
    await clock.run(2_345);
    await node.ask("POST", STREAM, "x");
    await clock.run(10);
    assert.ok("streams" in await clock.until(runtime.subscriptions.claim("demo/workers", "w")));
    const phaseOf = () => groups.flatMap(({ state }) => [...state.subscriptions.all()])[0]?.phase;
    const leased = phaseOf();
    assertBetween(await msUntil(node, () => phaseOf() !== leased), leaseMs, leaseMs + 100);
    await node.close();
  }
});
