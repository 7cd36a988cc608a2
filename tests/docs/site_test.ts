/** Builds the site of `npm run site`, and uses it in a browser. */

import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { sharedBrowser } from "../console/browser.ts";
import { browserOptions } from "../http/browser.ts";

/** What newcomers search for, and the first result. */
const SEARCHES: Readonly<Record<string, string>> = {
  "kill a node": "/docs/local-cluster.html#kill-a-node-yourself",
  "delete old messages": "/docs/http-api.html#retention-delete-old-messages",
  "how much memory": "/docs/operations.html#sizing-how-much-cpu-memory-and-disk",
  "context window": "/docs/reference/chats.html#long-chats-and-the-context-window",
  "login": "/docs/access.html#use-your-login",
  "restart": "/docs/operations.html#rolling-restart",
};
const FOR_CONTRIBUTORS = /^\/(ARCHITECTURE|CONTRIBUTING|client\/DESIGN|(tests|shard|node|http)\/)/;

Deno.test("npm run site builds the manual", { ...browserOptions, ignore: false }, async (t) => {
  const root = await Deno.makeTempDir({ prefix: "ursula-site-" });
  try {
    const { success, stderr } = await new Deno.Command("npm", {
      args: ["run", "site", "--", "--outDir", root],
      cwd: new URL("../../", import.meta.url),
    }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    await t.step("all links and anchors work", () => assert.deepEqual(deadLinksIn(root), []));
    await t.step({
      name: "the picture, the sidebar and search work",
      ...browserOptions,
      fn: () => browse(root),
    });
  } finally {
    await Deno.remove(root, { recursive: true });
  }
});

function deadLinksIn(root: string): string[] {
  const pages = new Map(
    globSync("**/*.html", { cwd: root })
      .map((path) => [`/${path}`, readFileSync(`${root}/${path}`, "utf8")]),
  );
  assert.ok(pages.has("/docs/reference/jobs.html"));
  return [...pages].flatMap(([page, html]) =>
    Array.from(html.matchAll(/<(?:a|img) [^>]*?(?:href|src)="(.+?)"/g), ([, link = ""]) => link)
      .filter((link) => {
        const { protocol, pathname, hash } = new URL(link, `file://${page}`);
        if (protocol !== "file:") return false;
        const path = pathname.replace(/\/$/, "/index.html"), id = decodeURIComponent(hash.slice(1));
        return id ? !pages.get(path)?.includes(` id="${id}"`) : !existsSync(root + path);
      })
      .map((link) => `${page}: ${link}`)
  );
}

async function browse(root: string): Promise<void> {
  const app = new Hono().use(serveStatic({ root }));
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, app.fetch);
  await using page = await (await sharedBrowser()).newPage();
  const errors: Error[] = [];
  page.on("pageerror", (error) => errors.push(error)).setDefaultTimeout(120_000);
  await page.goto(`http://127.0.0.1:${server.addr.port}/`);
  await page.waitForFunction("document.querySelector('#app').__vue_app__ !== undefined");
  const picture = await page.locator("main img").first().elementHandle();
  await page.waitForFunction("document.querySelector('main img').naturalWidth > 0");
  const { y = NaN, height = NaN } = await picture?.boundingBox() ?? {};
  assert.ok(y + height < (page.viewportSize()?.height ?? 0), "the first screen has the picture");
  await page.locator("aside").getByText("Run jobs").click();
  await page.locator("aside").getByRole("link", { name: "Scheduled messages" }).click();
  await page.waitForURL(/\/docs\/later\.html$/);
  await page.getByRole("button", { name: "Search" }).click();
  const search = async (words: string) => {
    const links = page.locator("a.result");
    await page.getByPlaceholder("Search").fill("");
    await links.first().waitFor({ state: "detached" });
    await page.getByPlaceholder("Search").fill(words);
    await links.first().waitFor();
    return await Promise.all((await links.all()).map((link) => link.getAttribute("href")));
  };
  for (const [words, url] of Object.entries(SEARCHES)) {
    assert.equal((await search(words))[0], url, words);
  }
  const ranks = (await search("simulator")).map((url) => FOR_CONTRIBUTORS.test(url ?? ""));
  assert.deepEqual([ranks[0], ranks], [false, ranks.toSorted()]);
  assert.ok(ranks.includes(true));
  await search("jwks_file");
  await page.getByRole("option").first().click();
  await page.waitForURL(/\/security\.html#/);
  assert.deepEqual(errors, []);
}
