import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { Ursula } from "../../client/mod.ts";
import { browserTest, longBrowserTest } from "../console/browser.ts";
import { rebuilt } from "../folds/modules.ts";
import { eventually } from "../http/expect.ts";
import { App, ARABIC, directionOf, refuseWrites } from "./app.ts";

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
    '{"a":{"Orders":1}}',
    "[[1]]",
  ];
  const body = `[${wrong},{"Orders":1,"Orders on this page":1}]`;
  const response = await fetch(`${app.url}/shop/events`, { method: "POST", headers, body });
  assert.equal(response.status, 204);
  for (const page of pages) await shows(page, 3);
});

browserTest("a dashboard with an earlier module keeps its totals, and counts on", async () => {
  await using app = await App.start("dashboard");
  const events = new Ursula(app.url).stream("shop/events");
  const module = new URL("../../docs/examples/dashboard/totals.wasm", import.meta.url);
  const earlier = rebuilt(await Deno.readFile(module), 1);
  await events.fold.set(earlier, { replace: true, trim: true, snapshotEvery: 1 });
  await events.append({ Refunded: 2 });
  await eventually(async () => {
    const reader = events.open({ live: false, onSnapshot() {} });
    return !JSON.stringify(await Array.fromAsync(reader)).includes("Refunded");
  }, "only the state has the event");
  const page = await app.open();
  const total = (name: string) => page.locator("div", { hasText: name }).locator("dd");
  await total("Refunded").getByText("2").waitFor();
  await app.kill();
  await page.getByText("Reconnecting…").waitFor();
  await app.startAgain();
  await page.getByText("Reconnecting…").waitFor({ state: "detached" });

  await events.append({ Refunds: 1, city: "Oslo", Refunded: 40, [ARABIC]: 1 });
  await total("Refunded").getByText("42").waitFor();
  await events.append({ Fees: 0.0004, Weight: 123.456 });
  await total("Fees").getByText("0.0004", { exact: true }).waitFor();
  await total("Weight").getByText("123.456", { exact: true }).waitFor();
  // The cards are replaced whenever something is sold.
  await eventually(async () => await directionOf(page.getByText(ARABIC)) === "rtl", "it is RTL");
  assert.equal((await (await fetch(`${app.url}/shop/events/fold`)).json()).trim, false);

  await refuseWrites(page);
  await page.getByRole("button").click();
  await page.locator("output:not(:empty)").waitFor();
  await page.unrouteAll();
  await page.getByRole("button").click();
  await total("Orders on this page").waitFor();
  assert.equal(await page.locator("output").textContent(), "");
});
