/** The console during failures of its server. */

import assert from "node:assert/strict";
import { freePorts } from "../cluster/ports.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { SMALL, startServer } from "../server.ts";
import { browserTest, longBrowserTest } from "./browser.ts";
import { consoleTest, createStream, openConsole, send } from "./console.ts";

browserTest("the page shows that the server is away, and continues when it is back", async () => {
  const [port, adminPort] = freePorts(2);
  const args = ["--core-count", "1", "--listen", `127.0.0.1:${port}`];
  args.push("--admin-listen", `127.0.0.1:${adminPort}`);
  await using server = await startServer({ args, env: SMALL });
  const { url } = server;
  await createStream(url, "away/a", "application/json", '["before"]');
  await using opened = await openConsole(url, "#/buckets/away/a");
  const { page, press, see } = opened;
  await see('"before"');

  await server.kill();
  const notice = page.getByText("The server doesn't respond. Retrying…");
  await notice.waitFor();
  await see('"before"');
  await press("Append");
  await page.getByLabel("Message", { exact: true }).fill('"while away"');
  await page.keyboard.press("Control+Enter");
  await see("the server doesn't respond");

  await server.restart();
  assert.equal(server.url, url);
  const headers = { "content-type": "application/json" };
  await send(`${url}/away/a`, { method: "POST", headers, body: '"after"' });
  await see('"after"');
  assert.equal(await notice.count(), 0);
  await page.getByLabel("Message", { exact: true }).press("Control+Enter");
  // The text is also in the command for a terminal, so the page may show it before it is appended.
  await eventually(
    async () => await send(`${url}/away/a`) === '["before","after","while away"]',
    "the message is appended",
  );
});

longBrowserTest(
  "the charts of an unavailable node show their last values, marked as old",
  async () => {
    await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
    await using opened = await openConsole(server.adminUrl, "#/cluster");
    const { page, see } = opened;
    await see("Ready");
    const memory = page.locator(".chart", { hasText: "Memory" }).getByRole("listitem");
    await memory.filter({ hasText: "MiB" }).waitFor();
    await server.kill();
    await see("The server doesn't respond.");
    await see("Unknown");
    await page.locator(".chart li.old").first().waitFor();
    assert.match(await memory.innerText(), /^Node 1 \d.* MiB$/);
    assert.equal(await page.getByText("Ready").count(), 0);
  },
);

longBrowserTest("messages from before and after a recovery have their offsets", async () => {
  const args = ["--core-count", "1"];
  await using lost = await start({ args });
  await createStream(lost.url, "recovered/a", "application/json", '["a","b"]');
  await lost.stop();
  await using server = await start({ args: [...args, "--recover", lost.dataDir] });
  const { url } = server;
  await eventually(async () => {
    const response = await fetch(`${url}/readyz`);
    await response.body?.cancel();
    return response.ok;
  }, "the recovered server is ready");
  const headers = { "content-type": "application/json" };
  await send(`${url}/recovered/a`, { method: "POST", headers, body: '["c","d"]' });
  for (const from of ["newest", "oldest"]) {
    await using opened = await openConsole(url, `#/buckets/recovered/a?from=${from}`);
    for (const letter of ["a", "b", "c", "d"]) {
      const row = opened.page.getByRole("row", { name: `"${letter}"` });
      const offset = await row.getByRole("gridcell").first().textContent();
      const found = await send(`${url}/recovered/a?offset=${offset}&max_bytes=1`);
      assert.equal(found, `["${letter}"]`, `${from} ${offset}`);
    }
  }
});

longBrowserTest(
  "a page shows that its stream was created again, with the new messages",
  async () => {
    await using server = await start();
    const { url } = server;
    await createStream(url, "anew/a", "text/plain", "old");
    await using opened = await openConsole(url, "#/buckets");
    const { page, see } = opened;
    // The page must not learn that there is no stream for a moment. So live reads wait in the browser, and
    // nothing else is in progress when the stream is deleted.
    const created = Promise.withResolvers<void>();
    const answered: Promise<void>[] = [];
    let isAway = false;
    await page.route(/anew\/a/, async (route) => {
      if (isAway || route.request().url().includes("live=")) await created.promise;
      const answer = route.fetch().then((response) => route.fulfill({ response }));
      answered.push(answer.catch(() => {}));
      await answer.catch(() => {});
    });
    await page.goto(`${url}/#/buckets/anew/a`);
    await page.getByText("old", { exact: true }).waitFor();
    await page.getByText("Live", { exact: true }).waitFor();
    isAway = true;
    await Promise.all(answered);
    await send(`${url}/anew/a`, { method: "DELETE" });
    await createStream(url, "anew/a", "text/plain", "new");
    created.resolve();
    await see("The stream was deleted and created again");
    await page.getByText("new", { exact: true }).waitFor();
    assert.equal(await page.getByText("old", { exact: true }).count(), 0);
  },
);

consoleTest("a stream isn't live while it gets no answers, and retries slowly", async ({ url }) => {
  await createStream(url, "silent/a", "application/json", '["here"]');
  await using opened = await openConsole(url, "#/buckets/silent/a");
  const { page, press } = opened;
  const seeState = (text: string) => page.getByText(text, { exact: true }).waitFor();
  await seeState("Live");
  const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
  await page.route(/silent\/a\?offset=now/, (route) => answered.then(() => route.continue()));
  await seeState("Waiting");
  answer();
  await seeState("Live");

  // Only the bodies of reads break, so the server counts as available.
  await page.evaluate(() => {
    Response.prototype.arrayBuffer = () => Promise.reject(new TypeError("terminated"));
  });
  await press("Newest");
  await page.getByText("The console retries automatically.").waitFor();
  const startsMs = await page.waitForFunction(() => {
    const reads = performance.getEntriesByType("resource").filter(({ name }) =>
      /last=500/.test(name)
    );
    return reads.length >= 3 && reads.slice(-2).map(({ startTime }) => startTime);
  });
  const [first = 0, second = 0] = await startsMs.jsonValue() || [];
  assert.ok(second - first > 900, `${second - first} ms between two reads`);
});
