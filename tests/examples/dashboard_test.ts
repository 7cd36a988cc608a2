import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { longBrowserTest } from "../console/browser.ts";
import { App } from "./app.ts";

/** Waits until the page shows this number of orders from its own button, and checks the sum. */
async function shows(page: Page, count: number): Promise<void> {
  const own = page.getByRole("term").filter({ hasText: "Orders on this page" });
  await page.locator("div", { has: own }).getByText(String(count), { exact: true }).waitFor();
  const [orders, _revenue, ...parts] = await page.locator("dd").allTextContents();
  const sum = parts.reduce((sum, part) => sum + Number(part), 0);
  assert.equal(Number(orders), sum);
}

longBrowserTest("all pages show the totals of all writers, also after a restart", async () => {
  await using app = await App.start("dashboard");
  const pages = [await app.open(), await app.open()] as const;
  const add = pages[0].getByRole("button");
  await add.press("Enter");
  for (const page of pages) await shows(page, 1);
  await pages[1].reload();
  await shows(pages[1], 1);
  await app.kill();
  await add.press("Enter");
  await app.startAgain();
  for (const page of pages) await shows(page, 2);
  const headers = { "content-type": "application/json" };
  // The fold ignores everything that isn't a number.
  const wrong = [
    '{"Orders":"1"}',
    '{"Orders":1e999}',
    '{"a\\":1,\\"b":1}',
    '{"a":{"Orders":1}}',
    "[[1]]",
  ];
  const body = `[${wrong},{"Orders":1,"Orders on this page":1}]`;
  const response = await fetch(`${app.url}/shop/events`, { method: "POST", headers, body });
  assert.equal(response.status, 204);
  for (const page of pages) await shows(page, 3);
});
