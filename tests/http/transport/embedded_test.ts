/** `node.fetch` as the handler of an app's server, and as the `fetch` of clients. */

import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { DurableStream } from "@durable-streams/client";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { Ursula } from "../../../client/mod.ts";
import { type ConfigInput, createNode, type UrsulaNode } from "../../../mod.ts";
import { CLIENT_ADDRESS_PATH } from "../../../protocol/mod.ts";
import { eventually } from "../expect.ts";

const NOTES = "http://ursula/demo/notes";
const TEXT = { "content-type": "text/plain" };
const LOOPBACK = { hostname: "127.0.0.1", port: 0, onListen() {} };
const WEBSITE = { origin: "https://news.example", "sec-fetch-site": "cross-site" };
const FORWARDED = { "x-forwarded-for": "192.0.2.9" };

function test(name: string, config: ConfigInput, run: (node: UrsulaNode) => Promise<void>): void {
  Deno.test(`node.fetch ${name}`, async () => {
    const small = { raftMemory: true, cores: 1, raftGroupCount: 2, logLevel: "error" } as const;
    const node = await createNode({ ...small, ...config });
    await node.fetch("http://ursula/demo", { method: "PUT" });
    await run(node).finally(() => node.close());
  });
}

async function statusOf(responding: Promise<Response>): Promise<number> {
  const { status, body } = await responding;
  await body?.cancel();
  return status;
}

async function addressIn(responding: Promise<Response>): Promise<string> {
  return (await (await responding).json()).address;
}

function from(hostname: unknown) {
  return { remoteAddr: { hostname, port: 1 } };
}

test("gives each visitor its own rate limit", { limitRequests: "2/day" }, async (node) => {
  const statuses = [];
  for (const address of ["192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.2"]) {
    const request = new Request(NOTES, { method: "PUT", headers: FORWARDED });
    statuses.push(await statusOf(node.fetch(request, from(address))));
  }
  assert.deepEqual(statuses, [201, 200, 429, 200]);
});

test("gets the address from Deno and Hono", { trustedProxies: ["127.0.0.1"] }, async (node) => {
  const app = new Hono().all("/streams/*", mount(node.fetch));
  await using plain = Deno.serve(LOOPBACK, node.fetch);
  await using onDeno = Deno.serve(LOOPBACK, app.fetch);
  await using onNode = serve({ ...LOOPBACK, fetch: app.fetch, overrideGlobalObjects: false });
  await once(onNode, "listening");
  const { port } = onNode.address() as AddressInfo;
  for (const base of [plain.addr.port, `${onDeno.addr.port}/streams`, `${port}/streams`]) {
    const url = `http://127.0.0.1:${base}${CLIENT_ADDRESS_PATH}`;
    assert.equal(await addressIn(fetch(url)), "127.0.0.1");
    assert.equal(await addressIn(fetch(url, { headers: FORWARDED })), "192.0.2.9");
  }
});

test("trusts no caller without an address", { trustedProxies: ["127.0.0.1"] }, async (node) => {
  const unix = { remoteAddr: { transport: "unix", path: null } };
  const ended = Object.defineProperty({}, "remoteAddr", { get: () => assert.fail("closed") });
  for (const info of [undefined, null, 1, { DB: {} }, { incoming: 1 }, from(1), unix, ended]) {
    const request = new Request(`http://ursula${CLIENT_ADDRESS_PATH}`, { headers: FORWARDED });
    assert.equal(await addressIn(node.fetch(request, info)), "");
  }
});

test("understands the URLs of Deno's Unix sockets", {}, async (node) => {
  const init = { method: "PUT", headers: TEXT, body: "x" };
  const created = await node.fetch(new Request(NOTES.replace("http", "http+unix"), init));
  assert.deepEqual([created.status, created.headers.get("location")], [201, NOTES]);
  assert.equal(await (await node.fetch(NOTES)).text(), "x");
});

test("refuses other websites, but no address", {}, async (node) => {
  const put = (headers = {}) => new Request(NOTES, { method: "PUT", headers });
  const refusals = [
    node.fetch(put(WEBSITE), from("127.0.0.1")),
    node.fetch(NOTES, { headers: WEBSITE }),
    // A browser sends this without a preflight.
    node.fetch("http://ursula/__ursula/writes", { method: "POST", headers: WEBSITE, body: "[]" }),
  ];
  for (const refused of await Promise.all(refusals)) {
    assert.equal(refused.status, 403);
    assert.match(await refused.text(), /origin_forbidden.*corsOrigin/);
  }
  assert.equal(await statusOf(node.fetch(put(), from("192.0.2.1"))), 201);
});

for (const corsOrigin of ["*", [WEBSITE.origin]] as const) {
  test(`serves a website with corsOrigin ${corsOrigin}`, { corsOrigin }, async (node) => {
    assert.equal(await statusOf(node.fetch(NOTES, { method: "PUT", headers: WEBSITE })), 201);
  });
}

