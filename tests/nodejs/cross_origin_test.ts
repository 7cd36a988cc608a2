/** A page in Chromium uses a server with TLS on another origin, and so HTTP/2 and preflights. */

import assert from "node:assert/strict";
import { bundledClient } from "../client/bundle.ts";
import { makeTlsFiles } from "../fixtures/certificates.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { browserOptions, openSharedPage } from "../http/browser.ts";
import { SMALL, startServer } from "../server.ts";
import { ON_DENO, onNode } from "./program.ts";

const AUTH_FILE = authFileOf({ page: { scopes: ["read", "write"], buckets: ["shop"] } });

const PAGE = `
const { server, token, code } = url;
const { Ursula } = await import(URL.createObjectURL(new Blob([code], { type: "text/javascript" })));
const orders = new Ursula(server, { token, retryMs: 10_000 }).stream("shop/orders");
await orders.create();
await orders.append("first");
await orders.info();
const read = [];
for await (const order of orders.open()) if (read.push(order)) break;
const refused = await fetch(server + "/v1/stream/shop/orders", {
  method: "POST",
  headers: { authorization: "Bearer wrong", "content-type": "application/json" },
  body: new Uint8Array(16 << 20),
});
return { read, refused: [refused.status, (await refused.text()).length > 0] };
`;

for (const [runtime, command] of Object.entries({ Deno: ON_DENO, Node: await onNode() })) {
  Deno.test(`on ${runtime}, a page writes across origins over HTTP/2`, browserOptions, async () => {
    await using tls = await makeTlsFiles();
    await Deno.writeTextFile(`${tls.folder}/auth.json`, AUTH_FILE);
    const args = [...tls.args, "--auth-file", `${tls.folder}/auth.json`];
    await using server = await startServer({ command, memory: true, args, env: SMALL });
    await using page = await openSharedPage();
    await page.command("Security.setIgnoreCertificateErrors", { ignore: true });
    const given = { server: server.url, token: tokenOf("page"), code: await bundledClient() };
    assert.deepEqual(await page.evaluate(PAGE, given), { read: ["first"], refused: [401, true] });
    // A page only learns the protocol of its own origin.
    await page.command("Page.navigate", { url: server.url });
    await page.until('performance.getEntriesByType("navigation")[0].nextHopProtocol === "h2"');
  });
}
