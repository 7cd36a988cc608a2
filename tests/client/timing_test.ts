/** Short leases and hanging responses, on simulated time, where no busy machine needs room. */

import assert from "node:assert/strict";
import { type SubscribeOptions, Ursula, UrsulaError } from "../../client/mod.ts";
import { pause } from "../../io/mod.ts";
import { NODE_URL, simulatedTest as test } from "./simulated.ts";

const LEASE_MS = 1_000;

/** Creates a subscription with a short lease, and its stream with the event 1. */
async function subscribe(ursula: Ursula, more: SubscribeOptions = {}) {
  const subscription = ursula.subscription("slow");
  const settings = { streams: ["slow/1"], wakeStream: "wakes/slow", leaseMs: LEASE_MS };
  await subscription.create({ ...settings, ...more });
  const stream = ursula.stream<number>("slow/1");
  await stream.create();
  await stream.append(1);
  return { subscription, stream };
}

test("process() extends a lease of a second for as long as the worker needs", async (given) => {
  const { subscription } = await subscribe(given.ursula);
  const seen: number[] = [];
  await (await subscription.claim())?.process<number>(async ({ messages }) => {
    for (let ms = 0; ms < 5 * LEASE_MS; ms += 100) {
      await pause(given.clock, 100);
      assert.equal(await subscription.claim(), undefined, `after ${ms} ms`);
    }
    seen.push(...messages);
  });
  assert.deepEqual(seen, [1]);
  await pause(given.clock, 2 * LEASE_MS);
  assert.equal(await subscription.claim(), undefined, "the event is acknowledged");
});

test("an event whose handler has failed comes again after a second, and no earlier one", async (given) => {
  const { subscription, stream } = await subscribe(given.ursula);
  await (await subscription.claim())?.process(() => {});
  await stream.append(2);
  const failing = await subscription.claim();
  await assert.rejects(async () => await failing?.process(() => assert.fail("broken")), /broken/);
  await pause(given.clock, 900);
  assert.equal(await subscription.claim(), undefined);
  await pause(given.clock, 600);
  const seen: number[] = [];
  await (await subscription.claim())?.process<number>(({ messages }) =>
    void seen.push(...messages)
  );
  assert.deepEqual(seen, [2]);
});

test("the events of a dead worker are free as soon as its lease has ended", async (given) => {
  const { subscription } = await subscribe(given.ursula);
  const dead = await subscription.claim();
  assert.ok(dead);
  await pause(given.clock, LEASE_MS - 100);
  assert.equal(await subscription.claim(), undefined);
  await pause(given.clock, 600);
  assert.deepEqual((await subscription.claim())?.streams[0]?.from, dead.streams[0]?.from);
});

test("a worker that dies after its answer leaves no second one", async ({ ursula, clock }) => {
  const { subscription, stream } = await subscribe(ursula);
  const output = ursula.stream<number>("slow/out");
  const answers = () => Array.fromAsync(output.open({ live: false }));
  const calls: number[] = [];
  const answer = ({ messages }: { messages: readonly number[] }) => {
    calls.push(...messages);
    return messages.map((number) => -number);
  };
  // Its acknowledgement never comes.
  const dying = new Ursula(NODE_URL, {
    fetch: (url, init) =>
      `${url}`.endsWith("/ack") ? Promise.reject(new TypeError("died")) : fetch(url, init),
    retryMs: 0,
  });
  const dead = await dying.subscription("slow").claim() ?? assert.fail("no events");
  await assert.rejects(dead.process(answer, { output: output.name }), UrsulaError);
  assert.deepEqual(await answers(), [-1]);
  await stream.append(2);
  await pause(clock, 3 * LEASE_MS);
  const next = await subscription.claim() ?? assert.fail("the lease hasn't ended");
  assert.equal(next.streams[0]?.from, dead.streams[0]?.from);
  await next.process(answer, { output: output.name });
  assert.deepEqual([calls, await answers()], [[1, 2], [-1, -2]]);
});

test("work() goes on if a handler fails after the end of its lease", async ({ ursula, clock }) => {
  await subscribe(ursula, { concurrency: 10 });
  const stop = new AbortController();
  const errors: string[] = [];
  let calls = 0, isBlocked = false;
  const blocked = new Ursula(NODE_URL, {
    // A blocked process extends no lease.
    fetch: (url, init) => isBlocked ? new Promise(() => {}) : fetch(url, init),
  });
  await blocked.subscription("slow").work(async () => {
    if (++calls > 1) return stop.abort();
    isBlocked = true;
    await pause(clock, 2.5 * LEASE_MS);
    isBlocked = false;
    throw new Error("too late");
  }, { signal: stop.signal, onError: (error) => errors.push(`${error}`) });
  assert.match(errors.shift() ?? "", /a third of the lease/);
  assert.deepEqual([calls, errors], [2, ["Error: too late"]]);
});

test("work() continues after an outage, even if the handler has failed because of it", async (given) => {
  const { stream } = await subscribe(given.ursula);
  let healsMs = 0;
  const unstable = new Ursula(NODE_URL, {
    fetch: (url, init) =>
      Date.now() < healsMs ? Promise.reject(new TypeError("down")) : fetch(url, init),
    retryMs: 100,
  });
  const seen: number[] = [];
  const stop = new AbortController(), again = Promise.withResolvers<void>();
  const work = unstable.subscription("slow").work<number>(async ({ messages }) => {
    if (messages.includes(2)) stop.abort();
    if (seen.push(...messages) > 1) return again.resolve();
    healsMs = Date.now() + 1_600;
    await unstable.stream("slow/output").info();
  }, { signal: stop.signal, onError() {} });
  await again.promise;
  healsMs = Date.now() + 1_000;
  await pause(given.clock, 1_000);
  await stream.append(2);
  await work;
  // The outage may also have affected the second acknowledgement.
  assert.deepEqual([...new Set(seen.slice(1))], [1, 2]);
});

test("a reader continues at the right place if a response hangs in the middle", async (given) => {
  const stream = given.ursula.stream<string>("silence/page");
  await stream.create();
  const messages = ["a", "b", "c"].map((letter) => letter.repeat(80_000));
  for (const message of messages) await stream.append(message);
  let hangs = 0;
  given.change = async (response) => {
    const bytes = await response.bytes();
    if (bytes.length < 100_000 || hangs++ > 0) return new Response(bytes, response);
    const start = (body: ReadableStreamDefaultController) => body.enqueue(bytes.slice(0, 100_000));
    return new Response(new ReadableStream({ start }), response);
  };
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), messages);
  assert.equal(hangs, 2);
});

for (const isBusy of [false, true]) {
  const node = isBusy ? "a busy node" : "an idle node";
  test(`the first messages after the sleep of ${node} get the right time`, async (given) => {
    const { ursula, clock } = given;
    const busy = ursula.stream<number>("app/busy");
    const streams = Array.from({ length: 8 }, (_, at) => ursula.stream<string>(`app/${at}`));
    for (const stream of [busy, ...streams]) await stream.create();
    await pause(clock, 5_500);
    if (isBusy) await busy.append(1);
    clock.suspend(8 * 3_600_000);
    // A shard that is awake only looks at the clock with its next tick.
    if (isBusy) await pause(clock, 20);
    await Promise.all(streams.map((stream) => stream.append("morning")));
    await pause(clock, 5_000);
    for (const stream of streams) {
      const recent = stream.open({ since: "1m", live: false });
      assert.deepEqual(await Array.fromAsync(recent), ["morning"]);
    }
  });
}
