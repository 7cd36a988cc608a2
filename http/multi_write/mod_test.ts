import assert from "node:assert/strict";
import {
  type GivenItem,
  multiWriteOf,
  outcomeOf,
  resultsOf,
  WRITES,
} from "../../tests/fixtures/multi_write.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { type Reply, respond } from "../reply.ts";
import type { HttpSettings } from "../settings.ts";
import { Outgoing } from "../transport/outgoing.ts";
import { PATIENCE_MS, Results } from "./results.ts";
import { BODY_BYTES_MAX } from "./write.ts";

const A = "/v1/stream/demo/a", B = "/v1/stream/demo/b", OTHER = "/v1/stream/other/a";
const TEXT = { "content-type": "text/plain" };
const JSON_TYPE = { "content-type": "application/json" };
const FROM = { remoteAddr: { hostname: "10.0.0.1", port: 1 } };
const put = (path: string): GivenItem => ({ method: "PUT", path, headers: TEXT });
const post = (path: string, body = "x"): GivenItem => ({ path, headers: TEXT, body });

async function given(settings: Partial<HttpSettings> = {}, authFile?: string) {
  const node = await givenPlane(settings, {}, undefined, authFile);
  const alone = ({ method = "POST", path, headers, body }: GivenItem) => {
    const bytes = body === undefined ? undefined : new TextEncoder().encode(body);
    const all = { ...headers, "content-length": `${bytes?.length ?? 0}` };
    const request = new Request(`http://node${path}`, { method, headers: all, body: bytes });
    return node.clock.until(node.plane.fetch(request, FROM));
  };
  const results = async (items: GivenItem[], headers = {}) => {
    const response = await alone({ path: WRITES, headers, body: multiWriteOf(items) });
    const text = await node.clock.until(response.text());
    assert.equal(response.status, 200, text);
    return resultsOf(text);
  };
  const outcomes = async (items: GivenItem[], headers = {}) =>
    (await results(items, headers)).map(outcomeOf);
  const metrics = async () => await (await node.ask("GET", "/metrics")).text();
  const close = async () => {
    await node.close();
    assert.deepEqual(node.errors, []);
  };
  return { ...node, alone, results, outcomes, metrics, [Symbol.asyncDispose]: close };
}

Deno.test("each item has the response that it would have had alone", async () => {
  const producer = (seq: number, epoch = 1) => ({
    ...JSON_TYPE,
    "producer-id": "p",
    "producer-epoch": `${epoch}`,
    "producer-seq": `${seq}`,
  });
  const items: GivenItem[] = [
    post(A),
    { method: "HEAD", path: A },
    { method: "PUT", path: A, headers: { ...JSON_TYPE, "stream-ttl": "60" }, body: "[1]" },
    { method: "PUT", path: A, headers: { ...JSON_TYPE, "if-none-match": "*" } },
    put(A),
    post(A),
    { path: A, headers: producer(0), body: '["ä", 2]' },
    { path: A, headers: producer(0), body: '["ä", 2]' },
    { path: A, headers: producer(2), body: "3" },
    { path: A, headers: producer(0, 0), body: "3" },
    { path: "/demo/a/append-batch", headers: producer(1), body: "\0\0\0\x014\0\0\0\x015" },
    { path: A, headers: JSON_TYPE, body: "{" },
    { path: A, headers: JSON_TYPE },
    { path: A, headers: JSON_TYPE, body: "1".repeat(101) },
    { path: A, headers: { ...JSON_TYPE, "if-match": "0" }, body: "6" },
    { path: A, headers: { ...JSON_TYPE, "if-unmodified-since": "now" }, body: "6" },
    { path: A, headers: { ...JSON_TYPE, "stream-seq": "é" }, body: "6" },
    { path: A, headers: { ...JSON_TYPE, "stream-seq": "a" }, body: "7" },
    { path: `${A}?incarnation=other`, headers: JSON_TYPE, body: "7" },
    { method: "PUT", path: B, headers: { "stream-forked-from": A } },
    { method: "HEAD", path: A },
    { path: A, headers: { "stream-closed": "true" } },
    { path: A, headers: JSON_TYPE, body: "8" },
    post("/v1/stream/demo/%zz"),
  ];
  await using one = await given({ appendBytesMax: 100 });
  await using other = await given({ appendBytesMax: 100 });
  const common = /^(access-control-.*|x-content-type-options|cross-origin-.*|stream-incarnation)$/;
  const own = (headers: [string, string][]) =>
    headers.filter(([name]) => !common.test(name)).sort();
  for (const item of items) {
    const expected = await one.alone(item);
    const [{ status, headers, body = "" } = assert.fail()] = await other.results([item]);
    assert.deepEqual(
      [status, own(Object.entries(headers)), "stream-incarnation" in headers, body],
      [
        expected.status,
        own([...expected.headers]),
        expected.headers.has("stream-incarnation"),
        await expected.text(),
      ],
      JSON.stringify(item),
    );
  }
  assert.equal(await (await other.ask("GET", A)).text(), '[1,"ä",2,4,5,6]');
});

