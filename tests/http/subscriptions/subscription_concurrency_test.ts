/** Subscriptions with `concurrency`: each worker has one stream. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../../protocol/admin/api.ts";
import { fresh, serve } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";

const api = serve();
const JSON_TYPE = "application/json";
const ROOT = "/v1/stream/";
let made = 0;

interface Claim {
  readonly wake_id: string;
  readonly generation: number;
  readonly token: string;
  readonly streams: readonly {
    readonly path: string;
    readonly acked_offset: string;
    readonly tail_offset: string;
    readonly incarnation: string;
    readonly attempt: number;
    readonly retry?: boolean;
  }[];
}

interface Acked {
  readonly next_wake: boolean;
  readonly next?: Claim;
}

/** A pull-wake subscription of a few streams. */
class Subscription {
  readonly path = `/v1/stream/__ds/subscriptions/parallel-${++made}`;
  readonly sources: readonly string[];
  readonly wakes = fresh();

  constructor(streams: number) {
    this.sources = Array.from({ length: streams }, fresh);
  }

  async create(more: object): Promise<void> {
    await api.put(this.wakes, JSON_TYPE);
    const body = {
      type: "pull-wake",
      streams: this.sources.map((path) => path.slice(ROOT.length)),
      wake_stream: this.wakes.slice(ROOT.length),
      lease_ttl_ms: 60_000,
      ...more,
    };
    assertStatus(await api.put(this.path, JSON_TYPE, JSON.stringify(body)), 201);
  }

  async claim(): Promise<Claim | string> {
    const { text } = await api.post(`${this.path}/claim`, JSON_TYPE, '{"worker":"w"}');
    const answer = JSON.parse(text);
    return answer.error?.code ?? answer;
  }

  async claimed(): Promise<Claim> {
    const claim = await this.claim();
    if (typeof claim === "string") assert.fail(claim);
    return claim;
  }

  async ack({ wake_id, generation, token, streams }: Claim, more: object): Promise<Acked> {
    const acks = streams.map(({ path, tail_offset }) => ({ stream: path, offset: tail_offset }));
    const body = JSON.stringify({ wake_id, generation, acks, ...more });
    const headers = { authorization: `Bearer ${token}` };
    const answer = await api.post(`${this.path}/ack`, JSON_TYPE, body, headers);
    return JSON.parse(answer.text);
  }
}

function pathsOf(claims: readonly Claim[]): string[] {
  return claims.flatMap(({ streams }) => streams.map(({ path }) => ROOT + path)).sort();
}

Deno.test("each worker gets one stream, and up to `concurrency` have one", async () => {
  const subscription = new Subscription(3);
  const { sources } = subscription;
  await subscription.create({ concurrency: 2 });
  for (const source of sources) await api.put(source, JSON_TYPE, '{"n":1}');
  const claims = [await subscription.claimed(), await subscription.claimed()];
  assert.equal(new Set(pathsOf(claims)).size, 2);
  assert.equal(await subscription.claim(), "ALREADY_CLAIMED");
  const [first, second] = claims as [Claim, Claim];
  const { next } = await subscription.ack(first, { done: true, next: true });
  assert.ok(next);
  assert.deepEqual(pathsOf([first, second, next]), [...sources].sort());
  assert.deepEqual(await subscription.ack(next, { done: true, next: true }), {
    ok: true,
    next_wake: false,
  });
  await subscription.ack(second, { done: true });
  assert.equal(await subscription.claim(), "NO_PENDING_WORK");
});

Deno.test("an event can fail with an error that ends within a character", async () => {
  const subscription = new Subscription(1);
  await subscription.create({ concurrency: 2 });
  await api.put(subscription.sources[0] ?? "", JSON_TYPE, '{"n":1}');
  const claim = await subscription.claimed();
  const failed = { end_offset: claim.streams[0]?.tail_offset, error: "in \ud83d" };
  const answer = await subscription.ack(claim, { acks: [], failed, done: true });
  assert.deepEqual(answer, { ok: true, next_wake: false });
});

Deno.test("a client that doesn't know `concurrency` can confirm the subscription", async () => {
  const subscription = new Subscription(1);
  await subscription.create({ concurrency: 2 });
  await assert.rejects(subscription.create({}), /200/);
  await assert.rejects(subscription.create({ lease_ttl_ms: 2_000 }), /409/);
  await assert.rejects(subscription.create({ concurrency: 3 }), /409/);
});

