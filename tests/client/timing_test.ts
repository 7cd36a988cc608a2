/** Short leases and hanging responses, on simulated time, where no busy machine needs room. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { pause } from "../../io/mod.ts";
import { givenPlane } from "../fixtures/plane.ts";
import type { SimClock } from "../sim/clock.ts";
import { simulateGlobals } from "../sim/globals.ts";
import { SimRandom } from "../sim/random.ts";

const LEASE_MS = 1_000;

/** A client of a node, and the network between them. */
interface Given {
  readonly ursula: Ursula;
  readonly clock: SimClock;
  /** Changes each response. */
  change: (response: Response, url: string) => Response | Promise<Response>;
}

function test(name: string, run: (given: Given) => Promise<void>): void {
  Deno.test(name, async () => {
    const node = await givenPlane();
    const { clock } = node;
    const fetch: typeof globalThis.fetch = async (url, init) => {
      await pause(clock, 1);
      return given.change(await node.plane.fetch(new Request(url, init)), `${url}`);
    };
    using _globals = simulateGlobals({ clock, random: new SimRandom(1), fetch });
    const given: Given = { ursula: new Ursula("http://node"), clock, change: (same) => same };
    await clock.until(run(given));
    await node.close();
  });
}

/** Creates a subscription with a short lease, and its stream with the event 1. */
async function subscribe(ursula: Ursula) {
  const subscription = ursula.subscription("slow");
  await subscription.create({ streams: ["slow/1"], wakeStream: "wakes/slow", leaseMs: LEASE_MS });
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
