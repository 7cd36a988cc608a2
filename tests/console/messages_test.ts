/** What one can do with a message in the console. */

import assert from "node:assert/strict";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

const PIXEL =
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";

longConsoleTest(
  "a message can be compared, appended again, downloaded and linked to",
  async ({ url }) => {
    const messages = ['{"id":1,"price":1.50}', '["a",{"price":2.50}]', '["a",{"price":3.50}]'];
    await createStream(url, "things/json", "application/json", `[${messages}]`);
    await using opened = await openConsole(url, "#/buckets/things/json", {
      permissions: ["clipboard-read", "clipboard-write"],
    });
    const { page, press, see } = opened;
    const choose = async (action: string) => {
      await press("More for this message");
      await page.getByRole("menuitem", { name: action }).click();
    };
    await page.getByRole("row").nth(1).click();
    await choose("Compare with the one before");
    await see('-     "price": 2.50');
    await see('+     "price": 3.50');

    await choose("Append again…");
    await press("Append a copy");
    await page.getByRole("row").nth(4).waitFor();
    assert.equal(await send(`${url}/things/json`), `[${[...messages, messages[2]]}]`);

    const download = page.waitForEvent("download");
    await choose("Download");
    assert.match((await download).suggestedFilename(), /^json-\d+\.json$/);

    await choose("Copy link");
    const link = await page.evaluate(() => navigator.clipboard.readText());
    await using other = await openConsole(link.replace(/\/#.*/, ""), link.replace(/^.*(?=#)/, ""));
    await other.page.getByRole("complementary").getByText("3.50").waitFor();
  },
);

consoleTest("pictures are shown", async ({ url }) => {
  const picture = Uint8Array.from(atob(PIXEL), (char) => char.charCodeAt(0));
  await createStream(url, "things/pictures", "application/octet-stream", picture);
  await using opened = await openConsole(url, "#/buckets/things/pictures?message=0");
  const { page, press, see } = opened;
  await page.waitForFunction(() => document.querySelector("img")?.naturalWidth === 1);
  await press("Hex");
  await see("89 50 4e 47");
});
