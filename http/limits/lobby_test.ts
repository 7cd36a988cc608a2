import assert from "node:assert/strict";
import { APPEND_WAIT_MS_MAX, IN_FLIGHT_MIN } from "../../shard/load/admission.ts";
import { eventually } from "../../tests/eventually.ts";
import { batchOf } from "../../tests/fixtures/batch.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { LOGIN, signer } from "../../tests/fixtures/signer.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";
import { occupy } from "../../tests/fixtures/write_queue.ts";
import type { HttpSettings } from "../settings.ts";
import type { Arrival } from "../transport/stalled_clients.ts";
import { REQUEST_BYTES, WAIT_MS_MAX } from "./write_queue.ts";

const A = "/v1/stream/demo/a", B = "/v1/stream/demo/b";
const DEADLINE_MS = APPEND_WAIT_MS_MAX + WAIT_MS_MAX;
const TEXT = { "content-type": "text/plain" };
const ALL = { scopes: ["read", "write"], buckets: ["*"] };

interface Sent {
  readonly method?: string;
  readonly path?: string;
  readonly body?: string | Uint8Array<ArrayBuffer> | ReadableStream;
  readonly headers?: Record<string, string>;
  readonly arrival?: Arrival;
}

const from = (hostname: string): Arrival => ({ remoteAddr: { hostname, port: 1 } });

function multiWrite(path: string, body: string): Sent {
  const items = JSON.stringify([{ path, headers: TEXT, length: body.length }]);
  return { path: "/__ursula/writes", body: `${items}\n${body}` };
}

/** A node with the streams `A` and `B`, on which no write starts until `release()` is called. */
async function occupied(settings: Partial<HttpSettings> = {}, authFile?: string) {
  const node = await givenPlane(settings, {}, undefined, authFile);
  const { writes } = node.plane.context, run = writes.run.bind(writes);
  const owner = { ...TEXT, ...authFile && bearer("owner") };
  for (const path of [A, B]) await node.ask("PUT", path, undefined, owner);
  let prepared = 0;
  writes.run = (...write) => (prepared++, run(...write));
  const send = ({ method = "POST", path = A, body = "", arrival = from("a"), ...sent }: Sent) => {
    const length = body instanceof ReadableStream ? {} : { "content-length": `${body.length}` };
    const headers = { ...TEXT, ...length, ...sent.headers } as Record<string, string>;
    const init = { method, headers, body: method === "GET" ? undefined : body };
    return node.plane.fetch(new Request(`http://node${path}`, init), arrival);
  };
  return {
    ...node,
    send,
    /** Sends requests one after the other, without waiting for their responses. */
    async sendAll(all: readonly Sent[]): Promise<Promise<Response>[]> {
      const responses: Promise<Response>[] = [];
      for (const sent of all) {
        responses.push(send(sent));
        await node.clock.run(1);
      }
      return responses;
    },
    /** How many writes wait whose handler hasn't prepared a command. */
    early: () => writes.size - prepared,
    release: occupy(node.runtime.admission),
    read: async (path = A) =>
      await node.clock.until((await node.ask("GET", path, undefined, owner)).text()),
    async [Symbol.asyncDispose]() {
      await node.close();
      assert.deepEqual(node.errors, []);
    },
  };
}

Deno.test("only small writes from a listener wait before their handler", async () => {
  const cases: [string, Sent, number][] = [
    ["an append", { body: "a" }, 1],
    ["a close", { headers: { "stream-closed": "true" } }, 1],
    ["a create", { method: "PUT", path: "/v1/stream/demo/c" }, 1],
    ["a batch", { path: "/demo/a/append-batch", body: batchOf(["a"]) }, 1],
    ["a large append", { body: "a".repeat(100_000) }, 0],
    ["no length", { body: ReadableStream.from([new Uint8Array(1)]) }, 0],
    ["Expect", { body: "a", headers: { expect: "100-continue" } }, 0],
    ["a multi-write", multiWrite(A, "a"), 0],
    ["an embedded handler", { body: "a", arrival: { ...from("127.0.0.1"), isEmbedded: true } }, 0],
  ];
  for (const [name, sent, early] of cases) {
    await using node = await occupied();
    await node.sendAll([sent]);
    assert.deepEqual([node.plane.context.writes.size, node.early()], [1, early], name);
  }
});

Deno.test("without overload, a write doesn't enter the queue", async () => {
  await using node = await occupied();
  node.release();
  const { writes } = node.plane.context, addEarly = writes.addEarly.bind(writes);
  let waited = 0;
  writes.addEarly = (...write) => (waited++, addEarly(...write));
  const { status } = await node.clock.until(node.send({ body: "a" }));
  assert.deepEqual([status, waited], [204, 0]);
});

