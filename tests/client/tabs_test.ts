/** Tabs of a page share a connection, because browsers open only six to a server without HTTPS. */

import assert from "node:assert/strict";
import { type Browser, chromium, type Page } from "playwright-core";
import { Ursula } from "../../client/mod.ts";
import { freePorts } from "../cluster/ports.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { variants } from "../long.ts";
import { bundledClient } from "./bundle.ts";

const TABS = 8;
/** Without a shared connection, most requests wait until long-polls of 20 seconds are over. */
const LATE_MS = 15_000;

let browsers: Promise<{ own: Browser; passive: Browser }> | undefined;
Deno.test.afterAll(async () => await (await browsers)?.own.close());

/** Starts a browser that can hide and freeze its tabs, and connects to it a second time. */
async function launch(): Promise<{ own: Browser; passive: Browser }> {
  const [port] = freePorts(1);
  const own = await launchBrowser(port);
  // With its defaults, Playwright keeps all tabs visible and active.
  const passive = await chromium.connectOverCDP(`http://127.0.0.1:${port}`, { noDefaults: true });
  return { own, passive };
}

/** Tabs of one page that follow streams. Each page has its own origin. */
class Tabs implements AsyncDisposable {
  readonly #passive: Browser;
  readonly #origin: Deno.HttpServer<Deno.NetAddr>;
  readonly #pages: Page[] = [];

  private constructor(passive: Browser, origin: Deno.HttpServer<Deno.NetAddr>) {
    this.#passive = passive;
    this.#origin = origin;
  }

  static async start(): Promise<Tabs> {
    const code = await bundledClient();
    const origin = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, (request) => {
      const isCode = request.url.endsWith("client.js");
      const type = isCode ? "text/javascript" : "text/html";
      const body = isCode ? code : "<!doctype html><title>tab</title>";
      return new Response(body, { headers: { "content-type": type } });
    });
    return new Tabs((await (browsers ??= launch())).passive, origin);
  }

  /** Opens a tab that follows these streams. What it gets is in `got`, by their names. */
  async open(server: string, names: readonly string[], token?: string): Promise<Page> {
    const page = await this.#passive.contexts()[0]?.newPage();
    assert.ok(page);
    this.#pages.push(page);
    page.setDefaultTimeout(LATE_MS);
    await page.addInitScript(({ server, names, token }) => {
      const got: Record<string, unknown[]> = {};
      const start = async () => {
        const { Ursula } = await import(`${location.origin}/client.js`);
        const ursula = new Ursula(server, { token });
        const stop = new AbortController();
        Object.assign(globalThis, { got, ursula, stop });
        for (const name of names) {
          const messages: unknown[] = got[name] = [];
          (async () => {
            const reader = ursula.stream(name).open({ signal: stop.signal });
            for await (const message of reader) messages.push(message);
          })().catch((reason) => {
            if (!stop.signal.aborted) throw reason;
          });
        }
      };
      start();
    }, { server, names, token });
    await page.goto(`http://127.0.0.1:${this.#origin.addr.port}/`);
    await started(page);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const page of this.#pages) await page.close();
    await this.#origin.shutdown();
  }
}

/** Waits until a tab has the client, which it imports after it has loaded. */
async function started(page: Page): Promise<void> {
  await page.waitForFunction("globalThis.ursula !== undefined", undefined, { polling: 50 });
}

/** Waits until a tab has all numbers up to this one, each once and in order. */
async function assertGot(page: Page, name: string, last: number): Promise<void> {
  await page.waitForFunction(`got[${JSON.stringify(name)}]?.at(-1) === ${last}`, undefined, {
    polling: 50,
  });
  const got = await page.evaluate(`got[${JSON.stringify(name)}]`);
  assert.deepEqual(got, Array.from({ length: last + 1 }, (_, n) => n));
}

