/** States of folds in the console. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { moduleWith } from "../folds/modules.ts";
import { assertInSight, consoleTest, createStream, openConsole, PHONE, send } from "./console.ts";
import { runShown } from "./shell.ts";

consoleTest("a stream with a fold shows its state, which follows new messages", async ({ url }) => {
  const headers = { "content-type": "application/json" };
  await createStream(url, "folds/prices", "application/json", '[{"key":"tea","value":3.50}]');
  const fold = { method: "PUT", headers, body: '{"builtin":"latest-by-key"}' };
  await send(`${url}/folds/prices/fold`, fold);
  await using opened = await openConsole(url, "#/buckets/folds/prices");
  const { page, press, see } = opened;
  await see("latest-by-key");
  await see("All messages");
  await press("Show the state");
  await page.getByRole("complementary").getByText("3.50").waitFor();
  const append = { method: "POST", headers, body: '{"key":"milk","value":1}' };
  await send(`${url}/folds/prices`, append);
  await page.getByRole("complementary").getByText("milk").waitFor();
  await press("Back to the messages");
  await see("Incarnation");
});

consoleTest("a failed fold shows its last good state as such", async ({ url }) => {
  await createStream(url, "folds/stopped", "application/json", "[1]");
  const headers = { "content-type": "application/wasm" }, unreachable = 0x00;
  const body = moduleWith({ fold: unreachable });
  await send(`${url}/folds/stopped/fold`, { method: "PUT", headers, body });
  await using opened = await openConsole(url, "#/buckets/folds/stopped");
  await opened.press("Show the state");
  await opened.see("Last good state at 0");
  assert.equal(await runShown(opened.page.getByRole("main"), "/state"), "");
  await opened.press("Download…");
  await opened.see("Download the last good state");
  await Promise.all([opened.page.waitForEvent("download"), opened.press("Download")]);
});

consoleTest("a fold's error and lag come and go without new messages", async ({ url }) => {
  await createStream(url, "folds/moody", "application/json", "[1,2]");
  const bind = (body: Uint8Array<ArrayBuffer>) => {
    const headers = { "content-type": "application/wasm", "stream-replace": "true" };
    return send(`${url}/folds/moody/fold`, { method: "PUT", headers, body });
  };
  const working = moduleWith(), failing = moduleWith({ fold: 0x00 });
  await bind(working);
  await using opened = await openConsole(url, "#/buckets/folds/moody");
  const { page, press, see } = opened, error = page.getByText("Error", { exact: true });
  await see("All messages");
  await bind(failing);
  await error.waitFor();
  await see("All but the last 4 bytes");
  await bind(working);
  await error.waitFor({ state: "detached" });
  await see("All messages");

  await press("Show the state");
  await see("State at 4");
  assert.equal(await runShown(page.getByRole("main"), "/state"), "2");
  await bind(failing);
  await see("Last good state at 0");
  await send(`${url}/folds/moody/fold`, { method: "DELETE" });
  await page.getByText("Last good state").waitFor({ state: "detached" });
});

consoleTest(
  "on a phone, the mark of health leads to the streams whose folds fail",
  async (server) => {
    const { url, adminUrl } = server, name = `folds/${"long".repeat(20)}`;
    const bind = (path: string, body: Uint8Array<ArrayBuffer>) => {
      const headers = { "content-type": "application/wasm", "stream-replace": "true" };
      return send(`${url}/${path}/fold`, { method: "PUT", headers, body });
    };
    await createStream(url, "folds/fine", "application/json", "[1]");
    await bind("folds/fine", moduleWith());
    await createStream(url, name, "application/json", "[1,2]");
    const json = { "content-type": "application/json" };
    await send(`${url}/${name}/snapshot/4`, { method: "PUT", headers: json, body: "2" });
    await bind(name, moduleWith({ fold: 0x00 }));
    await send(`${url}/${name}`, { method: "POST", headers: json, body: '"poison"' });
    await send(`${url}/${name}/state`, { headers: { prefer: "handling=lenient" } });

    await using opened = await openConsole(adminUrl, "", PHONE);
    const { page, see } = opened;
    const mark = page.getByRole("link", { name: "Streams work, but folds fail." });
    await mark.waitFor();
    await assertInSight(mark);
    assert.notEqual(await mark.evaluate((it) => getComputedStyle(it).fontSize), "0px");
    await mark.click();
    const item = page.getByRole("list", { name: "Failed folds" }).getByRole("listitem");
    await item.waitFor();
    assert.match(await item.innerText(), new RegExp(`^${name}\\s+Offset 4: trapped: .`));
    for (const link of await item.getByRole("link").all()) await assertInSight(link);
    await item.getByRole("link", { name }).click();
    await page.getByRole("complementary").getByRole("link", { name: "Offset 4" }).click();
    await see("Message at 4");
    await page.getByRole("complementary").getByText("poison").waitFor();

    // A subscription fails while its wake stream is missing.
    await new Ursula(url).stream("folds/wakes").create();
    const settings = { type: "pull-wake", pattern: "jobs/*", wake_stream: "folds/wakes" };
    const put = { method: "PUT", headers: json, body: JSON.stringify(settings) };
    await send(`${url}/v1/stream/__ds/subscriptions/woken`, put);
    await send(`${url}/folds/wakes`, { method: "DELETE" });
    await createStream(url, "jobs/a", "text/plain", "job");
    await see("Streams work, but subscriptions and folds fail.");
    await page.getByRole("link", { name: "folds fail", exact: true }).click();
    await item.waitFor();
    await bind(name, moduleWith());
    await see("No fold has failed.");
  },
);
