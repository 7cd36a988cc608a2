/// <reference lib="dom" />
/** Signals of pages, over the connection that they have already. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { browserOptions, openSharedPage, sharedBrowser } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { isLong } from "../long.ts";
import { bundledClient } from "./bundle.ts";

const server = nodeFixture([]);

Deno.test("streams and signals of a client share a response", async () => {
  const urls: string[] = [];
  const ursula = new Ursula("http://node", {
    collect: true,
    fetch: (input, init) => {
      urls.push(`${input}`);
      return server().fetch(new Request(input, init));
    },
  });
  const chat = ursula.stream<number>("signals/1");
  await chat.create();
  const signals = chat.signals<number>("numbers").open();
  let isHeard = false;
  const first = signals.next().finally(() => isHeard = true);
  // What is sent before the client is connected is lost.
  while (!isHeard) await new Ursula(server().url).stream("signals/1").signals("numbers").send(1);
  assert.equal((await first).value, 1);
  const messages = chat.open()[Symbol.asyncIterator]();
  const message = messages.next();
  const isShared = () => urls.filter((url) => url.endsWith("/__ursula/live")).length >= 2;
  await eventually(isShared, "the loop joins the response of the signals", 60_000);
  await chat.append(2);
  assert.equal((await message).value, 2);
  assert.deepEqual(urls.filter((url) => url.includes("live=")), []);
  await signals.return();
  await messages.return();
});

Deno.test("listening fails once the stream is deleted", async () => {
  const chat = new Ursula(server().url).stream("signals/2");
  await assert.rejects(chat.signals().open().next(), { code: "stream_not_found" });
  await assert.rejects(chat.signals().send(1), { code: "stream_not_found" });
  await chat.create();
  const heard: unknown[] = [];
  const listening = (async () => {
    for await (const signal of chat.signals().open()) heard.push(signal);
  })();
  listening.catch(() => {});
  while (heard.length === 0) await chat.signals().send(1);
  await chat.delete();
  await assert.rejects(listening, { code: "stream_not_found" });
});

Deno.test("pages see each other until one is closed", browserOptions, async () => {
  await using node = await start({ memory: true, args: ["--core-count", isLong ? "2" : "1"] });
  const chat = new Ursula(node.url).stream("signals/3");
  await chat.create();
  const people = chat.signals<{ state?: unknown }>("people");
  const code = await bundledClient();
  const join = async (name: string) => {
    const page = await openSharedPage();
    await page.evaluate(
      `const { Ursula } = await import(URL.createObjectURL(new Blob([url.code], { type: "text/javascript" })));
      window.me = { name: url.name };
      window.others = [];
      (async () => {
        // A page that closes can't wait for this.
        const token = () => new Promise((resolve) => setTimeout(resolve, 100, "any"));
        const people = new Ursula(url.server, { token }).stream("signals/3").signals("people");
        for await (const others of people.presence(me)) window.others = others;
      })();`,
      { server: node.url, name, code },
    );
    return page;
  };
  await using kim = await join("Kim");
  {
    await using ada = await join("Ada");
    await kim.until("others[0]?.name === 'Ada'");
    await ada.until("others[0]?.name === 'Kim'");
    await kim.evaluate("me.isTyping = true", undefined);
    await ada.until("others[0]?.isTyping");
    const heard = people.open();
    await heard.next();
    await ada.command("Page.navigate", { url: "about:blank" });
    // Only a last signal has no state.
    for await (const { state } of heard) if (state === undefined) break;
    await kim.until("others.length === 0");
  }
  await kim.until("others.length === 0");
});

Deno.test("tabs that share a response hear each other's signals", browserOptions, async () => {
  await using node = await start({ memory: true, args: ["--core-count", "1"] });
  await new Ursula(node.url).stream("signals/4").create();
  const code = await bundledClient();
  const context = await (await sharedBrowser()).newContext();
  try {
    const tabs = [];
    for (const name of ["Kim", "Ada", "Bob"]) {
      const tab = await context.newPage();
      // Any page of the server, because tabs only share with those of their origin.
      await tab.goto(`${node.url}/healthz`);
      await tab.evaluate(async ({ code, name }) => {
        const url = URL.createObjectURL(new Blob([code], { type: "text/javascript" }));
        const { Ursula } = await import(url);
        const people = new Ursula(location.origin).stream("signals/4").signals("people");
        (async () => {
          for await (const others of people.presence({ name })) {
            document.title = others.map(({ name }: { name: string }) => name).sort().join();
          }
        })();
      }, { code, name });
      tabs.push(tab);
    }
    for (const [at, title] of ["Ada,Bob", "Bob,Kim", "Ada,Kim"].entries()) {
      await tabs[at]?.waitForFunction((title) => document.title === title, title);
    }
  } finally {
    await context.close();
  }
});
