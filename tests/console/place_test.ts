/** The console keeps your place in a stream: after a seek, a link, and on a phone. */

import type { Page } from "playwright-core";
import { eventually } from "../http/expect.ts";
import {
  assertInSight,
  type Console,
  consoleTest,
  createStream,
  longConsoleTest,
  openConsole,
  PHONE,
  send,
} from "./console.ts";

const STREAM = "#/buckets/place/a";
const JSON_TYPE = { "content-type": "application/json" };
const COUNT = 20_000;
/** The size of a message, with its comma. */
const BYTES = 10;

function createNumbers(url: string): Promise<void> {
  const messages = Array.from({ length: COUNT }, (_, n) => String(n).padStart(BYTES - 3, "0"));
  return createStream(url, "place/a", "application/json", JSON.stringify(messages));
}

async function seek({ page }: Console, place: number | string): Promise<void> {
  const field = page.getByLabel("Read from an offset");
  await field.fill(String(place));
  await field.press("Enter");
}

/** Waits until a message is the first one in sight, and earlier ones are loaded. */
async function seeAtTop(page: Page, message: number): Promise<void> {
  await page.waitForFunction((offset) => {
    const list = document.querySelector(".list") as HTMLElement;
    const below = list.querySelector(".columns")?.getBoundingClientRect().bottom ?? 0;
    const top = Array.from(list.querySelectorAll(".rows .row"))
      .find((row) => row.getBoundingClientRect().bottom > below + 5);
    return list.scrollTop > 0 && top?.firstElementChild?.textContent === offset;
  }, String(message * BYTES));
}

function seeSelected(page: Page, message: number): Promise<void> {
  const row = page.getByRole("row", { selected: true });
  return row.getByText(String(message * BYTES), { exact: true }).waitFor();
}

consoleTest("a phone keeps the place, and shows menus and backlogs", async ({ url, adminUrl }) => {
  await createNumbers(url);
  await using opened = await openConsole(url, STREAM, PHONE);
  const { page, press } = opened;
  const checkMenu = async (name: string) => {
    await press(name);
    await assertInSight(page.getByRole("menu"));
    await page.keyboard.press("Escape");
  };
  await seek(opened, 10_000 * BYTES);
  await seeAtTop(page, 10_000);
  for (const close of [() => press("Back to the messages"), () => page.goBack()]) {
    await page.getByRole("row", { name: "0010002" }).tap();
    await checkMenu("More for this message");
    await close();
    await page.getByRole("grid").waitFor();
    await seeAtTop(page, 10_000);
  }
  for (const [width, height] of [[780, 390], [390, 780]] as const) {
    await page.setViewportSize({ width, height });
    await seeAtTop(page, 10_000);
  }
  await page.keyboard.press("Enter");
  await page.getByRole("grid").waitFor({ state: "hidden" });
  await page.keyboard.press("Escape");
  await seeSelected(page, 10_002);
  await checkMenu("More actions");
  await page.getByRole("link", { name: "place" }).tap();
  await page.getByRole("grid", { name: "Streams" }).waitFor();
  await checkMenu("More actions");

  await send(`${url}/v1/stream/__ds/subscriptions/slow`, {
    method: "PUT",
    headers: JSON_TYPE,
    body: JSON.stringify({ type: "pull-wake", pattern: "jobs/*", wake_stream: "wakes" }),
  });
  await createStream(url, "jobs/a", "application/json", "[1,2,3]");
  await page.goto(`${adminUrl}/#/subscriptions`);
  await assertInSight(page.getByRole("gridcell", { name: "~3", exact: true }));
});

consoleTest("the keys begin where a seek or a link has led", async ({ url }) => {
  await createNumbers(url);
  await using opened = await openConsole(url, STREAM);
  const { page, press, see } = opened;
  const list = page.getByRole("grid");
  for (
    const [key, message] of [["ArrowDown", 10_000], ["ArrowUp", 9000], ["Enter", 8000]] as const
  ) {
    await seek(opened, message * BYTES);
    await seeAtTop(page, message);
    await list.press(key);
    await seeSelected(page, message);
  }
  await page.keyboard.press("Escape");
  await see("Incarnation");
  await page.keyboard.press("End");
  await seek(opened, 8000 * BYTES);
  await seeAtTop(page, 8000);
  await press("Text");
  await press("List");
  await seeAtTop(page, 8000);

  // The list shows the first of these messages anyway, but not the second.
  for (const [message, below] of [[COUNT - 200, COUNT - 201], [5000, 5001]] as const) {
    await page.goto("about:blank");
    await page.goto(`${url}/${STREAM}?message=${message * BYTES}`);
    await seeSelected(page, message);
    await page.keyboard.press("ArrowDown");
    await see(`Message at ${below * BYTES}`);
  }
});

consoleTest("a link loads in a tab that is shown later", async ({ url }) => {
  await createNumbers(url);
  await using opened = await openConsole(url);
  const { page } = opened;
  await page.addInitScript(() => {
    Object.defineProperty(document, "hidden", { value: true, configurable: true });
  });
  await page.goto(`${url}/${STREAM}?message=${7 * BYTES}`);
  await page.reload();
  await page.getByRole("complementary").getByText("0000007").waitFor();
  await page.evaluate(() => {
    Reflect.deleteProperty(document, "hidden");
    document.dispatchEvent(new Event("visibilitychange"));
  });
  await seeSelected(page, 7);
});

longConsoleTest("a seek outside of the messages says where they are", async ({ url }) => {
  await createStream(url, "place/a", "application/json", "[1,2,3]");
  await using opened = await openConsole(url, `${STREAM}?message=99`);
  const { page, press, see } = opened;
  await see("The stream has no message at this offset.");
  for (const place of [6, 7, "2999-12-31 14:05"]) {
    await press("Oldest");
    await page.getByText("The stream ends").waitFor({ state: "detached" });
    await seek(opened, place);
    await see("The stream ends at 6. These are its newest messages.");
    await page.getByRole("row").nth(3).waitFor();
  }
  const snapshot = { method: "PUT", headers: JSON_TYPE, body: "{}" };
  await send(`${url}/place/a/snapshot/${"4".padStart(20, "0")}`, snapshot);
  for (const place of [0, "10m"]) {
    await press("Newest");
    await seek(opened, place);
    await page.waitForURL(/from=\d/);
    await see("A snapshot has replaced the messages before 4.");
    const isShown = async () => await page.getByRole("row").count() === 3;
    await eventually(isShown, "the snapshot and one message are left");
  }
});
