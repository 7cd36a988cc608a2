/** The console only changes the stream that it has shown, not a new one with the same name. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { type Console, consoleTest, createStream, openConsole, send } from "./console.ts";
import { commandIn, runCommand } from "./shell.ts";

const REFUSAL = "This stream was deleted, and perhaps created again. Nothing was changed.";

/** Replaces the stream with one that has the same message. Returns the new incarnation. */
async function recreate(url: string): Promise<string> {
  const stream = new Ursula(url).stream("runs/a");
  await stream.delete();
  await createStream(url, "runs/a", "application/json", "[1]");
  return (await stream.info())?.incarnation ?? assert.fail();
}

async function assertUnchanged(url: string, incarnation: string): Promise<void> {
  const ursula = new Ursula(url), info = await ursula.stream("runs/a").info();
  assert.deepEqual([info?.incarnation, info?.closed], [incarnation, false]);
  assert.equal(await send(`${url}/runs/a`), "[1]");
  assert.equal(await ursula.stream("runs/a-fork").info(), undefined);
}

async function choose({ page, press }: Console, menu: string, name: string): Promise<void> {
  await press(menu);
  await page.getByRole("menuitem", { name }).click();
}

consoleTest("no dialog acts on a stream that was created again", async ({ url }) => {
  let incarnation = await recreate(url);
  await using opened = await openConsole(url);
  const { page, press } = opened, dialog = page.getByRole("dialog");
  for (
    const [menu, item, action] of [
      ["More actions", "Delete stream…", "Delete stream"],
      ["More actions", "Close stream…", "Close stream"],
      ["More for this message", "Append again…", "Append a copy"],
      ["More for this message", "Edit and append…", "Append"],
      ["More for this message", "Fork here…", "Create fork"],
    ] as const
  ) {
    const isForStream = menu === "More actions";
    await page.goto("about:blank");
    await page.goto(`${url}/#/buckets/runs/a${isForStream ? "" : "?message=0"}`);
    await choose(opened, menu, item);
    await dialog.waitFor();
    incarnation = await recreate(url);
    // The dialog must not follow the page behind it.
    if (isForStream) await opened.see(incarnation);
    await dialog.getByRole("button", { name: action, exact: true }).click();
    await dialog.getByText(REFUSAL).waitFor();
    if (isForStream) await assert.rejects(runCommand(await commandIn(dialog, "curl")));
    await assertUnchanged(url, incarnation);
    await press("Cancel");
  }

  // A paused page keeps the messages of the old stream, so even a new dialog is for that one.
  await page.goto("about:blank");
  await page.goto(`${url}/#/buckets/runs/a?message=0`);
  await page.getByRole("button", { name: "More for this message" }).waitFor();
  await page.goto(`${url}/#/buckets/runs/a`);
  await press("Pause");
  incarnation = await recreate(url);
  await opened.see(incarnation);
  await choose(opened, "More actions", "Delete stream…");
  await press("Delete stream");
  await dialog.getByText(REFUSAL).waitFor();
  await assertUnchanged(url, incarnation);

  await page.reload();
  await opened.see(incarnation);
  await choose(opened, "More actions", "Delete stream…");
  await press("Delete stream");
  await opened.see("This bucket has no streams yet.");
});

consoleTest("a message that is sent to a replaced stream stays in the form", async ({ url }) => {
  const old = await recreate(url);
  await using opened = await openConsole(url, "#/buckets/runs/a");
  const { page, press, see } = opened, message = page.getByLabel("Message", { exact: true });
  await see(old);
  const sent = Promise.withResolvers<void>(), replaced = Promise.withResolvers<void>();
  await page.route(`${url}/runs/a`, async (route) => {
    sent.resolve();
    await replaced.promise;
    await route.continue();
  });
  await press("Append");
  await message.fill("22");
  await message.press("Control+Enter");
  await sent.promise;
  const incarnation = await recreate(url);
  replaced.resolve();
  await see(REFUSAL);
  await assertUnchanged(url, incarnation);

  await see(incarnation);
  await Promise.all([page.waitForResponse(`${url}/runs/a`), message.press("Control+Enter")]);
  assert.equal(await send(`${url}/runs/a`), "[1,22]");
});
