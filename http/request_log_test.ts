import assert from "node:assert/strict";
import { createLog, type LogFields } from "../node/log.ts";
import { givenPlane } from "../tests/fixtures/plane.ts";
import { authFileOf, bearer, tokenOf } from "../tests/fixtures/tokens.ts";
import { NAMES_LENGTH_MAX } from "./logged_names.ts";

const TEXT = { "content-type": "text/plain" };

Deno.test("a request is logged after its response, without the query", async () => {
  const { ask, clock, plane, requests, close } = await givenPlane({ logRequests: true });
  await ask("PUT", "/v1/stream/a", undefined, TEXT);
  const headers = { ...TEXT, "content-length": "5" };
  const post = new Request("http://node/v1/stream/a?token=secret", {
    method: "POST",
    body: "hello",
    headers,
  });
  await clock.until(
    plane.fetch(post, { remoteAddr: { hostname: "::1", port: 4321 } }),
  );
  await ask("GET", "/v1/stream/a?offset=-1");
  await ask("GET", "/v1/stream/b");
  const seen = requests.map(({ method, path, status, bytes_in, bytes_out, remote }) =>
    [method, path, status, bytes_in, bytes_out, remote].join(" ").trimEnd()
  );
  assert.deepEqual(seen.slice(0, 3), [
    "PUT /v1/stream/a 201  0",
    "POST /v1/stream/a 204 5 0 [::1]:4321",
    "GET /v1/stream/a 200  5",
  ]);
  assert.match(seen[3] ?? "", /^GET \/v1\/stream\/b 404 {2}\d+$/);
  assert.ok(requests.every(({ ms }) => typeof ms === "number" && ms >= 0));
  assert.doesNotMatch(JSON.stringify(requests), /secret/);
  await close();
});

Deno.test("a streamed response is logged at its end, with the number of sent bytes", async () => {
  const { ask, clock, plane, requests, close } = await givenPlane({ logRequests: true });
  await ask("PUT", "/v1/stream/a", "hello", TEXT);
  const live = "http://node/v1/stream/a?offset=-1&live=sse";
  const { body } = await clock.until(plane.fetch(new Request(live)));
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  const { value } = await reader.read();
  assert.equal(requests.length, 1, "the PUT alone");
  await reader.cancel();
  await new Promise((resolve) => setTimeout(resolve, 0));
  const [, logged] = requests;
  assert.equal(logged?.path, "/v1/stream/a");
  assert.ok(Number(logged?.bytes_out) >= (value?.length ?? Infinity));
  await close();
});

Deno.test("requests are not logged by default", async () => {
  const { ask, requests, close } = await givenPlane();
  await ask("PUT", "/v1/stream/a", undefined, TEXT);
  assert.deepEqual(requests, []);
  await close();
});

const LIVE = "/__ursula/live";
const POLL = "live=long-poll&timeout_ms=0";

/** A node with `runs/a`. `logged()` sends a request, and returns its line without common fields. */
async function givenLog() {
  const authFile = authFileOf({
    backend: { scopes: ["read", "write"], buckets: ["*"] },
    writer: { scopes: ["write"], buckets: ["*"] },
  });
  const node = await givenPlane({ logRequests: true }, {}, undefined, authFile);
  const logged = async (method: string, url: string, body?: string, headers = {}) => {
    const before = node.requests.length;
    const response = await node.ask(method, url, body, {
      ...TEXT,
      ...bearer("backend"),
      ...headers,
    });
    await node.clock.until(response.text());
    await node.clock.run(10);
    assert.ok(node.requests.length > before);
    const common = ["method", "path", "ms", "bytes_in", "bytes_out", "token_id"];
    const fields = Object.entries(node.requests.at(-1) ?? {});
    return Object.fromEntries(fields.filter(([name]) => !common.includes(name))) as LogFields;
  };
  await logged("PUT", "/v1/stream/runs/a", "hello");
  return { logged, requests: node.requests, [Symbol.asyncDispose]: node.close };
}

Deno.test("a multiplexed read is logged with the names in its URL or body", async () => {
  await using node = await givenLog();
  const form = `stream=runs/a&from=-1&pattern=runs/acme/*&%73tream=runs%2Fb&id=~&${POLL}`;
  const line = { status: 200, token: "backend", patterns: "runs/acme/*", streams: "runs/a,runs/b" };
  assert.deepEqual(await node.logged("GET", `${LIVE}?${form}`), line);
  assert.deepEqual(await node.logged("POST", `${LIVE}?stream=runs/ignored`, form), line);
  const events = await node.logged("POST", LIVE, "stream=runs/a//typing");
  assert.deepEqual(events, { status: 200, token: "backend", streams: "runs/a//typing" });
  assert.deepEqual(await node.logged("GET", "/runs/a?stream=runs/ignored"), {
    status: 200,
    token: "backend",
  });
});

Deno.test("a refused multiplexed read is logged with its names", async () => {
  await using node = await givenLog();
  const url = `${LIVE}?stream=runs/a`, streams = "runs/a";
  assert.deepEqual(await node.logged("GET", url, undefined, bearer("nobody")), {
    status: 401,
    streams,
  });
  assert.deepEqual(await node.logged("GET", url, undefined, bearer("writer")), {
    status: 403,
    token: "writer",
    streams,
  });
  assert.deepEqual(await node.logged("POST", LIVE, "stream=runs/a&from=never"), {
    status: 400,
    token: "backend",
    streams,
  });
});