Deno.test("a stream has one worker at a time, which also gets its later events", async () => {
  const subscription = new Subscription(1);
  const [source = ""] = subscription.sources;
  await subscription.create({ concurrency: 10 });
  await api.put(source, JSON_TYPE, '{"n":1}');
  const first = await subscription.claimed();
  await api.append(source, JSON_TYPE, '{"n":2}');
  assert.equal(await subscription.claim(), "NO_PENDING_WORK");
  const { next } = await subscription.ack(first, { done: true, next: true });
  assert.equal(next?.streams[0]?.acked_offset, first.streams[0]?.tail_offset);
  assert.equal(next?.streams[0]?.attempt, 1);
  assert.ok(next?.streams[0]?.incarnation);
});

Deno.test("idle workers are woken for each stream that becomes free", async () => {
  const subscription = new Subscription(2);
  const [slow = "", quick = ""] = subscription.sources;
  await subscription.create({ concurrency: 10 });
  const wakes = async () => JSON.parse((await api.get(subscription.wakes)).text).length;
  await api.put(slow, JSON_TYPE, '{"n":1}');
  await eventually(async () => await wakes() === 1, "there is a wake event");
  await subscription.claimed();
  await api.put(quick, JSON_TYPE, '{"n":1}');
  await eventually(async () => await wakes() === 2, "there is another one");
  assert.deepEqual(pathsOf([await subscription.claimed()]), [quick]);
});

Deno.test("an event that fails too often is given up, and can be retried", async () => {
  const subscription = new Subscription(1);
  const [bad = ""] = subscription.sources;
  const failures = fresh();
  const settings = { max_attempts: 2, dead_letter_stream: failures.slice(ROOT.length) };
  await subscription.create({ concurrency: 1, ...settings });
  await api.put(bad, JSON_TYPE, '[{"n":1},{"n":2}]');
  for (const attempt of [1, 2]) {
    let claim: Claim | string = "";
    await eventually(async () => typeof (claim = await subscription.claim()) === "object", "again");
    const { streams, ...rest } = claim as unknown as Claim;
    assert.deepEqual(pathsOf([{ streams, ...rest }]), [bad]);
    assert.equal(streams[0]?.attempt, attempt);
    await subscription.ack({ streams: [], ...rest }, { done: true, failed: { error: "no tea" } });
  }
  await eventually(async () => (await api.get(failures)).text !== "[]", "it is given up");
  const [letter] = JSON.parse((await api.get(failures)).text);
  // The stream only goes on after the event is stored there.
  let following: Claim | string = "";
  await eventually(
    async () => typeof (following = await subscription.claim()) === "object",
    "next",
  );
  const claim = following as unknown as Claim;
  assert.deepEqual(letter, {
    tracked: true,
    stream: bad.slice(ROOT.length),
    incarnation: claim.streams[0]?.incarnation,
    offset: letter.offset,
    end_offset: claim.streams[0]?.acked_offset,
    attempts: 2,
    error: "no tea",
    subscription: subscription.path.split("/").at(-1),
  });
  const rest = await api.get(`${bad}?offset=${letter.end_offset}`);
  assert.equal(rest.text, '[{"n":2}]');
  await subscription.ack(claim, { done: true });

  const retry = ADMIN_PATHS.retryEvents(null, `${letter.subscription}`, "-1");
  const response = await fetch(api.server.adminUrl + retry, { method: "POST" });
  const { events, gone, more } = await response.json();
  assert.deepEqual({ events, gone, more }, { events: 1, gone: 0, more: false });
  const again = await subscription.claimed();
  const [stream] = again.streams;
  assert.deepEqual(
    [stream?.path, stream?.acked_offset, stream?.tail_offset, stream?.retry],
    [letter.stream, letter.offset, letter.end_offset, true],
  );
  await subscription.ack(again, { done: true });
  assert.equal(await subscription.claim(), "NO_PENDING_WORK");
});

Deno.test("a stream of a worker that has died goes to another one", async () => {
  const subscription = new Subscription(1);
  const [source = ""] = subscription.sources;
  await subscription.create({ concurrency: 1, lease_ttl_ms: 1_000 });
  await api.put(source, JSON_TYPE, '{"n":1}');
  const dead = await subscription.claimed();
  let claim: Claim | string = "";
  await eventually(async () => typeof (claim = await subscription.claim()) === "object", "free");
  assert.equal((claim as unknown as Claim).streams[0]?.attempt, 2);
  const late = await subscription.ack(dead, { done: true });
  assert.deepEqual("error" in late && (late.error as { code: string }).code, "FENCED");
});

