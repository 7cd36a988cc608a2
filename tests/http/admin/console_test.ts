/** The console: its page and files in both APIs, and the protection against other pages. */

import assert from "node:assert/strict";
import { freePorts } from "../../cluster/ports.ts";
import { isLong } from "../../long.ts";
import { browserOptions, openSharedPage } from "../browser.ts";
import { send, start } from "../client.ts";
import { assertError, assertStatus, hasState } from "../expect.ts";
import { RawConnection } from "../raw.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const api = file.serve("--core-count", isLong ? "2" : "1");
const server = () => api.server;
const BROWSER = { accept: "text/html,application/xhtml+xml,*/*;q=0.8" };
const HTML = { "content-type": "text/html" };

function planes(): string[] {
  return [server().url, server().adminUrl];
}

file.test("/ returns the page for browsers, and the list of buckets for programs", async () => {
  for (const plane of planes()) {
    const page = await send(`${plane}/`, "GET", { headers: BROWSER });
    assertStatus(page, 200);
    assert.equal(page.headers.get("content-type"), "text/html; charset=utf-8");
    assert.equal(page.headers.get("cache-control"), "no-store");
    assert.match(page.headers.get("vary") ?? "", /^accept\b/);
    assert.match(page.text, /^<!doctype html>/i);
    const ofJava = "text/html, image/gif, image/jpeg, */*; q=0.2";
    for (const accept of ["*/*", "application/json", ofJava]) {
      const list = await send(`${plane}/`, "GET", { headers: { accept } });
      assert.equal(list.headers.get("content-type"), "application/json");
      assert.ok(Array.isArray(JSON.parse(list.text).buckets));
      assert.match(list.headers.get("vary") ?? "", /^accept\b/);
    }
  }
});

file.test("the page only loads files from the server, and can't be in a frame", async () => {
  for (const plane of planes()) {
    const { headers, text } = await send(`${plane}/`, "GET", { headers: BROWSER });
    const policy = headers.get("content-security-policy") ?? "";
    assert.match(policy, /default-src 'none'.*script-src 'self'.*frame-ancestors 'none'/);
    const files = Array.from(text.matchAll(/(?:src|href)="?([^" >]+)/g), ([, path = ""]) => path)
      .filter((path) => !path.startsWith("data:"));
    assert.ok(files.length > 0);
    for (const path of files) {
      // The files must also work below a prefix.
      assert.match(path, /^__ursula\/console\//);
      const asset = await send(`${plane}/${path}`, "GET");
      assertStatus(asset, 200, path);
      const known = { "if-none-match": asset.headers.get("etag") ?? "" };
      assertStatus(await send(`${plane}/${path}`, "GET", { headers: known }), 304, path);
    }
    assertError(await send(`${plane}/__ursula/console/none.js`, "GET"), "not_found");
    assertError(await send(`${plane}/__ursula/console/app.js`, "POST"), "method_not_allowed");
  }
});

file.test("--console off disables the page", async () => {
  await using other = await start({ memory: true, args: ["--console", "off"] });
  for (const plane of [other.url, other.adminUrl]) {
    const list = await send(`${plane}/`, "GET", { headers: BROWSER });
    assert.equal(list.headers.get("content-type"), "application/json");
    assertError(await send(`${plane}/__ursula/console/app.js`, "GET"), "not_found");
  }
});

file.test("the page works before the cluster is formed", async () => {
  const [own = 0, other = 0] = freePorts(2);
  const peers = [`1=http://127.0.0.1:1,cluster=127.0.0.1:${own}`];
  peers.push(`2=http://127.0.0.1:2,cluster=127.0.0.1:${other}`);
  const args = ["--raft-node-id", "1", "--cluster-listen", `127.0.0.1:${own}`];
  for (const peer of peers) args.push("--raft-peer", peer);
  await using alone = await start({ memory: true, args });
  for (const plane of [alone.url, alone.adminUrl]) {
    assertStatus(await send(`${plane}/`, "GET", { headers: BROWSER }), 200);
    assertStatus(await send(`${plane}/__ursula/console/app.js`, "GET"), 200);
    assertError(await send(`${plane}/`, "GET"), "not_ready");
  }
});

file.test("both APIs have the same streams, including live reads", async () => {
  const { url, adminUrl } = server();
  const path = "/v1/stream/shared/a";
  assertStatus(await send(adminUrl + path, "PUT", { headers: HTML, body: "one," }), 201);
  assertStatus(await send(url + path, "POST", { headers: HTML, body: "two" }), 204);
  const read = await send(adminUrl + path, "GET");
  assert.equal(read.text, "one,two");
  const live = `${path}?live=long-poll&offset=${read.headers.get("stream-next-offset")}`;
  const waiting = send(adminUrl + live, "GET");
  assertStatus(await send(adminUrl + path, "POST", { headers: HTML, body: "three" }), 204);
  assert.equal((await waiting).text, "three");
  assertStatus(await send(`${adminUrl}/shared/streams`, "GET"), 200);
  assertStatus(await send(adminUrl + path, "DELETE"), 204);
  assertError(await send(url + path, "GET"), "stream_not_found");
});

