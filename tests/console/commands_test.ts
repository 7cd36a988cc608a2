/** Each command that the console shows works in a shell. */

import assert from "node:assert/strict";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { withCluster } from "../cluster/cluster_case.ts";
import { s3Flags, startS3 } from "../cold/s3_servers.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { longBrowserTest } from "./browser.ts";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";
import { commandIn, runCommand, runShown } from "./shell.ts";

const JSON_TYPE = { "content-type": "application/json" };

consoleTest("the commands for reading work before and after a snapshot", async ({ url }) => {
  await createStream(url, "logs/a", "application/json", "[1,2,3]");
  await using opened = await openConsole(url, "#/buckets/logs/a?from=oldest");
  const { page, press, see } = opened, main = page.getByRole("main");
  const run = async (view: string, text: string) => {
    await page.goto(`${url}/#/buckets/logs/a?${view}`);
    return await runShown(main, text);
  };
  assert.match(await run("from=oldest", "offset=-1&live"), /\[1,2,3\]/);
  await send(`${url}/logs/a/snapshot/2`, { method: "PUT", headers: JSON_TYPE, body: "1" });
  assert.match(await run("from=oldest", "since="), /\[2,3\]/);
  assert.match(await run("from=4", "offset=4&live"), /\[3\]/);
  assert.match(await run("from=0", "since="), /\[2,3\]/);
  assert.equal(await run("message=2", "offset=2"), "[2]");
  assert.match(await run("", "last=10&live"), /\[2,3\]/);
  const program = () => page.locator(".programs pre").innerText();
  assert.match((await runCommand(await program())).toString(), /\[2,3\]/);
  await press("Pause");
  assert.equal(await runShown(main, "last=10&max_bytes"), "[2,3]");

  await send(`${url}/logs/a`, { method: "POST", headers: { "stream-closed": "true" } });
  await press("JavaScript");
  await see("let offset");
  const script = new Deno.Command(Deno.execPath(), { args: ["eval", await program()] });
  assert.equal(new TextDecoder().decode((await script.output()).stdout), "[2,3]\n");
});

consoleTest("the command for a closed stream returns more than a page", async ({ url }) => {
  const headers = { "content-type": "text/plain" }, body = "x".repeat(3 << 20);
  await createStream(url, "logs/a", "text/plain", body);
  const closing = { ...headers, "stream-closed": "true" };
  await send(`${url}/logs/a`, { method: "POST", headers: closing, body });
  await using opened = await openConsole(url, "#/buckets/logs/a?from=oldest");
  assert.equal((await runShown(opened.page.getByRole("main"), "offset=-1")).length, 6 << 20);
});

longConsoleTest("the commands for buckets and streams do what the buttons do", async ({ url }) => {
  await using opened = await openConsole(url);
  const { page, press } = opened, main = page.getByRole("main"), dialog = page.getByRole("dialog");
  const runDialog = async (text: string) => {
    await runShown(dialog, text);
    await page.keyboard.press("Escape");
  };
  const choose = async (menu: string, name: string) => {
    await press(menu);
    await page.getByRole("menuitem", { name }).click();
  };
  await runShown(main, "PUT");
  await press("New bucket");
  await dialog.getByLabel("Name").fill("shop");
  await runDialog("/shop");
  await page.reload();
  await page.getByRole("link", { name: "shop" }).waitFor();
  assert.match(await runShown(main, "curl"), /"demo".*"shop"/);
  await page.getByRole("link", { name: "shop" }).click();
  await press("New stream");
  await dialog.getByLabel("Name").fill("a");
  await runDialog("/shop/a");
  assert.match(await runShown(main, "/streams"), /"stream_id":"a"/);

  const stream = new Ursula(url).stream("shop/a");
  await stream.append("tea", { delayMs: 3_600_000 });
  await page.goto(`${url}/#/buckets/shop/a`);
  assert.match(await runShown(main, "/later"), /tea/);
  await press("Cancel…");
  await runDialog("DELETE");
  assert.doesNotMatch(await send(`${url}/shop/a/later`), /tea/);
  await press("Append");
  await runShown(main, "--data-raw");
  await page.getByRole("row").nth(1).click();
  await choose("More for this message", "Fork here…");
  await runDialog("Stream-Fork-Offset: 0");
  assert.equal(await send(`${url}/shop/a-fork`), '[{"hello":"world"}]');
  await choose("More actions", "Close stream…");
  await runDialog("Stream-Closed");
  await opened.see("End of the stream");
  await choose("More actions", "Delete stream…");
  await runDialog("DELETE");
  await opened.see("The stream was deleted");
});