Deno.test("a thousand items are stored in their own streams, and one that fails stops none", async () => {
  await using node = await given();
  const paths = Array.from({ length: 999 }, (_, at) => `/v1/stream/demo/${at}`);
  assert.deepEqual(new Set(await node.outcomes(paths.map(put))), new Set([201]));
  const outcomes = await node.outcomes([post(A), ...paths.map((path) => post(path, `${path}\n`))]);
  assert.deepEqual(outcomes, ["stream_not_found", ...paths.map(() => 204)]);
  for (const path of [paths[0], paths[500], paths[998]] as string[]) {
    assert.equal(await (await node.ask("GET", path)).text(), `${path}\n`);
  }
  const { bounds } = await (await node.ask("GET", "/__ursula/metrics")).json();
  assert.equal(bounds.body_bytes_in_flight.now, 0);
});

Deno.test("items can't reach other routes", async () => {
  await using node = await given();
  await node.outcomes([put(A)]);
  const paths = [WRITES, "/__ursula/live", "/demo", "/demo/a/append-batch", "/demo/a/snapshot/0"];
  assert.deepEqual(
    await node.outcomes(paths.map((path) => post(path))),
    paths.map(() => "bad_request"),
  );
});

Deno.test("a request that isn't valid as a whole changes nothing", async () => {
  await using node = await given();
  const body = multiWriteOf([put(A)]);
  const refusals = [
    [{}, `${body}x`, "bad_request"],
    [{}, multiWriteOf([{ ...put(A), body: "x".repeat(BODY_BYTES_MAX) }]), "payload_too_large"],
    [{ "stream-incarnation": "a" }, body, "invalid_header"],
    [{ "if-match": "0" }, body, "invalid_header"],
    [{ "content-encoding": "gzip" }, body, "body_encoded"],
  ] as const;
  for (const [headers, body, code] of refusals) {
    assert.equal(
      (await (await node.alone({ path: WRITES, headers, body })).json()).error.code,
      code,
    );
  }
  assert.equal((await node.alone({ method: "HEAD", path: A })).status, 404);
});

Deno.test("each item needs the permissions for its own stream", async () => {
  await using node = await given(
    {},
    authFileOf({
      all: { scopes: ["read", "write"], buckets: ["*"] },
      demo: { scopes: ["write"], buckets: ["demo"] },
    }),
  );
  await node.outcomes([put(A), put(OTHER)], bearer("all"));
  const fork = { method: "PUT", path: B, headers: { "stream-forked-from": OTHER } };
  assert.deepEqual(
    await node.outcomes([post(A), post(OTHER), fork, { method: "HEAD", path: A }], bearer("demo")),
    [204, "forbidden", "forbidden", 403],
  );
  assert.equal((await node.alone({ path: WRITES, body: multiWriteOf([post(A)]) })).status, 401);
});

Deno.test("limits count the items, and neither their request nor its results", async () => {
  const requests = { amount: 4, periodMs: 60_000 };
  await using node = await given({ limits: { requests, bytes: { amount: 10, periodMs: 60_000 } } });
  await node.outcomes([put(A)]);
  assert.deepEqual(await node.outcomes([post(A, "12345"), post(A, "1234")]), [204, 204]);
  const results = await node.results([post(A, "12"), post(A), post(A, "")]);
  assert.deepEqual(results.map(outcomeOf), ["byte_limit", 204, "request_limit"]);
  assert.equal(results[2]?.headers["retry-after"], "15");
});

Deno.test("a request without valid items counts itself", async () => {
  await using node = await given({ limits: { requests: { amount: 1, periodMs: 60_000 } } });
  assert.equal((await node.alone({ path: WRITES, body: "[" })).status, 400);
  assert.equal((await node.alone({ path: WRITES, body: "[" })).status, 429);
});

Deno.test("a request whose token is refused counts itself", async () => {
  await using node = await given(
    { limits: { requests: { amount: 1, periodMs: 60_000 } } },
    authFileOf({ reader: { scopes: ["read"], buckets: ["*"] } }),
  );
  for (const [token, status] of [["unknown", 401], ["reader", 403]] as const) {
    const request = { path: WRITES, headers: bearer(token), body: multiWriteOf([post(A)]) };
    assert.equal((await node.alone(request)).status, status);
    assert.equal((await node.alone(request)).status, 429, token);
  }
});

Deno.test("the items of one request can't overfill a bucket together", async () => {
  await using node = await given({ limits: { bucketBytes: 10_000 } });
  await node.outcomes([put(A), put(OTHER)]);
  const items = [A, A, A, OTHER].map((path) => post(path, "x".repeat(4_000)));
  const outcomes = await node.outcomes(items);
  assert.deepEqual([...outcomes.slice(0, 3).sort(), outcomes[3]], [204, 204, "bucket_full", 204]);
});

