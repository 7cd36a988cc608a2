/** Webhooks of subscriptions with `concurrency`, with receivers that are slow, overloaded or down. */

import assert from "node:assert/strict";
import type { WebhookResult } from "../../io/egress/mod.ts";
import { CoarseClock } from "../../tests/fixtures/coarse_clock.ts";
import { DONE } from "../../tests/fixtures/subscriptions.ts";
import { GivenReceiver, SUBSCRIPTION } from "../../tests/fixtures/webhooks.ts";
import { variants } from "../../tests/long.ts";

const MINUTE_MS = 60_000;

const names = Array.from({ length: 20 }, (_, at) => `${at}`);

Deno.test("up to `concurrency` webhooks are sent at a time, each with one stream", async () => {
  const given = new GivenReceiver();
  await given.start({ concurrency: 5 });
  given.respond = async (stream) => {
    await given.pause(stream === "chats/0" ? 20_000 : 100);
    return DONE;
  };
  await given.write(...names);
  await given.clock.run(5_000);
  assert.equal(given.most, 5);
  assert.deepEqual(await given.pending(), ["chats/0"]);
  await given.clock.run(20_000);
  assert.deepEqual(await given.pending(), []);
  assert.deepEqual(given.sent.map(({ webhook }) => webhook.streams.length), names.map(() => 1));
  await given.end();
});

Deno.test("a failing event delays its stream alone, and is given up after `max_attempts`", async () => {
  const given = new GivenReceiver();
  await given.start({ concurrency: 2, dead_letter_stream: "failures/bot", max_attempts: 3 });
  given.respond = (stream) => stream === "chats/0" ? { status: 500, body: undefined } : DONE;
  await given.write(...names);
  await given.clock.run(500);
  assert.deepEqual(await given.pending(), ["chats/0"]);
  await given.clock.run(10_000);
  assert.deepEqual(await given.pending(), []);
  const times = given.sent.filter(({ stream }) => stream === "chats/0").map(({ ms }) => ms);
  const pauses = times.slice(1).map((ms, at) => Math.round((ms - (times[at] ?? 0)) / 1_000));
  assert.deepEqual(pauses, [1, 2]);
  const letters = await given.ask("GET", "/v1/stream/failures/bot", undefined, 200);
  const [{ stream, attempts, error }] = letters as Record<string, unknown>[] as [
    Record<string, unknown>,
  ];
  assert.deepEqual(
    { stream, attempts, error },
    { stream: "chats/0", attempts: 3, error: "the receiver responded with status 500" },
  );
  await given.end();
});

Deno.test("a subscription says why events fail, and clients can retry those that were given up", async () => {
  const given = new GivenReceiver();
  await given.start({ concurrency: 2, dead_letter_stream: "failures/bot", max_attempts: 2 });
  given.respond = () => ({ status: 401, body: undefined });
  await given.write("0", "1");
  const facts = async () => {
    const result = await given.ask("GET", SUBSCRIPTION, undefined, 200) as Record<string, unknown>;
    const { streams_pending, workers, streams_failing, given_up, last_error } = result;
    return [streams_pending, workers, streams_failing, given_up, last_error];
  };
  await given.clock.run(500);
  const error = "the receiver responded with status 401";
  assert.deepEqual(await facts(), [2, 0, 2, 0, error]);
  await given.clock.run(10_000);
  assert.deepEqual(await facts(), [0, 0, 0, 2, null]);

  given.respond = () => DONE;
  given.sent.length = 0;
  const retry = async (from: string, status = 200) =>
    await given.ask("POST", `${SUBSCRIPTION}/retry`, { from }, status) as Record<string, unknown>;
  const { next_offset, ...retried } = await retry("-1");
  assert.deepEqual(retried, { events: 2, gone: 0, resolved: 0, more: false });
  await given.clock.run(2_000);
  assert.deepEqual(given.sent.map(({ stream }) => stream).sort(), ["chats/0", "chats/1"]);
  assert.equal((await retry(`${next_offset}`)).events, 0);
  await retry("x", 400);
  await given.end();
});

Deno.test("events wait while the stream for failures can't take them", async () => {
  const given = new GivenReceiver();
  await given.start({ concurrency: 2, dead_letter_stream: "failures/bot", max_attempts: 1 });
  const failures = "/v1/stream/failures/bot";
  await given.ask("DELETE", failures, undefined, 204);
  given.respond = () => ({ status: 500, body: undefined });
  await given.write("0", "1");
  await given.clock.run(30_000);
  assert.deepEqual(await given.pending(), ["chats/0", "chats/1"]);
  await given.ask("PUT", failures, undefined, 201);
  await given.clock.run(10_000);
  assert.deepEqual(await given.pending(), []);
  assert.equal((await given.ask("GET", failures, undefined, 200) as unknown[]).length, 2);
  await given.end();
});

const DOWN: readonly [string, (given: GivenReceiver) => WebhookResult | Promise<WebhookResult>][] =
  [
    ["can't be reached", () => ({ failure: "unreachable", detail: "connection refused" })],
    ["is behind a proxy that says 502", () => ({ status: 502, body: undefined })],
    ["hangs", async (given) => {
      await given.pause(30_000);
      return { failure: "timeout", detail: "no complete response within 30 s" };
    }],
  ];

