/** How the console shows snapshots, checkpoints and removed messages. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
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
import { runShown } from "./shell.ts";

const JSON_TYPE = "application/json";
const PLACE = "#/buckets/docs/a";

function put(url: string, path: string, body: BodyInit, type = JSON_TYPE): Promise<string> {
  return send(`${url}/docs/a/${path}`, { method: "PUT", headers: { "content-type": type }, body });
}

/** Waits until the rows have these offsets and contents. */
async function seeRows({ page }: Console, ...rows: string[]): Promise<void> {
  const cells = page.locator(".rows .row > :nth-child(-n + 2)");
  const isShown = async () => (await cells.allTextContents()).join(" ") === rows.join(" ");
  await eventually(isShown, `the rows are ${rows.join(", ")}`, 30_000);
}

consoleTest(
  "a snapshot is the first row, and the rows that it replaces are marked",
  async (server) => {
    const { url } = server;
    await createStream(url, "docs/a", JSON_TYPE, "[1,2,3]");
    await using opened = await openConsole(url, `${PLACE}?from=oldest`);
    const { page, press, see } = opened, aside = page.getByRole("complementary");
    await seeRows(opened, "0 1", "2 2", "4 3");
    await put(url, "snapshot/4", '{"sum":"<b>3</b>"}');
    const snapshot = '4 Snapshot application/json {sum: "<b>3</b>"}';
    await seeRows(opened, snapshot, "0 Removed 1", "2 Removed 2", "4 3");
    await see("A snapshot has replaced the messages before 4.");
    await page.getByRole("row").nth(2).click();
    await aside.getByText("Removed").waitFor();
    assert.match(await runShown(page.getByRole("main"), "live=sse"), /\[3\]/);

    await page.getByRole("row").nth(1).click();
    await aside.getByText("Snapshot at 4").waitFor();
    await put(url, "snapshot/6", "six", "text/plain");
    await aside.getByText("six").waitFor();
    assert.equal(await runShown(page.getByRole("main"), "/snapshot"), "six");

    await press("Newest");
    await seeRows(opened, "6 Snapshot text/plain six");
    await page.getByRole("row", { name: "six 3 bytes" }).waitFor();
    await see("3 bytes with the snapshot");
    await press("Text");
    await see("A snapshot has replaced the messages before 6.");
    await press("snapshot");
    await aside.getByText("Snapshot at 6").waitFor();
    await page.goto(`${url}/${PLACE}?message=2`);
    await page.reload();
    await see("This message has been removed.");
  },
);

consoleTest("JSON is shown with all its digits, whatever its white space", async ({ url }) => {
  const big = "12345678901234567890";
  await createStream(url, "docs/a", JSON_TYPE, `[1, {"id": ${big}}]`);
  await put(url, "snapshot/2", '{"version": 1, "balance" : 9}');
  const indented = `\r\n{\r\n\t"id": ${big},\r\n\t"a , b": [\n 1.50,\n 2\n ],\n "none": { }\n}\n`;
  await put(url, "checkpoint/30", indented);
  const headers = { "content-type": JSON_TYPE, "stream-delay": "3600" };
  await send(`${url}/docs/a/later`, { method: "POST", headers, body: ` { "due": ${big} }\n` });
  await using opened = await openConsole(url, `${PLACE}?from=oldest`);
  const { page, press, see } = opened, aside = page.getByRole("complementary");
  const fields = async (title: string) => {
    await aside.getByText(title).waitFor();
    return await aside.locator(".parts > .part").allTextContents();
  };
  await see(`{"due":${big}}`);
  await press("Show the checkpoint");
  assert.deepEqual(await fields("Checkpoint at"), [`id:${big}`, "a , b:[1.50, 2]", "none:{}"]);
  await seeRows(opened, "2 Snapshot application/json {version: 1, balance: 9}", `2 {id: ${big}}`);
  await page.getByRole("row").nth(1).click();
  assert.deepEqual(await fields("Snapshot at"), ["version:1", "balance:9"]);

  // Earlier releases have stored such snapshots as JSON.
  await page.route("**/a/snapshot", async (route) => {
    const response = await route.fetch();
    await route.fulfill({
      response,
      headers: { ...response.headers(), "content-type": JSON_TYPE },
    });
  });
  await put(url, "snapshot/30", "{'version': 2, 'balance': NaN}", "text/plain");
  await aside.getByText("{'version': 2, 'balance': NaN}").waitFor();
  await page.unrouteAll({ behavior: "wait" });
  await createStream(url, "docs/b", "text/event-stream", `data: {"id": ${big}}\n\n`);
  await page.goto(`${url}/#/buckets/docs/b`);
  await page.getByRole("heading", { name: "b", exact: true }).waitFor();
  await press("Text");
  assert.equal(await page.getByRole("log").locator("p").innerText(), `{"id":${big}}`);
});