Deno.test("a line has whole names up to a limit, with patterns first, and counts the others", async () => {
  await using node = await givenLog();
  const names = Array.from({ length: 1_000 }, (_, at) => `runs/${1_000 + at}`);
  const form = names.map((name) => `stream=${name}`).join("&");
  const line = await node.logged("POST", LIVE, `${form}&pattern=other/*&${POLL}`);
  const shown = String(line["streams"]).split(",");
  assert.equal(line["patterns"], "other/*");
  assert.deepEqual(shown, names.slice(0, 306));
  assert.equal(line["names_cut"], names.length - shown.length);
  const long = `stream=runs/${"é".repeat(NAMES_LENGTH_MAX / 2)}&stream=runs/a`;
  assert.deepEqual(await node.logged("POST", LIVE, long), {
    status: 400,
    token: "backend",
    streams: "runs/a",
    names_cut: 1,
  });
});

Deno.test("a name can't pass for two names, a field or a line", async () => {
  await using node = await givenLog();
  const name = 'runs/a,b\n" token=admin \\ \u202e%2C';
  const line = await node.logged("GET", `${LIVE}?stream=${encodeURIComponent(name)}&${POLL}`);
  assert.deepEqual(String(line["streams"]).split(",").map(decodeURIComponent), [name]);
  for (const format of ["text", "json"] as const) {
    let text = "";
    createLog({ level: "info", format }, (line) => text += line, () => 0)("info", "request", line);
    assert.match(text, /^[ -~]+\n$/);
    assert.doesNotMatch(text, /token=admin/);
  }
});

Deno.test("no token is logged, wherever a request has it", async () => {
  await using node = await givenLog();
  const names = [
    "runs/a?token=SECRET",
    "runs/a&access_token=SECRET",
    "runs/a%3Ftoken%3DSECRET",
    "https://host/v1/proxy/1?expires=1&signature=SECRET",
    "runs/eyJhbGciOiJIUzI1NiJ9.eyJSECRET.SECRET",
    `runs/${tokenOf("backend")}`,
  ];
  for (const name of names) {
    const value = encodeURIComponent(name);
    const form = `stream=${value}&pattern=${value}&token=SECRET&id=SECRET&secret=SECRET&${POLL}`;
    const lines = [
      await node.logged("GET", `${LIVE}?${form}`),
      await node.logged("POST", LIVE, form),
      await node.logged("GET", `/runs/streams?prefix=${value}&token=SECRET`),
      await node.logged("PUT", "/runs/fork", undefined, { "stream-forked-from": name }),
    ];
    for (const line of lines) assert.match(JSON.stringify(line), /REDACTED/);
  }
  await node.logged("GET", `${LIVE}&token=SECRET`);
  assert.doesNotMatch(JSON.stringify(node.requests), /SECRET|0123456789abcdef/);
});

Deno.test("other requests are logged with the streams that they name outside their path", async () => {
  await using node = await givenLog();
  const names = async (...request: Parameters<typeof node.logged>) => {
    const { status: _status, token: _token, ...rest } = await node.logged(...request);
    return rest;
  };
  const source = { "stream-forked-from": "/runs/a%20b" };
  assert.deepEqual(await names("PUT", "/runs/f", undefined, source), {
    forked_from: "/runs/a%20b",
  });
  assert.deepEqual(await names("GET", "/runs/streams?prefix=acme/"), { prefix: "acme/" });
  assert.deepEqual(await names("GET", "/runs?folder=acme"), { folder: "acme" });
  assert.deepEqual(await names("HEAD", "/runs/a?input=runs/in"), { input: "runs/in" });
  const input = { "stream-input": "runs/in -1 00000000000000000001~1" };
  assert.deepEqual(await names("POST", "/runs/a", "x", input), { input: "runs/in" });

  const path = "/runs/__ds/subscriptions/s";
  const settings = { type: "pull-wake", pattern: "acme/*", streams: ["a"], wake_stream: "wake" };
  const webhook = { url: "https://example.com/SECRET" };
  assert.deepEqual(await names("PUT", path, JSON.stringify({ ...settings, webhook })), {
    patterns: "acme/*",
    wake_stream: "wake",
    streams: "a",
  });
  assert.deepEqual(await names("POST", `${path}/streams`, '{"streams":["b",{},"c"]}'), {
    streams: "b,c",
  });
  assert.deepEqual(await names("PATCH", path, '{"dead_letter_stream":"dead"}'), {
    dead_letter_stream: "dead",
  });

  const items = [{ path: "/runs/a?token=SECRET", headers: TEXT, length: 1 }];
  await node.logged("POST", "/__ursula/writes", `${JSON.stringify(items)}\nx`);
  assert.deepEqual(node.requests.slice(-2).map(({ path, token }) => `${path} ${token}`).sort(), [
    "/__ursula/writes backend",
    "/runs/a backend",
  ]);
  assert.doesNotMatch(JSON.stringify(node.requests), /SECRET/);
});
