/** Workers with the TypeScript client. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { longTest } from "../long.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

interface Order {
  readonly item: string;
}

/** Collects a number of events. */
function collector(count: number) {
  const { promise, resolve } = Promise.withResolvers<string[]>();
  const found: string[] = [];
  return {
    all: promise,
    add(stream: string, orders: readonly Order[]) {
      found.push(...orders.map(({ item }) => `${stream} ${item}`));
      if (found.length >= count) resolve(found.sort());
    },
  };
}

Deno.test("work() gives each event to one worker", async () => {
  const packer = ursula.subscription("packer");
  const options = { pattern: "pull/*", wakeStream: "wakes/packer" };
  assert.equal(await packer.create(options), true);
  assert.equal(await packer.create(options), false);
  const events = collector(6);
  const stop = new AbortController();
  const workers = ["a", "b"].map((worker) =>
    packer.work<Order>(
      ({ stream, messages }) => events.add(stream, messages),
      { worker, signal: stop.signal, concurrency: 2 },
    )
  );
  for (const name of ["pull/1", "pull/2"]) {
    const stream = ursula.stream<Order>(name);
    await stream.create();
    await Promise.all(["tea", "milk", "cups"].map((item) => stream.append({ item })));
  }
  const items = ["cups", "milk", "tea"];
  assert.deepEqual(
    await events.all,
    [...items.map((item) => `pull/1 ${item}`), ...items.map((item) => `pull/2 ${item}`)],
  );
  stop.abort();
  await Promise.all(workers);
  assert.equal(await packer.claim(), undefined);
  await packer.delete();
});

// `timing_test.ts` checks this on simulated time.
longTest(
  "process() extends the lease of a slow worker, and acknowledges all events before an error",
  async () => {
    const slow = ursula.subscription("patient");
    await slow.create({ streams: ["patient/1"], wakeStream: "wakes/patient", leaseMs: 4_500 });
    const stream = ursula.stream<number>("patient/1");
    await stream.create();
    await stream.append(1);
    const wake = await slow.claim();
    assert.ok(wake !== undefined);
    const seen: number[] = [];
    await wake.process<number>(async ({ messages }) => {
      // Each extension can be 3 seconds late. After only one, the lease would end after 6 seconds.
      await new Promise((resolve) => setTimeout(resolve, 7_000));
      seen.push(...messages);
    });
    assert.deepEqual(seen, [1]);
    await stream.append(2);
    const failing = await slow.claim();
    const failingMs = Date.now();
    await assert.rejects(
      async () =>
        await failing?.process(() => {
          throw new Error("broken");
        }),
      /broken/,
    );
    // The event has a pause of a second, which may already be over on a busy machine.
    const early = await slow.claim();
    assert.ok(early === undefined || Date.now() - failingMs >= 900);
    await early?.ack([], true);
    const stop = new AbortController();
    await slow.work<number>(({ messages }) => {
      seen.push(...messages);
      stop.abort();
    }, { signal: stop.signal });
    assert.deepEqual(seen, [1, 2]);
  },
);

Deno.test("create() confirms a subscription without concurrency, which has one worker at a time", async () => {
  const path = `${server.url}/v1/stream/__ds/subscriptions/older`;
  await ursula.stream("wakes/older").create();
  const body = { type: "pull-wake", pattern: "older/*", wake_stream: "wakes/older" };
  const made = await fetch(path, { method: "PUT", body: JSON.stringify(body) });
  await made.body?.cancel();
  assert.equal(made.status, 201);
  const subscription = ursula.subscription("older");
  assert.equal(await subscription.create({ pattern: "older/*", wakeStream: "wakes/older" }), false);
  await assert.rejects(subscription.create({ pattern: "other/*", wakeStream: "wakes/older" }), {
    code: "SUBSCRIPTION_ALREADY_EXISTS",
  });
});

Deno.test("ack() acknowledges events that were read without process()", async () => {
  const counter = ursula.subscription("counter");
  await counter.create({ pattern: "count/*", wakeStream: "wakes/counter" });
  const stream = ursula.stream<number>("count/1");
  await stream.create();
  const { offset } = await stream.append(1);
  const { offset: to } = await stream.append(2);
  const wake = await counter.claim();
  assert.deepEqual(wake?.streams, [{ stream: "count/1", from: "0".repeat(20), to }]);
  await wake.ack([["count/1", offset]], true);
  const next = await counter.claim();
  assert.deepEqual(next?.streams, [{ stream: "count/1", from: offset, to }]);
  await next.ack([["count/1", to]], true);
  assert.equal(await counter.claim(), undefined);
  await assert.rejects(wake.ack([], false), { code: "FENCED" });
});

Deno.test("a worker continues if a stream is deleted and created again", async () => {
  const subscription = ursula.subscription("renewed");
  await subscription.create({ pattern: "renewed/*", wakeStream: "wakes/renewed" });
  const stream = ursula.stream<string>("renewed/1");
  await stream.create();
  // More than one response.
  for (let count = 0; count < 3; count++) await stream.append("x".repeat(3_000_000));
  const wake = await subscription.claim();
  let calls = 0;
  await wake?.process(async () => {
    if (calls++ > 0) return;
    await stream.delete();
    await stream.create();
    await stream.append("new");
  });
  assert.equal(calls, 1);
  const next = await subscription.claim();
  const seen: string[] = [];
  await next?.process<string>(({ messages }) => seen.push(...messages));
  assert.deepEqual(seen, ["new"]);
});

Deno.test("webhook() only accepts requests with the server's signature", async () => {
  const events = collector(2);
  const requests: Request[] = [];
  const receiver = Deno.serve({
    hostname: "127.0.0.1",
    port: 0,
    onListen() {},
    // The last wake can come after the subscription was deleted.
    onError: () => new Response(null, { status: 500 }),
  }, async (request) => {
    requests.push(request.clone());
    const wake = await ursula.webhook(request, { subscription: "printer" });
    await wake.process<Order>(({ stream, messages }) => events.add(stream, messages));
    return new Response();
  });
  try {
    const webhook = `http://127.0.0.1:${receiver.addr.port}/`;
    await ursula.subscription("printer").create({ pattern: "push/**", webhook });
    const stream = ursula.stream<Order>("push/a/b");
    await stream.create();
    await stream.append({ item: "tea" });
    await stream.append({ item: "milk" });
    assert.deepEqual(await events.all, ["push/a/b milk", "push/a/b tea"]);
    const [request] = requests;
    assert.ok(request !== undefined);
    const { headers } = request;
    const body = await request.text();
    // So that a worker knows when to extend its lease.
    assert.equal(JSON.parse(body).lease_ttl_ms, 30_000);
    const send = (body: string, headers: HeadersInit) =>
      ursula.webhook(new Request(webhook, { method: "POST", headers, body }), {
        subscription: "printer",
      });
    await send(body, headers);
    const refused = { code: "invalid_signature" };
    await assert.rejects(send(body.replace("push", "pull"), headers), refused);
    await assert.rejects(send(body, {}), refused);
    const old = headers.get("webhook-signature")?.replace(/t=\d+/, "t=1700000000") ?? "";
    await assert.rejects(send(body, { "webhook-signature": old }), refused);
  } finally {
    await ursula.subscription("printer").delete();
    await receiver.shutdown();
  }
});