Deno.test("each item has a line in the log, and is counted in the metrics", async () => {
  await using node = await given({ logRequests: true });
  await node.outcomes([put(A)]);
  node.requests.length = 0;
  await node.outcomes([post(`${A}?a=secret`, "abc"), post(B)]);
  const lines = node.requests.filter(({ path }) => path !== WRITES)
    .map(({ method, path, status, bytes_in, remote }) => [method, path, status, bytes_in, remote]);
  assert.deepEqual(lines.sort(), [
    ["POST", A, 204, 3, "10.0.0.1:1"],
    ["POST", B, 404, 1, "10.0.0.1:1"],
  ]);
  const counts = (await node.metrics()).split("\n").filter((line) =>
    /^ursula_http_responses_total.*(append|create|multi_write).* [1-9]/.test(line)
  ).map((line) => line.replace(/.*route="(\w+)".*"(\d+)"\}/, "$1 $2"));
  assert.deepEqual(counts, ["append 204 1", "append 404 1", "create 201 1", "multi_write 200 2"]);
});

Deno.test("results wait a moment for each other, but not for a slow one", async () => {
  const clock = new SimClock();
  const outgoing = new Outgoing(clock, 1 << 20);
  const replies: Reply[] = [];
  const results = new Results({ clock, outgoing }, { reply: (reply) => replies.push(reply) }, 4);
  results.add(2, respond(204, {}));
  await clock.run(PATIENCE_MS - 1);
  results.add(0, respond(204, {}));
  assert.equal(replies.length, 0);
  await clock.run(1);
  const reader = (replies[0]?.body as ReadableStream<Uint8Array>).getReader();
  const next = async () => {
    const { value } = await clock.until(reader.read());
    return value && resultsOf(new TextDecoder().decode(value)).map(({ item }) => item);
  };
  assert.deepEqual(await next(), [0, 2]);
  results.add(3, respond(204, {}));
  assert.deepEqual(await next(), [3]);
  results.add(1, respond(204, {}));
  assert.deepEqual([await next(), await next(), outgoing.bytes], [[1], undefined, 0]);
  outgoing.close();
});

Deno.test("results are dropped if the client has left", async () => {
  const clock = new SimClock();
  const outgoing = new Outgoing(clock, 1 << 20);
  const replies: Reply[] = [];
  const results = new Results({ clock, outgoing }, { reply: (reply) => replies.push(reply) }, 2);
  results.add(0, respond(204, {}));
  await clock.run(PATIENCE_MS);
  const reader = (replies[0]?.body as ReadableStream<Uint8Array>).getReader();
  await clock.until(reader.read());
  const waiting = reader.read();
  await clock.run(1);
  await reader.cancel();
  results.add(1, respond(204, {}));
  await clock.run(1);
  assert.deepEqual([(await waiting).done, outgoing.bytes, replies.length], [true, 0, 1]);
  outgoing.close();
});

Deno.test("results don't queue behind large responses", async () => {
  const clock = new SimClock(), outgoing = new Outgoing(clock, 1 << 30);
  const setTimer = clock.setTimer.bind(clock);
  clock.setTimer = (ms, callback) => setTimer(Math.max(ms, 1), callback);
  const download = new Uint8Array(1 << 20);
  for (let n = 0; n < 1_000; n++) void outgoing.body(download).getReader().read();
  const { promise, resolve: reply } = Promise.withResolvers<Reply>();
  const results = new Results({ clock, outgoing }, { reply }, 2);
  results.add(0, respond(204, {}));
  const { body } = await clock.until(promise), sinceMs = clock.monotonicMs();
  assert.ok(body instanceof ReadableStream);
  results.add(1, respond(204, {}));
  assert.equal(resultsOf(await clock.until(new Response(body).text())).length, 2);
  assert.equal(clock.monotonicMs(), sinceMs);
});

Deno.test("items keep their client's address after the runtime has closed the request", async () => {
  await using node = await given({ limits: { requests: { amount: 100, periodMs: 1_000 } } });
  await node.outcomes([put(A)]);
  let lookups = 0;
  // Deno's getter throws once the response has begun, and its client has left.
  const arrival = {
    get remoteAddr() {
      if (lookups++ > 0) throw new TypeError("Request closed");
      return FROM.remoteAddr;
    },
  };
  const body = multiWriteOf([post(A), post(A), post(A)]);
  const headers = { "content-length": `${body.length}` };
  const request = new Request(`http://node${WRITES}`, { method: "POST", headers, body });
  const response = await node.clock.until(node.plane.fetch(request, arrival));
  const results = resultsOf(await node.clock.until(response.text()));
  assert.deepEqual(results.map(outcomeOf), [204, 204, 204]);
});
