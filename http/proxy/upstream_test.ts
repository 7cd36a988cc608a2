import assert from "node:assert/strict";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { SystemClock } from "../../io/clock.ts";
import { SETTINGS } from "../../tests/fixtures/plane.ts";
import { givenUpstream } from "../../tests/fixtures/upstream.ts";
import { hasNamedHost, startOf, Upstream, type UpstreamSettings } from "./upstream.ts";

const REQUEST = { method: "GET", headers: () => ({}), body: new Uint8Array() };

function upstreamOf(
  allow: string[],
  isDevelopment: boolean,
  more: Partial<UpstreamSettings> = {},
): Upstream {
  const webhooks = { allow, isDevelopment };
  return new Upstream({ ...SETTINGS, webhooks, ...more }, new SystemClock());
}

Deno.test("Upstream only connects to private addresses that the operator allows", async () => {
  await using server = await givenUpstream();
  const url = new URL(server.url);
  const { signal } = new AbortController();
  const allowing = (pattern: string, proxiesToLoopback: boolean) =>
    upstreamOf([], false, { proxyAllow: [pattern], proxiesToLoopback });
  for (const upstream of [allowing(`${url}*`, false), allowing("http://*:*/*", true)]) {
    const sent = upstream.send(url, REQUEST, signal);
    await assert.rejects(sent, /localhost resolves to a loopback address/);
  }
  assert.equal(server.count, 0);
  for (
    const upstream of [
      upstreamOf(["localhost"], false),
      upstreamOf([], true),
      allowing(`${url}*`, true),
    ]
  ) {
    const sent = upstream.send(url, REQUEST, signal);
    (await server.next()).response.end("tea");
    const response = await sent;
    assert.equal(new TextDecoder().decode(await startOf(response)), "tea");
    response.end();
  }
});

Deno.test("Upstream sends nothing for a client that has already disconnected", async () => {
  await using server = await givenUpstream();
  const sent = upstreamOf([], true).send(new URL(server.url), REQUEST, AbortSignal.abort());
  void server.next().then(({ response }) => response.end());
  await assert.rejects(sent, /the client has disconnected/);
  assert.equal(server.count, 0);
});

Deno.test("Upstream decodes responses that are compressed although nobody asked for it", async () => {
  await using server = await givenUpstream();
  const rows = [["gzip", gzipSync("tea")], ["br", brotliCompressSync("tea")]] as const;
  for (const [encoding, body] of rows) {
    const sent = upstreamOf([], true).send(new URL(server.url), REQUEST, AbortSignal.any([]));
    const { headers, response } = await server.next();
    assert.equal(headers["accept-encoding"], "identity");
    response.writeHead(200, { "content-encoding": encoding }).end(body);
    const result = await sent;
    assert.equal(new TextDecoder().decode(await startOf(result)), "tea", encoding);
    result.end();
  }
});

Deno.test("Upstream waits ten minutes for the headers of a response", async () => {
  await using server = await givenUpstream();
  const clock = new SystemClock(), delays: number[] = [];
  const setTimer = clock.setTimer.bind(clock);
  let expire = () => {};
  clock.setTimer = (ms, call) => {
    if (delays.push(ms) === 1) expire = call;
    return setTimer(ms, call);
  };
  const sent = new Upstream(SETTINGS, clock).send(new URL(server.url), REQUEST);
  await server.next();
  assert.equal(delays[0], 600_000);
  expire();
  await assert.rejects(sent, { kind: "timeout" });
});

Deno.test("hasNamedHost() is only true if no user can choose what the host resolves to", () => {
  const rows: [pattern: string, url: string, isNamed: boolean][] = [
    ["https://api.example.com/*", "https://api.example.com/v1", true],
    ["http://[::1]:8000/*", "http://[::1]:8000/", true],
    ["http://models:*/*", "http://models:8000/", true],
    ["https://*.example.com/*", "https://a.example.com/", true],
    ["https://models.*.example.com/*", "https://models.eu.example.com/", true],
    ["http://*.example.com/*", "http://a.example.com/", false],
    ["https://*/*", "https://a.example.com/", false],
    ["https://*.com/*", "https://example.com/", false],
    ["https://*example.com/*", "https://myexample.com/", false],
    ["https://api.example.*/*", "https://api.example.org/", false],
  ];
  for (const [pattern, url, isNamed] of rows) {
    assert.equal(
      hasNamedHost([pattern, "https://other.example/*"], new URL(url)),
      isNamed,
      pattern,
    );
  }
});