file.test("stored data never runs scripts in the browser", async () => {
  const path = "/pages/a";
  const body = "<script>alert(1)</script>";
  assertStatus(await send(`${server().url}/pages`, "PUT"), 201);
  const made = await send(server().url + path, "PUT", { headers: HTML, body });
  const end = made.headers.get("stream-next-offset");
  const snapshot = `${path}/snapshot/${end}`;
  assertStatus(await send(server().url + snapshot, "PUT", { headers: HTML, body }), 204);
  assertStatus(await send(server().url + path, "POST", { headers: HTML, body }), 204);
  const json = { "content-type": "application/json" };
  const fold = `{ "builtin": "latest-by-key" }`;
  const folded = `${server().url}/pages/folded`;
  assertStatus(await send(folded, "PUT", { headers: json, body: "[1]" }), 201);
  assertStatus(await send(`${folded}/fold`, "PUT", { headers: json, body: fold }), 201);
  await hasState(() => send(`${folded}/state`, "GET"));
  const reads = [
    "/pages/folded/state",
    `${path}?offset=${end}`,
    `${path}?offset=now`,
    `${path}?last=1`,
    `${path}?offset=${end}&live=long-poll`,
    `${path}?offset=${end}&live=sse`,
    `${path}/bootstrap`,
    snapshot,
  ];
  for (const plane of planes()) {
    for (const read of reads) {
      const { status, headers, body } = await fetch(plane + read);
      await body?.cancel();
      assert.equal(status, 200, read);
      assert.equal(headers.get("content-security-policy"), "sandbox", read);
      assert.equal(headers.get("x-content-type-options"), "nosniff", read);
    }
  }
});

file.test("the admin API only accepts requests from its own page", async () => {
  const { adminUrl } = server();
  const { host, port } = new URL(adminUrl);
  const rows: [headers: Record<string, string>, isOwn: boolean][] = [
    [{}, true],
    [{ origin: adminUrl }, true],
    [{ origin: adminUrl, "sec-fetch-site": "same-origin" }, true],
    // A proxy handles TLS.
    [{ origin: `https://${host}` }, true],
    [{ origin: server().url }, false],
    [{ origin: `http://localhost:${port}` }, false],
    [{ origin: "http://127.0.0.1" }, false],
    [{ origin: `${adminUrl}.evil.example` }, false],
    [{ origin: "https://evil.example" }, false],
    [{ origin: "null" }, false],
    // Such as a page at http://admin.example that calls https://admin.example.
    [{ origin: adminUrl, "sec-fetch-site": "cross-site" }, false],
  ];
  for (const [headers, isOwn] of rows) {
    for (const [method, path] of [["GET", "/"], ["POST", "/__ursula/raft/0/snapshot"]] as const) {
      const answer = await send(adminUrl + path, method, { headers });
      const row = `${method} ${JSON.stringify(headers)}`;
      if (isOwn) assertStatus(answer, 200, row);
      else assertError(answer, "origin_forbidden", row);
      assert.equal(answer.headers.get("access-control-allow-origin"), null, row);
      assert.equal(answer.headers.get("cross-origin-resource-policy"), "same-origin", row);
    }
  }
});

file.test("unknown host names for the node get neither the page nor streams", async () => {
  const { adminUrl } = server();
  const { hostname, port } = new URL(adminUrl);
  for (const path of ["/", "/__ursula/console/app.js", "/v1/stream/shared/a", "/__ursula/nodes"]) {
    for (const name of ["evil.example", `evil.example:${port}`]) {
      using connection = await RawConnection.open({ hostname, port: Number(port) });
      // For the browser, the page and the node have the same origin.
      const lines = [`GET ${path} HTTP/1.1`, `Host: ${name}`, `Origin: http://${name}`];
      await connection.write([...lines, "Accept: text/html", "", ""].join("\r\n"));
      assertError(await connection.answer(), "host_forbidden", `${name} ${path}`);
    }
  }
});

file.test("a browser protects the admin API from other pages", browserOptions, async () => {
  const { adminUrl } = server();
  await using page = await openSharedPage();
  const results = await page.evaluate(
    `
    const ask = (path, options) =>
      fetch(url + path, options).then(({ status }) => status, () => "nothing");
    const maintenance = "/__ursula/leadership-shed/maintenance";
    return [
      await ask("/__ursula/nodes"),
      await ask("/", { mode: "no-cors" }),
      await ask(maintenance, { method: "POST" }),
      await ask(maintenance, { method: "POST", mode: "no-cors" }),
    ];`,
    adminUrl,
  );
  assert.deepEqual(results, ["nothing", "nothing", "nothing", "nothing"]);
  const metrics = await send(`${adminUrl}/__ursula/metrics`, "GET");
  assert.equal(JSON.parse(metrics.text).draining, false);
});
