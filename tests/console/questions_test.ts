/** What people open the console for, with the data of a small company. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

const JSON_TYPE = { "content-type": "application/json" };
const SMALL_PHONE = { viewport: { width: 360, height: 700 }, hasTouch: true, isMobile: true };

function create(url: string, path: string, ...messages: unknown[]): Promise<void> {
  return createStream(url, path, "application/json", JSON.stringify(messages));
}

function read(url: string, name: string): Promise<unknown[]> {
  return Array.fromAsync(new Ursula(url).stream(name).open({ live: false }));
}

longConsoleTest(
  "what fills the disk is at the top, and ursulactl and the metrics agree",
  async ({ url, adminUrl }) => {
    await create(url, "archive/a", "x");
    await create(url, "videos/a", "x");
    await create(url, "videos/z", "x".repeat(2_000_000 - 7));
    await using opened = await openConsole(url, "", SMALL_PHONE);
    const { page, press } = opened;
    const first = page.getByRole("row").nth(1);
    await press("Size");
    await first.getByText("1.9 MiB").waitFor();
    await first.getByRole("link", { name: "videos" }).click();
    await page.getByRole("grid", { name: "Streams" }).waitFor();
    await press("Size");
    await first.getByRole("link", { name: "z" }).waitFor();
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));

    assert.match(
      await send(`${adminUrl}/metrics`),
      /^ursula_bucket_bytes\{bucket="videos"\} 2000000$/m,
    );
    const manifest = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
    const { buckets } = await ctlJson<{ buckets: unknown[] }>(
      ["busy", "--buckets", "--config", "-"],
      { stdin: manifest },
    );
    assert.deepEqual(buckets[0], { bucket: "videos", bytes: 2_000_000, bytes_per_second: 0 });
    const { stdout } = await ctl(["busy", "--buckets", "--config", "-"], { stdin: manifest });
    assert.match(stdout, /^videos +1\.9 MiB /m);

    await send(`${url}/videos/a`, {
      method: "POST",
      headers: JSON_TYPE,
      body: `"${"x".repeat(99_999)}"`,
    });
    await press("Growth");
    await first.getByText(/^\+.*B\/s$/).waitFor();
    await first.getByRole("link", { name: "a" }).waitFor();
  },
);

longConsoleTest(
  "a chat reads as text, and a message can be edited or become a fork",
  async ({ url }) => {
    const pieces = Array.from(
      { length: 900 },
      (_, at) => ({ type: "text-delta", delta: `${at} ` }),
    );
    await create(url, "chats/kim", { role: "user", content: "Count!" }, ...pieces);
    await using opened = await openConsole(url, "#/buckets/chats/kim");
    const { page, press, see } = opened;
    await press("Text");
    await send(`${url}/chats/kim`, {
      method: "POST",
      headers: JSON_TYPE,
      body: '{"delta":"done"}',
    });
    await page.getByText(/^0 1 2 .* 899 done$/).waitFor();

    await press("user");
    await press("More for this message");
    await page.getByRole("menuitem", { name: "Fork here…" }).click();
    await press("Create fork");
    await see("chats/kim at 35");
    assert.deepEqual(await read(url, "chats/kim-fork"), [{ role: "user", content: "Count!" }]);

    await page.getByRole("row", { name: "Count!" }).click();
    await press("More for this message");
    await page.getByRole("menuitem", { name: "Edit and append…" }).click();
    await page.getByLabel("New message").fill("1, 2");
    await page.keyboard.press("Tab");
    await page.getByRole("dialog").getByRole("button", { name: "Append" }).click();
    await page.getByRole("dialog").getByText(/JSON/).waitFor();
    await page.getByLabel("New message").fill("[1, 2]");
    await page.getByRole("dialog").getByRole("button", { name: "Append" }).click();
    await page.getByRole("dialog").waitFor({ state: "detached" });
    assert.deepEqual((await read(url, "chats/kim-fork")).slice(1), [[1, 2]]);
  },
);

longConsoleTest(
  "a message is found without its stream, the newest first, by keyboard",
  async ({ url }) => {
    for (let at = 0; at < 30; at++) await create(url, `support/eu/${at}`, { text: "Hello" });
    for (const name of ["eu/zürich", "us/boston", "eu/athens"]) {
      await create(url, `support/${name}`, { text: "Hello" }, { text: `Refund in ${name}` });
      // Times of appends are only as exact as that.
      await new Promise((resolve) => setTimeout(resolve, 1100));
    }
    await using opened = await openConsole(url, "#/buckets/support");
    const { page, see } = opened;
    await page.getByRole("link", { name: "Find messages" }).press("Enter");
    await page.getByLabel("Text or expression").and(page.locator(":focus")).waitFor();
    await page.getByLabel("Text or expression").fill("refund");
    await page.getByLabel("Only streams that start with").fill("eu/");
    await page.keyboard.press("Enter");
    await see("2 found in 32 of 32 streams");
    assert.deepEqual(await page.locator(".rows .name").allInnerTexts(), ["eu/athens", "eu/zürich"]);
    await page.getByRole("grid").press("ArrowDown");
    await page.keyboard.press("Enter");
    await page.getByRole("complementary").getByText("Refund in eu/").waitFor();
    await page.goBack();
    await see("2 found in 32 of 32 streams");

    await page.getByLabel("Text or expression").fill("m.text && (() => { for (;;); })()");
    await page.keyboard.press("Enter");
    await opened.press("Stop");
    await see("Stopped: 0 found in 0 of");
  },
);

longConsoleTest(
  "a stream says who reads it, how far behind, and why that fails",
  async ({ url, adminUrl }) => {
    const ursula = new Ursula(url);
    const path = `${url}/v1/stream/__ds/subscriptions/invoices`;
    const settings = {
      type: "pull-wake",
      pattern: "orders/*",
      concurrency: 2,
      wake_stream: "wakes/a",
    };
    await send(path, { method: "PUT", headers: JSON_TYPE, body: JSON.stringify(settings) });
    await create(url, "wakes/a");
    for (const name of ["1", "10"]) await create(url, `orders/${name}`, { name });
    const stop = new AbortController();
    const working = ursula.subscription("invoices").work(({ stream }) => {
      if (stream === "orders/1") throw new Error("no such customer");
    }, { signal: stop.signal, onError: () => {} });
    try {
      await using opened = await openConsole(adminUrl, "#/buckets/orders/1");
      await opened.see("13 bytes behind");
      await opened.see("no such customer");
      await opened.page.goto(`${adminUrl}/#/buckets/orders/10`);
      await opened.see("Up to date");
    } finally {
      stop.abort();
      await working;
    }
  },
);

consoleTest(
  "the streams of a person are deleted after a preview, and a bucket by its name",
  async ({ url }) => {
    for (const name of ["kim/a", "kim/b #1", "lee/a"]) await create(url, `people/${name}`, 1);
    await using opened = await openConsole(url, "#/buckets/people");
    const { page, press, see } = opened;
    const begin = async () => {
      await press("More actions");
      await page.getByRole("menuitem", { name: "Delete streams or bucket…" }).click();
    };
    await begin();
    await page.getByLabel("Only names that start with").fill("kim/");
    await see("This deletes 2 streams with 4 bytes");
    await page.getByLabel("Number of streams").fill("2");
    await press("Delete streams");
    await see("--erase-interval");
    await press("Done");
    await begin();
    await see("This deletes 1 stream");
    await press("Delete bucket");
    await see("Enter the name of the bucket");
    await page.getByLabel("Name of the bucket").fill("people");
    await press("Delete bucket");
    await press("Done");
    await page.getByRole("heading", { name: "Buckets" }).waitFor();
    assert.equal(await new Ursula(url).bucket("people").delete(), false);
  },
);