Deno.test("reads, claims, acknowledgements and probes don't wait with the writes", async () => {
  await using node = await occupied();
  await node.sendAll([{ body: "a" }]);
  const jobs = "/__ds/subscriptions/jobs", sinceMs = node.clock.monotonicMs();
  const others: Sent[] = [
    { method: "GET" },
    { method: "GET", path: "/readyz" },
    { path: `${jobs}/claim`, body: "{}" },
    { path: `${jobs}/ack`, body: "{}" },
    { path: "/__ursula/live", body: "stream=demo/a" },
    { method: "DELETE", path: B },
  ];
  for (const sent of others) {
    const response = await node.clock.until(node.send(sent));
    await response.body?.cancel();
    assert.ok(node.clock.monotonicMs() - sinceMs < 100, `${sent.path} has waited`);
  }
  assert.equal(node.plane.context.writes.size, 1);
});

Deno.test("uploads that stall take no turn and no place in the queue", async () => {
  await using node = await occupied();
  const headers = { "content-length": "1" };
  for (let n = 0; n < 2 * IN_FLIGHT_MIN; n++) {
    void node.send({ body: new ReadableStream(), headers });
  }
  const [write] = await node.sendAll([{ body: "a" }]);
  assert.equal(node.plane.context.writes.size, 1);
  node.release();
  await node.clock.run(100);
  assert.equal(await node.read(), "a");
  assert.equal((await write)?.status, 204);
});

Deno.test("a flood for a group without a leader doesn't stop the writes of others", async () => {
  await using node = await occupied();
  node.release();
  const { streams, admission } = node.runtime, append = streams.append.bind(streams);
  const names = Array.from("cdefgh");
  const other = names.find((name) => streams.homeOf(`demo/${name}`) !== streams.homeOf("demo/a"));
  const path = `/v1/stream/demo/${other}`;
  await node.ask("PUT", path);
  streams.append = (command) => command.key === "demo/a" ? new Promise(() => {}) : append(command);
  await node.sendAll(Array(IN_FLIGHT_MIN + 100).fill({ body: "x" }));
  assert.ok(node.plane.context.writes.size > 0);
  // Even the event loop is late.
  admission.tick(1_000);
  const sinceMs = node.clock.monotonicMs();
  assert.equal((await node.clock.until(node.send({ path, body: "q" }))).status, 204);
  assert.ok(node.clock.monotonicMs() - sinceMs < 10);
});

Deno.test("a body that breaks off in the lobby gets the handler's error", async () => {
  await using node = await occupied();
  const body = new ReadableStream({ pull: (controller) => controller.error(new Error("gone")) });
  const response = await node.clock.until(node.send({ body, headers: { "content-length": "1" } }));
  assert.equal((await response.json()).error.code, "body_broken_off");
});

Deno.test("writes of any kind keep their order, whether or not they wait in the lobby", async () => {
  const large = "L".repeat(100_000);
  const kinds: ((text: string) => Sent)[] = [
    (body) => ({ body }),
    (text) => ({ path: "/demo/a/append-batch", body: batchOf([text]) }),
    (text) => ({ body: text + large }),
    (text) => multiWrite(A, text),
    (body) => ({ body, headers: { expect: "100-continue" } }),
  ];
  for (const first of kinds) {
    for (const second of kinds) {
      await using node = await occupied();
      await node.ask("DELETE", A);
      const create = { method: "PUT", body: "0" }, close = { headers: { "stream-closed": "true" } };
      const responses = await node.sendAll([create, first("1"), second("2"), first("3"), close]);
      node.release();
      await node.clock.run(100);
      await node.clock.until(Promise.all(responses));
      assert.equal((await node.read()).replaceAll(large, ""), "0123", `${first} and ${second}`);
    }
  }
});

Deno.test("the batches for one stream start together, although their handlers yield", async () => {
  await using node = await occupied();
  const batch = { path: "/demo/a/append-batch", body: batchOf(["a"]) };
  await node.sendAll(Array(100).fill(batch));
  node.release();
  const { writes } = node.plane.context;
  while (writes.size === 100) await node.clock.step();
  assert.equal(writes.size, 0);
});

Deno.test("a write that its handler refuses frees its slot and its stream", async () => {
  await using node = await occupied();
  const invalid = [{ path: "/demo/a/append-batch", body: "?" }, { body: "" }];
  const responses = await node.sendAll([...invalid, { body: "a" }]);
  node.release();
  const statuses = (await node.clock.until(Promise.all(responses))).map(({ status }) => status);
  assert.deepEqual(statuses, [400, 400, 204]);
  const { admission } = node.runtime, { bodies, writes } = node.plane.context;
  assert.deepEqual([admission.inFlight, bodies.budget.bytes, writes.isCrowded], [0, 0, false]);
});

Deno.test("callers behind a proxy take turns", async () => {
  await using node = await occupied({ trustedProxies: ["10.0.0.1"] });
  const via = (client: string, body: string): Sent => ({
    body,
    arrival: from("10.0.0.1"),
    headers: { "x-forwarded-for": client },
  });
  const sent = [...Array(4).fill(via("192.0.2.1", "x")), via("192.0.2.2", "q")];
  const responses = await node.sendAll(sent);
  assert.equal(node.early(), 5);
  node.release();
  await node.clock.until(Promise.all(responses));
  assert.equal(await node.read(), "xqxxx");
});

