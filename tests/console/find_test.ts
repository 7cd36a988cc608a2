/** Finding messages and streams in the console. */

import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

const MESSAGES = isLong ? 1_000_000 : 20_000;
/** On an idle machine, a million messages take two or three seconds. */
const FINDING_MS_MAX = 30_000;

consoleTest("one message among very many is found by its content", async ({ url }) => {
  await createStream(url, "find/orders", "application/json");
  const headers = { "content-type": "application/json" };
  const part = MESSAGES / 20;
  for (let first = 0; first < MESSAGES; first += part) {
    const orders = Array.from({ length: part }, (_, index) => {
      const id = first + index;
      return { id, user: `u${id % 997}`, item: id === 1234 ? "Green Tea" : "coffee", count: 1 };
    });
    await send(`${url}/find/orders`, { method: "POST", headers, body: JSON.stringify(orders) });
  }
  await using opened = await openConsole(url, "#/buckets/find/orders");
  const { page, see } = opened;
  const find = page.getByLabel("Find messages");
  const started = performance.now();
  await find.fill("green tea");
  await see("id: 1234");
  await see("1 found in ");
  assert.ok(performance.now() - started < FINDING_MS_MAX);

  await find.fill('m.user === "u7" && m.id < 2000');
  await see("2 found in ");
  // New messages are looked through, too.
  await send(`${url}/find/orders`, { method: "POST", headers, body: '{"id":7,"user":"u7"}' });
  await see("3 found in ");

  await find.fill("m.user === ");
  await see("SyntaxError");
  // This search gets no messages, so it can't end before it is stopped.
  await page.route(/until=/, () => {});
  await find.fill('m.user === "u8"');
  await page.getByRole("button", { name: "Stop" }).click();
  await see("Stopped: ");
});

consoleTest("an expression from a link only runs when somebody wants that", async ({ url }) => {
  await createStream(url, "find/links", "application/json", '[{"id":1},{"id":2}]');
  const attack =
    `m.id === 2 && !fetch("${url}/find/links", { method: "DELETE" }).catch(() => {}) === false`;
  await using opened = await openConsole(
    url,
    `#/buckets/find/links?find=${encodeURIComponent(attack)}`,
  );
  const { page, press, see } = opened;
  await see("This link contains an expression.");
  assert.equal(await page.getByRole("row").count(), 1);
  await press("Run");
  await see("1 found in ");
  await page.goto(`${url}/#/buckets/find/links?find=2`);
  await see("1 found in ");
  assert.equal(await send(`${url}/find/links`), '[{"id":1},{"id":2}]');
});

longConsoleTest("a list can begin at a time", async ({ url }) => {
  await createStream(url, "find/times", "application/json", '["early","late"]');
  await using opened = await openConsole(url, "#/buckets/find/times");
  const { page, see } = opened;
  await see("early");
  const place = page.getByLabel("Read from an offset or a time");
  const goTo = async (time: string) => {
    await place.fill(time);
    await place.press("Enter");
  };
  await goTo("2999-12-31 14:05");
  await see("The stream ends at 15. These are its newest messages.");
  await goTo("10m");
  await page.getByRole("row").nth(1).getByText("early").waitFor();
  await goTo("soon");
  const why = await place.evaluate((input: HTMLInputElement) => input.validationMessage);
  assert.match(why, /such as 14:05/);
});

longConsoleTest("each message shows when it was appended", async ({ url }) => {
  await createStream(url, "find/clocks", "application/json", '["early","late"]');
  await using opened = await openConsole(url, "#/buckets/find/clocks");
  const { page } = opened;
  for (const row of [1, 2]) {
    await page.getByRole("row").nth(row).getByText(/^\d\d:\d\d:\d\d$/).waitFor();
  }
  await page.getByText("early").click();
  await page.getByRole("complementary").getByText(/^\d\d:\d\d:\d\d$/).waitFor();
});
