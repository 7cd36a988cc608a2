/** An extension's content script in Chromium, which shares storage, locks and channels with the site. */

import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import { freePorts } from "../cluster/ports.ts";
import { givenUpstream } from "../fixtures/upstream.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { serve } from "../http/client.ts";

const api = serve("--proxy-allow", "http://localhost:*/*");

const MANIFEST = {
  manifest_version: 3,
  name: "test",
  version: "1",
  content_scripts: [{ matches: ["http://127.0.0.1/*"], js: ["script.js"] }],
};

Deno.test(
  "a content script leaves nothing in the site's storage or locks",
  browserOptions,
  async () => {
    await using stack = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir();
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const script = await bundle(new URL("content_script.ts", import.meta.url));
    await Deno.writeTextFile(`${folder}/script.js`, script);
    await Deno.writeTextFile(`${folder}/manifest.json`, JSON.stringify(MANIFEST));
    const site = stack.use(Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen: () => {} },
      () => new Response("<title></title>", { headers: { "content-type": "text/html" } }),
    ));
    const model = stack.use(await givenUpstream());
    const news = new Ursula(api.url).stream("extension/news");
    await news.create();

    const [port] = freePorts(1);
    const flags = [`--disable-extensions-except=${folder}`, `--load-extension=${folder}`];
    stack.use(await launchBrowser(port, flags));
    // Extensions only run in the browser's default context.
    const [context] = (await chromium.connectOverCDP(`http://127.0.0.1:${port}`)).contexts();
    const page = await context?.newPage() ?? assert.fail("there is a context");
    page.setDefaultTimeout(60_000);
    const query = new URLSearchParams({ server: api.url, model: model.url });
    await page.goto(`http://127.0.0.1:${site.addr.port}/?${query}`);
    model.next().then(({ response }) => response.write("private"));
    // The later messages reach a reader that waits.
    for (const text of ["a", "b", "c", "d", "e", "f"]) {
      await news.append(text);
      await page.waitForFunction(`document.title === "${text}: 1 unsent, one id"`);
    }
    const seen = await page.evaluate(
      "navigator.locks.query().then(({ held }) => [...held, ...Object.keys(sessionStorage)])",
    );
    assert.deepEqual(seen, []);
  },
);