const PUBLIC_URLS: readonly (readonly [ConfigInput, number])[] = [
  [{}, 201],
  ...["127.0.0.1:8000", "[::1]:8000", "localhost", "app.localhost."]
    .map((host) => [{ publicUrl: `http://${host}/streams` }, 201] as const),
  ...["app.example", "10.0.0.5", "localhost.example"]
    .map((host) => [{ publicUrl: `http://${host}/streams` }, 400] as const),
  [{ publicUrl: "https://app.example", webhookAllow: ["127.0.0.1"] }, 201],
];

for (const [config, status] of PUBLIC_URLS) {
  test(`gives a local webhook ${status} with ${JSON.stringify(config)}`, config, async (node) => {
    await using worker = Deno.serve(LOOPBACK, () => new Response());
    const webhook = { url: `http://127.0.0.1:${worker.addr.port}/` };
    const response = await node.fetch("http://ursula/v1/stream/__ds/subscriptions/worker", {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ type: "webhook", pattern: "demo/*", webhook }),
    });
    assert.equal(response.status, status);
    assert.equal((await response.text()).includes("--webhook-allow"), status === 400);
  });
}

test("serves our client and the official one, also live", {}, async ({ fetch }) => {
  const ours = new Ursula("http://ursula", { fetch }).stream("demo/notes");
  await ours.create();
  const official = await DurableStream.connect({ url: NOTES, fetch });
  for (const live of ["sse", "long-poll"] as const) {
    const response = await official.stream({ offset: "now", live });
    const received = Promise.withResolvers();
    const stop = response.subscribeJson(({ items }) => items.forEach(received.resolve));
    await ours.append(live);
    assert.equal(await received.promise, live);
    stop();
  }
  const seen = [];
  for await (const message of ours.open()) {
    if (seen.push(message) === 3) break;
    if (seen.length === 2) await official.append('"official"');
  }
  assert.deepEqual(seen, ["sse", "long-poll", "official"]);
});

test("aborts requests, and frees their readers", { limitConnections: 1 }, async (node) => {
  const reason = new Error("stopped"), sse = `${NOTES}?offset=now&live=sse`;
  const untilStatus = (status: number) =>
    eventually(async () => await statusOf(node.fetch(sse)) === status, `status ${status}`);
  const signal = AbortSignal.abort(reason);
  await assert.rejects(node.fetch(NOTES, { method: "PUT", signal }), reason);
  assert.equal(await statusOf(node.fetch(new Request(NOTES), { method: "PUT" })), 201);
  for (const live of ["sse", "long-poll"]) {
    const stop = new AbortController();
    const reading = node.fetch(new URL(`${NOTES}?offset=now&live=${live}`), { signal: stop.signal })
      .then((response) => response.text());
    await untilStatus(429);
    stop.abort(reason);
    await assert.rejects(reading, reason);
    await untilStatus(200);
  }
});

test("only follows redirects and avoids compression for clients", {}, async (node) => {
  const body = "x".repeat(2000), headers = { ...TEXT, "accept-encoding": "gzip" };
  const created = await node.fetch(NOTES, { method: "PUT", headers, body });
  assert.equal(await (await node.fetch(`${NOTES}#end`, { headers })).text(), body);
  const served = await node.fetch(new Request(NOTES, { headers }));
  assert.equal(served.headers.get("content-encoding"), "gzip");

  const latest = `${NOTES}/snapshot`;
  const snapshot = `${latest}/${created.headers.get("stream-next-offset")}`;
  await node.fetch(snapshot, { method: "PUT", headers, body });
  const found = await node.fetch(latest, { headers });
  assert.deepEqual([found.url, found.redirected, await found.text()], [snapshot, true, body]);
  assert.equal(await statusOf(node.fetch(latest, { redirect: "manual" })), 307);
  assert.equal(await statusOf(node.fetch(new Request(latest))), 307);
  await assert.rejects(node.fetch(latest, { redirect: "error" }), TypeError);
});

test("accepts the URLs that it returns", { publicUrl: "https://app.example/s/" }, async (node) => {
  const created = await node.fetch(NOTES, { method: "PUT", headers: TEXT });
  const location = created.headers.get("location") ?? "";
  assert.equal(location, "https://app.example/s/demo/notes");
  await node.fetch(location, { method: "POST", headers: TEXT, body: "x" });
  assert.equal(await (await node.fetch(NOTES)).text(), "x");
});

test("lets timers run while a client polls", {}, async (node) => {
  let isDue = false;
  setTimeout(() => isDue = true);
  for (let i = 0; i < 5000 && !isDue; i++) await statusOf(node.fetch(NOTES));
  assert.ok(isDue);
});

test("responds with 503 after close()", {}, async (node) => {
  await node.fetch(NOTES, { method: "PUT", headers: TEXT });
  await node.close();
  for (const init of [{}, { method: "POST", headers: TEXT, body: "x" }, { method: "DELETE" }]) {
    assert.equal(await statusOf(node.fetch(NOTES, init)), 503);
  }
});