/** Whether a tab reads for the others. */
async function leads(page: Page): Promise<boolean> {
  return await page.evaluate(async () => {
    const { locks } = navigator;
    const held = await locks.request("own", async () => (await locks.query()).held);
    const idOf = (name: RegExp) => held?.find((lock) => name.test(lock.name ?? ""))?.clientId;
    return idOf(/^ursula /) === idOf(/^own$/);
  });
}

Deno.test("eight tabs are live, also when one of them closes", browserOptions, async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  await using tabs = await Tabs.start();
  const streams = Array.from({ length: TABS }, (_, n) => {
    return new Ursula(server.url).stream<number>(`tabs/${n}`);
  });
  for (const stream of streams) await stream.create();
  const names = streams.map(({ name }) => name);
  const pages: Page[] = [];
  for (const name of names) pages.push(await tabs.open(server.url, [name]));
  for (let last = 0; pages.length > 1; last++) {
    const startMs = Date.now();
    // From a page, because its other requests need a connection, too.
    await pages[0]?.evaluate(`Promise.all(${JSON.stringify(names)}.map((name) =>
      ursula.stream(name).append(${last})))`);
    await Promise.all(pages.map((page, at) => assertGot(page, names[at] ?? "", last)));
    assert.ok(Date.now() - startMs < LATE_MS, `${pages.length} tabs`);
    // The browser gives the lock to the tab that has waited for longest.
    await pages.shift()?.close();
    names.shift();
  }
});

Deno.test(
  "no message is lost if the leading tab is hidden, sleeps or reloads",
  browserOptions,
  async () => {
    await using server = await start({ memory: true, args: ["--core-count", "1"] });
    await using tabs = await Tabs.start();
    const streams = [0, 1, 2].map((n) => new Ursula(server.url).stream<number>(`tabs/${n}`));
    for (const stream of streams) await stream.create();
    const names = streams.map(({ name }) => name);
    const pages: Page[] = [];
    for (let at = 0; at < 3; at++) pages.push(await tabs.open(server.url, names));
    let count = 0;
    const append = async () => {
      for (const stream of streams) await stream.append(count);
      count++;
    };
    const assertAll = async (some: readonly Page[]) => {
      for (let n = 0; n < 10; n++) await append();
      for (const page of some) for (const name of names) await assertGot(page, name, count - 1);
    };
    await assertAll(pages);
    for (const page of variants(pages, 2)) {
      await page.bringToFront();
      // It takes over, as the leading tab is hidden now.
      while (!await leads(page)) await append();
      const devTools = await page.context().newCDPSession(page);
      await devTools.send("Page.setWebLifecycleState", { state: "frozen" });
      await assertAll(pages.filter((other) => other !== page));
      await devTools.send("Page.setWebLifecycleState", { state: "active" });
      await assertAll(pages);
      await page.reload();
      await started(page);
      await assertAll(pages);
    }
  },
);

Deno.test("only tabs with the same token share a response", browserOptions, async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  await using tabs = await Tabs.start();
  const news = new Ursula(server.url).stream<number>("tabs/news");
  await news.create();
  const pages: Page[] = [];
  for (const token of ["one", "one", "two"]) {
    pages.push(await tabs.open(server.url, [news.name], token));
  }
  await news.append(0);
  for (const page of pages) await assertGot(page, news.name, 0);
  const waitForLocks = (count: readonly [held: number, pending: number]) =>
    eventually(async () => {
      const found = await pages[0]?.evaluate(async () => {
        const { held = [], pending = [] } = await navigator.locks.query();
        return [held.length, pending.length];
      });
      return `${found}` === `${count}`;
    }, `${count[0]} locks are held, and ${count[1]} tabs wait`);
  await waitForLocks([2, 1]);
  // A tab that follows nothing any more leaves the others.
  await pages[0]?.evaluate("stop.abort()");
  await waitForLocks([2, 0]);
  await news.append(1);
  for (const page of pages.slice(1)) await assertGot(page, news.name, 1);
});