longConsoleTest("the commands for subscriptions work", async ({ url, adminUrl }) => {
  const subscription = new Ursula(url).subscription("packer");
  await subscription.create({ pattern: "orders/*", deadLetterStream: "failures/packer" });
  await createStream(url, "orders/1", "application/json", '["tea","jam","oil"]');
  const stop = new AbortController();
  const giveUp = () => Promise.reject(new GiveUp("it is broken"));
  const work = subscription.consume(giveUp, { signal: stop.signal, onError: () => {} });
  const hasLetters = (count: number) =>
    eventually(async () => (await subscription.info())?.givenUp === count, `${count} letters`);
  await hasLetters(3).finally(() => (stop.abort(), work));
  await using opened = await openConsole(adminUrl, "#/subscriptions");
  const { page, press } = opened, dialog = page.getByRole("dialog");
  assert.match(await runShown(page.getByRole("main"), "/subscriptions"), /packer/);
  await page.getByRole("row", { name: "packer" }).click();
  assert.match(await runShown(dialog, "packer"), /orders\/\*/);
  const letters = page.getByRole("list", { name: "Dead letters" }).getByRole("listitem");
  for (const [text, action] of [["tea", "Discard"], ["jam", "Retry"]] as const) {
    await letters.filter({ hasText: text }).getByRole("button", { name: `${action} event` })
      .click();
    await runShown(dialog, "POST");
    await press("Cancel");
  }
  await press("Retry events");
  assert.match(await runShown(dialog, "POST"), /1/);
});

longBrowserTest("the command for a backup works", async () => {
  const s3 = await startS3(), { args, env } = s3Flags(s3);
  await using running = new AsyncDisposableStack();
  running.defer(() => s3.stop());
  await using server = await start({ args: [...args, "--core-count", "1"], env });
  await using opened = await openConsole(server.adminUrl, "#/storage");
  await opened.press("Back up now");
  await runShown(opened.page.getByRole("dialog"), "POST");
  await opened.press("Cancel");
  await opened.see("Until you delete it");
});

longBrowserTest("the commands for a cluster work", async () => {
  await withCluster({ groups: 4, memory: true }, async (cluster) => {
    const { adminUrl } = cluster.node(1);
    await using opened = await openConsole(adminUrl);
    const { page, press } = opened, dialog = page.getByRole("dialog");
    const pages = { busy: "busy", storage: "backups", groups: "metrics", cluster: "nodes" };
    for (const [name, text] of Object.entries(pages)) {
      await page.goto(`${adminUrl}/#/${name}`);
      assert.match(await runShown(page.getByRole("main"), text), /^\{/);
    }
    const row = page.getByRole("row").nth(2);
    await page.goto(`${adminUrl}/#/groups`);
    await row.getByText(/^Node \d$/).click();
    await runCommand(await commandIn(dialog, "POST"));
    await press("Cancel");
    await page.goto(`${adminUrl}/#/cluster`);
    for (const [button, method] of [["Drain", "POST"], ["Undrain", "DELETE"]] as const) {
      await row.getByRole("button", { name: button, exact: true }).click();
      await runShown(dialog, method);
      await press("Cancel");
    }
    await row.getByText("Ready").waitFor();
  });
});