Deno.test("a caller's streams take turns, so its busiest one is rejected first", async () => {
  await using node = await occupied({ waitingBytesMax: 100 * (REQUEST_BYTES + 1) });
  const flood = await node.sendAll(Array(200).fill({ body: "x" }));
  const quiet = node.send({ path: B, body: "q" }), order: Response[] = [];
  for (const response of [...flood, quiet]) void response.then((one) => order.push(one));
  await node.clock.run(1_000);
  assert.equal(order.splice(0).filter(({ status }) => status === 503).length, 120);
  const { streams } = node.runtime, append = streams.append.bind(streams), keys: string[] = [];
  streams.append = (command) => (keys.push(command.key), append(command));
  node.release();
  assert.equal((await node.clock.until(quiet)).status, 204);
  assert.equal(keys.indexOf("demo/b"), 1);
});

Deno.test("only a verified token names a caller, and a new token overtakes nothing", async () => {
  const key = await signer("one");
  const text = authFileOf({ owner: ALL });
  await using node = await occupied({}, text);
  node.plane.context.gate?.reload({
    text: authFileOf({ owner: ALL }, [{ ...LOGIN, buckets: ["*"], jwks_file: "keys" }]),
    keyFiles: new Map([["keys", JSON.stringify({ keys: [key.jwk] })]]),
  });
  const as = async (sub: string, by = key) => ({
    authorization: `Bearer ${await by.sign({ sub })}`,
  });
  const [ann, renewed, bob] = [await as("ann"), await as("ann"), await as("bob")];
  const { writes } = node.plane.context, responses: Promise<Response>[] = [];
  const sent = [
    [ann, "1"],
    [ann, "2"],
    [ann, "3"],
    [renewed, "4"],
    [bob, "a"],
    [bob, "b"],
  ] as const;
  for (const [headers, body] of sent) {
    // Each of a user's writes comes from another address.
    responses.push(node.send({ headers, body, arrival: from(body) }));
    await eventually(() => writes.size === responses.length);
  }
  assert.equal(node.early(), 3, "the first write with each token has gone to its handler");
  for (const headers of [await as("ann", await signer("one")), bearer("unknown"), {}]) {
    assert.equal((await node.send({ headers, body: "!" })).status, 401);
  }
  node.release();
  await node.clock.until(Promise.all(responses));
  assert.equal(await node.read(), "1a2b34");
});

Deno.test("a caller that keeps to its rate limit gets no 429 for having waited", async () => {
  await using node = await occupied({ limits: { requests: { amount: 10, periodMs: 1_000 } } });
  const responses: Promise<Response>[] = [];
  for (; responses.length < 15; await node.clock.run(200)) {
    responses.push(node.send({ body: "a" }));
    assert.equal((await node.clock.until(node.send({ method: "GET" }))).status, 200);
  }
  node.release();
  const statuses = (await node.clock.until(Promise.all(responses))).map(({ status }) => status);
  assert.deepEqual(new Set(statuses), new Set([204]));
});

Deno.test("a write that times out in the lobby is answered, counted and logged as any other", async () => {
  await using node = await occupied({ logRequests: true });
  const headers = { origin: "https://app.example" };
  const sent = [{ body: "a", headers }, { body: "a".repeat(100_000), headers }];
  const [early, prepared] = await node.clock.until(Promise.all(sent.map(node.send)));
  assert.deepEqual([early?.status, early?.headers.get("access-control-allow-origin")], [503, "*"]);
  assert.deepEqual([...early?.headers ?? []], [...prepared?.headers ?? []]);
  assert.equal(await early?.text(), await prepared?.text());
  const times = node.requests.filter(({ status }) => status === 503).map(({ ms }) => Number(ms));
  assert.deepEqual(times.map((ms) => ms >= DEADLINE_MS && ms < DEADLINE_MS + 100), [true, true]);
  assert.match(await node.read("/metrics"), /bound_refused_total\{bound="writes_in_flight"\} 2\n/);
  node.release();
  await node.clock.run(1_000);
  assert.equal(await node.read(), "");
});

Deno.test("a small write's wait for memory counts toward its deadline", async () => {
  await using node = await occupied();
  const { budget } = node.plane.context.bodies, sinceMs = node.clock.monotonicMs();
  budget.bytes += 2 * budget.bytesMax;
  const response = node.send({ body: "a" });
  await node.clock.run(3_000);
  assert.equal(node.early(), 0);
  budget.bytes -= 2 * budget.bytesMax;
  await node.clock.run(100);
  assert.equal(node.early(), 1);
  assert.equal((await node.clock.until(response)).status, 503);
  const tookMs = node.clock.monotonicMs() - sinceMs;
  assert.ok(tookMs >= DEADLINE_MS && tookMs <= DEADLINE_MS + 100, `${tookMs}`);
});