for (const [what, answer] of variants(DOWN, 2)) {
  Deno.test(`a receiver that ${what} for ten minutes loses no event`, async () => {
    const given = new GivenReceiver(new CoarseClock());
    await given.start({ concurrency: 5, dead_letter_stream: "failures/bot", max_attempts: 1 });
    given.respond = () => answer(given);
    await given.write(...names);
    await given.clock.run(10 * MINUTE_MS);
    assert.ok(given.sent.length < 40, `${given.sent.length} requests`);
    given.respond = () => DONE;
    await given.clock.run(2 * MINUTE_MS);
    assert.deepEqual(await given.pending(), []);
    assert.deepEqual(await given.ask("GET", "/v1/stream/failures/bot", undefined, 200), []);
    await given.end();
  });
}

Deno.test("Cloudflare's statuses for an unreachable origin use up no attempt", async () => {
  const given = new GivenReceiver(new CoarseClock());
  await given.start({ concurrency: 5, dead_letter_stream: "failures/bot", max_attempts: 1 });
  const statuses = [520, 521, 522, 523, 524, 525, 526, 530];
  for (const status of statuses) {
    given.respond = () => ({ status, body: undefined });
    await given.write(`${status}`);
    await given.clock.run(500);
    assert.equal((await given.info()).status, "failed", `${status}`);
    given.respond = () => DONE;
    await given.clock.run(2_000);
  }
  assert.deepEqual([given.sent.length, await given.pending()], [2 * statuses.length, []]);
  assert.deepEqual(await given.ask("GET", "/v1/stream/failures/bot", undefined, 200), []);
  await given.end();
});

Deno.test("a receiver is left alone for as long as `Retry-After` says", async () => {
  const given = new GivenReceiver();
  await given.start({ concurrency: 5 });
  given.respond = () => ({ status: 429, body: undefined, retryAfter: "120" });
  await given.write(...names);
  await given.clock.run(1_000);
  const { length } = given.sent;
  assert.ok(length <= 5, `${length} requests`);
  await given.clock.run(110_000);
  assert.equal(given.sent.length, length);
  given.respond = () => DONE;
  await given.clock.run(20_000);
  assert.deepEqual(await given.pending(), []);
  await given.end();
});

Deno.test("an event that ends the receiver's process doesn't keep others waiting, and is given up", async () => {
  const given = new GivenReceiver(new CoarseClock());
  await given.start({ concurrency: 2, dead_letter_stream: "failures/bot", max_attempts: 1 });
  given.respond = async (stream) => {
    await given.pause(500);
    return stream === "chats/0" ? { failure: "broken", detail: "the connection ended" } : DONE;
  };
  await given.write(...names);
  await given.clock.run(20_000);
  assert.deepEqual(await given.pending(), ["chats/0"]);
  // Only if others are served meanwhile, it's the event's fault.
  const isGivenUp = async () => !(await given.pending()).includes("chats/0");
  for (let round = 0; round < 500 && !await isGivenUp(); round++) {
    await given.ask("POST", "/v1/stream/chats/1", { n: 2 }, 204);
    await given.clock.run(2_000);
  }
  assert.ok(await isGivenUp());
  await given.end();
});

const TIMEOUT: WebhookResult = { failure: "timeout", detail: "no complete response within 30 s" };
const CUTS: readonly [string, WebhookResult, number, object?][] = [
  ["a timeout", TIMEOUT, 3],
  ["a timeout", TIMEOUT, 9],
  ["a proxy's 504", { status: 504, body: undefined }, 9],
  ["a proxy's 408", { status: 408, body: undefined }, 9],
  ["a timeout, without `concurrency`", TIMEOUT, 3, {}],
  ["a timeout, without `concurrency`", TIMEOUT, 9, {}],
  ["a reset", { failure: "broken", detail: "reset" }, 9],
];

Deno.test("a webhook that hangs is soon sent again, even with a long lease", async () => {
  for (const concurrency of [5, undefined]) {
    const given = new GivenReceiver();
    await given.start({ concurrency, lease_ttl_ms: 10 * MINUTE_MS });
    given.respond = () => given.sent.length > 1 ? DONE : given.pause(30_000).then(() => TIMEOUT);
    await given.write("a");
    await given.clock.run(MINUTE_MS);
    assert.deepEqual(await given.pending(), []);
    await given.end();
  }
});

for (const [what, result, heartbeats, settings = { concurrency: 5 }] of CUTS) {
  Deno.test(`a job with ${heartbeats} heartbeats outlasts ${what}`, async () => {
    const given = new GivenReceiver();
    await given.start(settings);
    given.respond = () => given.pause(30_000).then(() => result);
    await given.write("a");
    for (let beat = 0; beat < heartbeats; beat++) {
      await given.clock.run(9_000);
      assert.equal(await given.clock.until(given.callBack({ done: false })), 200);
    }
    await given.clock.run(8_000);
    const acks = [{ stream: "chats/a", offset: "8".padStart(20, "0") }];
    assert.equal(await given.clock.until(given.callBack({ done: true, acks })), 200);
    await given.clock.run(MINUTE_MS);
    assert.deepEqual([given.sent.length, await given.pending()], [1, []]);
    await given.end();
  });
}