Deno.test("settings change without losing events", async () => {
  const subscription = new Subscription(2);
  const [source = "", other = ""] = subscription.sources;
  await subscription.create({});
  const change = async (settings: object) => {
    const body = JSON.stringify(settings);
    const { status, text } = await api.send("PATCH", subscription.path, { body });
    return [status, JSON.parse(text).concurrency];
  };
  await api.put(source, JSON_TYPE, '{"n":1}');
  await api.put(other, JSON_TYPE, '{"n":1}');
  const whole = await subscription.claimed();
  assert.equal(whole.streams.length, 2);
  assert.deepEqual(await change({ concurrency: 2 }), [200, 2]);
  assert.ok("error" in await subscription.ack(whole, { done: true }));
  const claims = [await subscription.claimed(), await subscription.claimed()];
  assert.deepEqual(pathsOf(claims), [...subscription.sources].sort());
  assert.deepEqual(await change({ concurrency: null, lease_ttl_ms: 2_000 }), [200, undefined]);
  assert.deepEqual(pathsOf([await subscription.claimed()]), [...subscription.sources].sort());
  assert.deepEqual(await change({ pattern: "**" }), [400, undefined]);
  const same = { type: "pull-wake", wake_stream: subscription.wakes.slice(ROOT.length) };
  const streams = subscription.sources.map((path) => path.slice(ROOT.length));
  const put = (leaseMs: number) => {
    const body = JSON.stringify({ ...same, streams, lease_ttl_ms: leaseMs });
    return api.put(subscription.path, JSON_TYPE, body);
  };
  assertStatus(await put(2_000), 200);
  assertStatus(await put(60_000), 409);
});

for (const concurrency of [undefined, 3]) {
  const how = concurrency === undefined ? "" : " with several leases";
  Deno.test(`a subscription${how} can begin with existing messages`, async () => {
    const bucket = fresh().slice(ROOT.length).replace("/", "-");
    assertStatus(await api.send("PUT", `/${bucket}`), 201);
    for (const name of ["a", "b", "c"]) {
      assertStatus(await api.put(`/${bucket}/${name}`, JSON_TYPE, '{"n":1}'), 201);
    }
    const path = `/${bucket}/__ds/subscriptions/old`;
    const settings = { type: "pull-wake", pattern: "*", wake_stream: "wakes" };
    const body = JSON.stringify({ ...settings, since: "beginning", concurrency });
    assertStatus(await api.put(path, JSON_TYPE, body), 201);
    const found = new Set<string>();
    await eventually(async () => {
      const { status, text } = await api.post(`${path}/claim`, JSON_TYPE, '{"worker":"w"}');
      if (status !== 200) return found.size === 3;
      const { wake_id, generation, token, streams } = JSON.parse(text) as Claim;
      for (const { path, acked_offset } of streams) {
        assert.equal(Number(acked_offset), 0);
        found.add(path);
      }
      const acks = streams.map(({ path, tail_offset }) => ({ stream: path, offset: tail_offset }));
      const ack = JSON.stringify({ wake_id, generation, acks, done: true });
      const headers = { authorization: `Bearer ${token}` };
      assertStatus(await api.post(`${path}/ack`, JSON_TYPE, ack, headers), 200);
      return false;
    }, "all streams are processed once");
  });
}

Deno.test("a subscription can begin at a time", async () => {
  const subscription = new Subscription(1);
  const [source = ""] = subscription.sources;
  const first = await api.put(source, JSON_TYPE, '{"n":1}');
  await new Promise((resolve) => setTimeout(resolve, 50));
  const since = new Date().toISOString();
  await new Promise((resolve) => setTimeout(resolve, 50));
  await api.append(source, JSON_TYPE, '{"n":2}');
  await assert.rejects(subscription.create({ since: "yesterday" }), /400/);
  await subscription.create({ since, concurrency: 1 });
  let claim: Claim | string = "";
  await eventually(async () => {
    claim = await subscription.claim();
    return typeof claim !== "string";
  }, "there is an event");
  const { streams } = claim as unknown as Claim;
  assert.equal(streams[0]?.acked_offset, first.headers.get("stream-next-offset"));
});
