/** Pages on a phone, which don't notice that their connections are dead after a sleep. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import { Link } from "../cluster/link.ts";
import { pause } from "../crash/random.ts";
import { browserOptions, type OpenPage, openPage } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { isLong, variants } from "../long.ts";
import type { Message } from "./page.ts";

const AWAY_MS = 2_000;
/** Much less than the time for detecting a dead connection. */
const BACK_MS_MAX = 10_000;
/** Maximum time for each other step in the browser, such as loading the page. */
const STEP_MS_MAX = 60_000;
const STREAM = "phone/chat";

const WAYS: Record<string, (page: OpenPage, isAway: boolean) => Promise<unknown>> = {
  "is offline": (page, isAway) =>
    page.command("Network.emulateNetworkConditions", {
      offline: isAway,
      latency: 0,
      downloadThroughput: -1,
      uploadThroughput: -1,
    }),
  "is frozen": (page, isAway) =>
    page.command("Page.setWebLifecycleState", { state: isAway ? "frozen" : "active" }),
};

Deno.test(
  "a page gets all messages within seconds after it was suspended",
  browserOptions,
  async (test) => {
    await using server = await start({ memory: true, args: ["--core-count", "1"] });
    const chat = new Ursula(server.url).stream<Message>(STREAM);
    const program = await bundle(new URL("./page.ts", import.meta.url));
    for (const [name, set] of variants(Object.entries(WAYS))) {
      await test.step(`it ${name}`, async () => {
        await chat.delete();
        await chat.create();
        // Browsers have separate connections for each address.
        await using link = Link.open(() => server.address);
        await using events = Link.open(() => server.address);
        const [url, eventsUrl] = [link, events].map(({ address }) =>
          `http://127.0.0.1:${address.port}`
        );
        // Only the whole browser can freeze a page, and it takes much longer to start.
        await using page = await openPage(STEP_MS_MAX, isLong);
        await page.evaluate(
          `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })));`,
          program,
        );
        await page.evaluate(
          `
        page.read("client", [url], "${STREAM}");
        page.listen("EventSource", "${eventsUrl}/v1/stream/${STREAM}");
        window.say = page.sayer([url], "${STREAM}");
        await say(0);`,
          url,
        );
        const has = (count: number) =>
          page.until(
            `Object.values(page.seen).every(({ messages }) => messages.length >= ${count})`,
          );
        await has(1);
        // Long enough for the readers to wait again.
        await pause(500);
        link.forget();
        events.forget();
        await page.evaluate(`window.said = say(1);`, "");
        await set(page, true);
        await chat.append({ writer: "other", count: 0 });
        await pause(AWAY_MS);
        await set(page, false);
        const backMs = performance.now();
        await has(3).catch(async (error) => {
          throw new Error(`${JSON.stringify(await page.value("page.seen"))}`, { cause: error });
        });
        const tookMs = Math.round(performance.now() - backMs);
        console.log(`  all there after ${tookMs} ms`);
        assert.ok(tookMs < BACK_MS_MAX, `${tookMs} ms`);
        await page.evaluate("await said", "");
        const stored = await Array.fromAsync(chat.open({ live: false }));
        assert.equal(stored.length, 3);
        const seen = await page.value(`Object.values(page.seen).map(({ messages }) => messages)`);
        assert.deepEqual(seen, [stored, stored]);
      });
    }
  },
);
