/** The busiest streams, for `ursulactl` and in the console. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import type { BusyStreamStatus } from "../../protocol/mod.ts";
import { browserTest } from "../console/browser.ts";
import { openConsole } from "../console/console.ts";
import { eventually, pause } from "../http/expect.ts";
import { SMALL, startServer } from "../server.ts";
import { ctl } from "./ctl.ts";

browserTest("operators see the busiest streams and their live readers", async () => {
  await using server = await startServer({ env: SMALL, memory: true, args: ["--core-count", "2"] });
  const { url, adminUrl } = server;
  const ursula = new Ursula(url);
  const [news, chat] = ["busy/news", "busy/chat"].map((name) => ursula.stream<number>(name));
  assert.ok(news && chat);
  for (const stream of [news, chat]) await stream.create();
  const stop = new AbortController(), { signal } = stop;
  // Our client has two reads open while it tries a shared response beside its long-polls.
  const reading = (async () => {
    for (let offset = "-1";;) {
      const response = await fetch(`${url}/busy/news?offset=${offset}&live=long-poll`, { signal });
      await response.arrayBuffer();
      offset = response.headers.get("stream-next-offset") ?? offset;
    }
  })().catch(() => {});
  const writing = (async () => {
    for (let n = 0; !signal.aborted; n++) {
      for (let times = 0; times < 5; times++) await chat.append(n);
      await news.append(n);
      await pause(100);
    }
  })();
  await using traffic = new AsyncDisposableStack();
  traffic.defer(async () => {
    stop.abort();
    await Promise.all([writing, reading]);
  });

  const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
  let found: BusyStreamStatus[] = [];
  await eventually(async () => {
    const { stdout } = await ctl(["busy", "--json", "--config", "-"], { stdin });
    found = JSON.parse(stdout).streams;
    // The first rates are those of about a second, in which the writer may have made no progress.
    const [ofNews, ofChat] = ["busy/news", "busy/chat"].map((name) =>
      found.find(({ stream }) => stream === name)?.appends_per_second ?? 0
    ) as [number, number];
    return ofNews > 0 && ofChat > 2 * ofNews && found.some(({ live_readers }) => live_readers > 0);
  }, "the reader has caught up, and appends were counted");
  const [first, second] = found;
  assert.deepEqual([first?.stream, first?.live_readers], ["busy/chat", 0]);
  assert.deepEqual([second?.stream, second?.live_readers], ["busy/news", 1]);
  assert.ok((second?.appends_per_second ?? 0) > 0);

  await using opened = await openConsole(adminUrl);
  const { page } = opened;
  await page.getByRole("link", { name: "Busy", exact: true }).click();
  await page.getByRole("row").nth(1).getByText("busy/chat").waitFor();
  await page.getByRole("row").nth(2).getByText("busy/news").click();
  // At times, the console itself follows it, too.
  await page.getByRole("complementary").getByText(/^Live readers[12]$/).waitFor();
  await page.getByRole("link", { name: "Callers" }).click();
  await page.getByRole("button", { name: "Requests/s" }).press("Enter");
  await page.locator("[aria-sort=descending]").getByText("Requests/s").waitFor();
  await page.getByRole("row").nth(1).getByText("address 127.0.0.1").waitFor();
});