consoleTest("the list says that retention has deleted messages", async ({ url }) => {
  await createStream(url, "docs/a", JSON_TYPE, "[1,2,3]");
  await using opened = await openConsole(url, PLACE);
  await seeRows(opened, "4 3", "2 2", "0 1");
  await send(`${url}/docs/a`, { method: "PATCH", headers: { "stream-max-bytes": "2" } });
  await seeRows(opened, "4 3", "2 Removed 2", "0 Removed 1");
  await opened.see("Retention has deleted the messages before 4.");
  await opened.press("Oldest");
  await seeRows(opened, "4 3");
  await send(`${url}/docs/a`, { method: "DELETE" });
  await seeRows(opened, "4 Removed 3");
});

longConsoleTest("a paused list marks the rows of a stream that was replaced", async ({ url }) => {
  await createStream(url, "docs/a", JSON_TYPE, "[1]");
  await using opened = await openConsole(url, PLACE);
  await seeRows(opened, "0 1");
  await opened.press("Pause");
  await send(`${url}/docs/a`, { method: "DELETE" });
  await createStream(url, "docs/a", JSON_TYPE, "[22]");
  await opened.see("3 bytes");
  await seeRows(opened, "0 Removed 1");
  await opened.press("Resume");
  await seeRows(opened, "0 22");
});

consoleTest("a snapshot is pending until its subscription is gone", async ({ url }) => {
  const subscription = new Ursula(url).subscription("indexer");
  await subscription.create({ pattern: "docs/*" });
  await createStream(url, "docs/a", JSON_TYPE, "[1,2]");
  await put(url, "snapshot/4", "3");
  await using opened = await openConsole(url, PLACE, PHONE);
  await opened.see("A snapshot at 4 is pending.");
  await seeRows(opened, "2 2", "0 1");
  await subscription.delete();
  await opened.page.getByText("is pending").waitFor({ state: "detached" });
  await assertInSight(opened.page.getByRole("row").getByText("Snapshot", { exact: true }));
});

longConsoleTest("an empty or a huge snapshot is in sight above many messages", async ({ url }) => {
  await createStream(url, "docs/a", JSON_TYPE, JSON.stringify(Array(900).fill(7)));
  await put(url, "snapshot/2", "", "text/plain");
  await using opened = await openConsole(url, `${PLACE}?from=oldest`);
  const { page, see } = opened;
  await page.getByRole("row", { name: "Snapshot text/plain 0 bytes" }).waitFor();
  assert.equal(await page.getByRole("grid").evaluate((list) => list.scrollTop), 0);
  await put(url, "snapshot/4", JSON.stringify("x".repeat(17 << 20)));
  await page.getByRole("row", { name: "Snapshot application/json" }).click();
  await see("These are its first 16 MiB.");
});

consoleTest("the details show a checkpoint, which replaces no rows", async ({ url }) => {
  await createStream(url, "docs/a", JSON_TYPE, "[1,2]");
  await put(url, "checkpoint/2", '"first"');
  await using opened = await openConsole(url, PLACE);
  const { page, press, see } = opened, aside = page.getByRole("complementary");
  await aside.getByText("7 bytes").waitFor();
  await seeRows(opened, "2 2", "0 1");
  await press("Show the checkpoint");
  await see("Checkpoint at 2");
  await put(url, "checkpoint/2", '"again"');
  await aside.getByText("again").waitFor();
  assert.equal(await runShown(page.getByRole("main"), "/checkpoint"), '"again"');
  await send(`${url}/docs/a/checkpoint`, { method: "DELETE" });
  await see("The stream has no checkpoint.");
  assert.deepEqual(opened.refused, []);
});
