/** Websites can't use a server without an auth file. `http/foreign_pages_test.ts` has the rules. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { createNode } from "../../../mod.ts";
import { browserOptions, launchBrowser } from "../browser.ts";
import { send, start } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { startExposed } from "../exposed_node.ts";
import { exchange, request } from "../raw.ts";

const SCRIPT = { "content-type": "text/javascript" };
const NOTES = "/v1/stream/notes/1";
const WEBSITE = { origin: "https://news.example", "sec-fetch-site": "cross-site" };

Deno.test("a website needs --cors-origin, and its refusal says so", async () => {
  await using server = await start();
  const put = (headers = WEBSITE) => send(server.url + NOTES, "PUT", { headers });
  for (const refused of [await put(), await send(`${server.url}/`, "GET", { headers: WEBSITE })]) {
    assertError(refused, "origin_forbidden");
    assert.match(refused.text, /--cors-origin/);
    assert.equal(refused.headers.get("access-control-allow-origin"), "*");
  }
  const ofFile = await put({ ...WEBSITE, origin: "null" });
  assertError(ofFile, "origin_forbidden");
  assert.match(ofFile.text, /serve the page from http:..localhost/);
  assert.doesNotMatch(ofFile.text, /cors-origin/);
  assertStatus(await send(server.url + NOTES, "OPTIONS", { headers: WEBSITE }), 204);
  for (const allowed of [WEBSITE.origin, "*"]) {
    await server.restart(["--cors-origin", allowed]);
    assertStatus(await put(), 201);
  }
});

Deno.test("all shards know the port that listen() has chosen, and node.fetch refuses no Host", async () => {
  const small = { raftMemory: true, cores: 2, raftGroupCount: 2, logLevel: "error" } as const;
  const node = await createNode(small);
  try {
    const address = await node.listen({ port: 0 });
    const host = `news.example:${address.port}`;
    for (let connection = 0; connection < 20; connection++) {
      const refused = await exchange(address, request("GET", "/", { host }));
      assert.equal(refused?.status, 403);
      assert.match(refused.text, /host_forbidden.*--public-url/);
    }
    const proxied = await exchange(address, request("GET", "/", { host: "news.example:4437" }));
    assert.equal(proxied?.status, 200);
    const headers = { origin: `http://${host}` };
    assertStatus(await send(`http://${host}/`, "GET", { headers }, node.fetch), 200);
  } finally {
    await node.close();
  }
});

/** Tries each way to use the stream at `url`, and returns those that work. */
async function waysOf(page: Page, url: string): Promise<string[]> {
  await page.evaluate(`window.url = ${JSON.stringify(url)}`);
  return await page.evaluate(`(async () => {
    const post = { method: "POST", headers: ${JSON.stringify(SCRIPT)}, body: ";" };
    const source = new EventSource(url + "?offset=-1&live=sse");
    const script = Object.assign(document.createElement("script"), { src: url + "?offset=-1" });
    const ends = (target, type) => new Promise((resolve) => {
      target.addEventListener(type, () => resolve(true));
      target.addEventListener("error", () => resolve(false));
    });
    const ways = {
      follow: await ends(source, "data"),
      embed: await ends(document.head.appendChild(script), "load"),
      read: (await fetch(url)).ok,
      append: (await fetch(url, post)).ok,
    };
    source.close();
    return Object.keys(ways).filter((way) => ways[way]);
  })()`);
}

Deno.test("in a browser, only local pages and the console work", browserOptions, async () => {
  const all = ["follow", "embed", "read", "append"];
  await using server = await start();
  await using exposed = await startExposed();
  await using site = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response("<title>page</title>", { headers: { "content-type": "text/html" } }),
  );
  const rules = "--host-resolver-rules=MAP * 127.0.0.1";
  await using browser = await launchBrowser(undefined, [rules, "--no-proxy-server"]);
  const page = await browser.newPage();
  for (const { url } of [server, exposed]) {
    await send(url + NOTES, "PUT", { headers: SCRIPT, body: "window.secret = 1" });
    // The local pages come first, so that the browser's cache could serve the website.
    for (const host of ["localhost", "192.168.1.5", "web", "shop.test", "news.example"]) {
      await page.goto(`http://${host}:${site.addr.port}/`);
      assert.deepEqual(await waysOf(page, url + NOTES), host === "news.example" ? [] : all, host);
    }
  }
  const { port } = server.address;
  const rebound = await page.goto(`http://news.example:${port}${NOTES}`);
  assert.equal(rebound?.status(), 403);
  for (const host of [`host.docker.internal:${port}`, `streams.example:${exposed.port}`]) {
    await page.goto(`http://${host}/`);
    await page.getByRole("link", { name: "notes" }).first().waitFor();
    const status = await page.evaluate(`fetch("/made", { method: "PUT" }).then((it) => it.status)`);
    assert.equal(status, 201, host);
  }
});
