/** The console and `ursulactl status` while a real store is stopped, or hangs. */

import assert from "node:assert/strict";
import type { Health } from "../../protocol/mod.ts";
import { startGarage } from "../cold/garage.ts";
import { s3Flags, startS3 } from "../cold/s3_servers.ts";
import { ctlJson } from "../ctl/ctl.ts";
import { missing } from "../docs/programs.ts";
import { start } from "../http/client.ts";
import { browserOptions } from "../http/browser.ts";
import { isLong } from "../long.ts";
import { startServer } from "../server.ts";
import { browserTest } from "./browser.ts";
import { type Console, createStream, openConsole, send } from "./console.ts";

async function backUp({ press }: Console): Promise<void> {
  await press("Back up now");
  await press("Start backup");
}

browserTest("Storage says when the next backup is due, and how one has ended", async () => {
  const s3 = await startS3(), { args, env } = s3Flags(s3);
  await using running = new AsyncDisposableStack();
  running.defer(() => s3.stop());
  await using server = await start({ args: [...args, "--core-count", "1"], env });
  await using opened = await openConsole(server.adminUrl, "#/storage");
  const { page, see } = opened;
  await see("The next backup is due in");
  await backUp(opened);
  await see("Your backup is complete");
  await see("Until you delete it");

  const operation = { id: "ab", done: 1, total: 4 };
  let json: object = { ...operation, state: "running" };
  await page.route("**/operations/*", (route) => route.fulfill({ json }));
  await backUp(opened);
  await see("Your backup is running: 1 of 4 groups");
  await page.getByRole("link", { name: "Cluster" }).click();
  json = { ...operation, state: "failed", error: "<b>no room</b>" };
  await page.getByRole("link", { name: "Storage" }).click();
  await see("Your backup failed: <b>no room</b>. It began at");
});

const NO_GARAGE = missing("garage");

for (const fault of ["is stopped", "hangs"] as const) {
  Deno.test({
    ...browserOptions,
    name: `health is a ticket while Garage ${fault}, and no error stays afterwards${NO_GARAGE}`,
    ignore: browserOptions.ignore || !isLong || NO_GARAGE !== "",
    async fn() {
      const garage = await startGarage(), { args, env } = s3Flags(garage);
      await using running = new AsyncDisposableStack();
      running.defer(() => garage.stop());
      const flags = ["--core-count", "2", "--raft-group-count", "4", "--backup-interval", "10s"];
      await using server = await startServer({ args: [...args, ...flags], env });
      const { url, adminUrl } = server;
      const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
      const status = () =>
        ctlJson<{ health: Health; warnings: unknown[] }>(["status", "--config", "-"], { stdin });
      await createStream(url, "chats/a", "text/plain", "hello");
      await using opened = await openConsole(adminUrl, "#/storage");
      const { page, see } = opened;
      const within = (timeout: number, text: string) =>
        page.getByText(text).first().waitFor({ timeout });
      await see("Until newer ones replace it");
      await see("Everything works.");

      const resume = fault === "hangs" ? garage.freeze() : await garage.crash();
      const beganMs = performance.now();
      await backUp(opened);
      await within(60_000, "Cold storage keeps failing on node 1.");
      assert.ok(performance.now() - beganMs >= 29_000);
      await see("The next backup is overdue");
      await within(90_000, "Your backup failed");
      await see("Not up to date");
      // The console's own requests for the list of backups must not make it a `page`.
      const { health: { code, severity } } = await status();
      assert.deepEqual([code, severity], ["cold_failing", "ticket"]);
      await send(`${url}/readyz`);

      await resume();
      await within(60_000, "Everything works.");
      await see("The next backup is due");
      assert.deepEqual((await status()).warnings, []);
    },
  });
}
