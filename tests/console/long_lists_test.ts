/** Long lists in the console: only visible rows are rendered, only some messages in memory. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

const STREAMS = 100_000;
const MESSAGES = 1_000_000;
const PAGE = 1000;
/** Maximum number of elements on the page, independent of the list's length. */
const ELEMENTS_MAX = 1500;
/** Maximum CPU time for the script per frame. */
const SCRIPT_MS_MAX = 50;

/** Scrolls ten screens per frame until the condition is true, and checks the time per frame. */
async function scrollUntil(page: Page, isDone: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  const scriptMs = async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    return (metrics.find(({ name }) => name === "ScriptDuration")?.value ?? 0) * 1000;
  };
  const before = await scriptMs();
  const [frames, elements] = await page.evaluate(async (isDone) => {
    const list = document.querySelector(".list") as HTMLElement;
    const done = new Function("list", `return ${isDone}`);
    const deadline = performance.now() + 60_000;
    let frames = 0;
    let elements = 0;
    for (; !done(list) && performance.now() < deadline; frames++) {
      list.scrollTop += 10 * list.clientHeight;
      await new Promise(requestAnimationFrame);
      elements = Math.max(elements, document.querySelectorAll("*").length);
    }
    return [frames, elements] as const;
  }, isDone);
  assert.ok(frames > 10, `${frames} frames`);
  assert.ok(elements < ELEMENTS_MAX, `${elements} elements`);
  const perFrame = (await scriptMs() - before) / frames;
  assert.ok(perFrame < SCRIPT_MS_MAX, `${perFrame} ms per frame`);
}

consoleTest("a bucket with 100,000 streams scrolls smoothly", async ({ url }) => {
  await send(`${url}/many`, { method: "PUT" });
  await using opened = await openConsole(url);
  const { page, see } = opened;
  // Creating them would take a minute.
  await page.route("**/many/streams*", async (route) => {
    const query = new URL(route.request().url()).searchParams;
    const first = Number(query.get("after")?.slice(1) ?? -1) + 1;
    const streams = Array.from({ length: PAGE }, (_, index) => ({
      stream_id: `s${String(first + index).padStart(6, "0")}`,
      status: "Open",
      content_type: "application/json",
      tail_offset: index,
      bytes: index,
      created_at_ms: 0,
      last_write_at_ms: 0,
    }));
    const hasMore = first + PAGE < STREAMS;
    await route.fulfill({
      json: { streams, next_cursor: hasMore ? streams.at(-1)?.stream_id : null },
    });
  });
  await page.getByText("many").click();
  await see("s000000");
  await scrollUntil(page, "Number(list.ariaRowCount) > 5000");
  await page.getByLabel("Find streams").fill("s0");
  await see("s000000");
});

longConsoleTest(
  "a stream with a million messages scrolls smoothly, with limited memory",
  async ({ url }) => {
    await createStream(url, "many/messages", "application/json");
    const headers = { "content-type": "application/json" };
    const part = MESSAGES / 10;
    for (let first = 0; first < MESSAGES; first += part) {
      const numbers = Array.from({ length: part }, (_, index) => first + index);
      await send(`${url}/many/messages`, {
        method: "POST",
        headers,
        body: JSON.stringify(numbers),
      });
    }
    await using opened = await openConsole(url, "#/buckets/many/messages");
    const { page, see, press } = opened;
    await see(String(MESSAGES - 1));
    await scrollUntil(page, "Number(list.ariaRowCount) > 3000");
    await press("Oldest");
    await page.locator(".rows .preview", { hasText: /^0$/ }).waitFor();
    await scrollUntil(page, "list.querySelector('.row:last-child .preview').innerText > 24000");
    const rows = await page.getByRole("grid").getAttribute("aria-rowcount");
    assert.ok(Number(rows) <= 20_001, `${rows} rows`);
    // Removed messages are read again.
    await page.getByRole("grid").press("Home");
    await page.waitForFunction(() => {
      const list = document.querySelector(".list") as HTMLElement;
      list.scrollTop = 0;
      return (list.querySelector(".rows .preview") as HTMLElement).innerText === "0";
    });
  },
);
