/** Downloads from the console, and the commands that replace them. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { quoted } from "../../protocol/shell.ts";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import {
  type Console,
  consoleTest,
  createStream,
  enterToken,
  openConsole,
  send,
} from "./console.ts";
import { commandIn, runCommand } from "./shell.ts";

async function openDownload({ page, press }: Console, part: string): Promise<void> {
  await press("More actions");
  await page.getByRole("menuitem", { name: `Download ${part}…` }).click();
}

/** Checks that the button and the command of the open dialog both save these bytes. */
async function assertSaves(
  { page, press }: Console,
  file: string,
  bytes: Uint8Array | string,
  token?: string,
): Promise<void> {
  const command = await commandIn(page.getByRole("dialog"), `-o ${quoted(file)}`);
  assert.ok((await runCommand(command, token)).equals(Buffer.from(bytes)), command);
  const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);
  assert.equal(download.suggestedFilename(), file);
  assert.ok(Buffer.from(bytes).equals(await Deno.readFile(await download.path())), file);
}

browserTest("a reader downloads all messages and the snapshot with a token", async () => {
  await using after = new AsyncDisposableStack();
  const auth = await Deno.makeTempFile({ prefix: "ursula-console-" });
  after.defer(() => Deno.remove(auth));
  const reader = { scopes: ["read"], buckets: ["*"] }, writer = { ...reader, scopes: ["write"] };
  await Deno.writeTextFile(auth, authFileOf({ reader, writer }));
  const args = ["--core-count", "1", "--auth-file", auth];
  await using server = await start({ memory: true, args });
  const headers = { "content-type": "application/octet-stream", ...bearer("writer") };
  const id = encodeURIComponent("it's $a/1"), stream = `${server.url}/files/${id}`;
  await send(`${server.url}/v1/stream/files/${id}`, { method: "PUT", headers, body: "old" });
  // Together, they exceed a page.
  const random = (mib: number) => new Uint8Array(randomBytes(mib << 20));
  const messages = [random(3), random(3)], snapshot = random(2);
  for (const body of messages) await send(stream, { method: "POST", headers, body });
  await send(`${stream}/snapshot/3`, { method: "PUT", headers, body: snapshot });

  await using opened = await openConsole(server.url, `#/buckets/files/${id}`);
  const { page, press, see } = opened, token = tokenOf("reader");
  await enterToken(opened, token);
  await press("Show the snapshot");
  await press("Download…");
  await assertSaves(opened, "it-s-a-1-snapshot.bin", snapshot, token);
  await openDownload(opened, "messages");
  await see("The stream's snapshot is a separate download.");
  await assertSaves(opened, "it-s-a-1.bin", Buffer.concat(messages), token);

  await page.route(/offset=now/, async (route) => {
    const response = await route.fetch();
    await route.fulfill({ headers: { ...response.headers(), "stream-bytes": String(2 ** 30) } });
  });
  await openDownload(opened, "messages");
  await see("1.0 GiB is too much for a browser tab.");
  assert.equal(await page.getByRole("button", { name: "Download", exact: true }).count(), 0);
  const command = await commandIn(page.getByRole("dialog"), "ursulactl");
  assert.ok((await runCommand(command, token)).equals(Buffer.concat(messages)), command);
  await page.unrouteAll({ behavior: "wait" });
});

consoleTest(
  "a snapshot or checkpoint that ends early is neither saved nor shown",
  async ({ url }) => {
    const state = "0123456789".repeat(10), headers = { "content-type": "text/plain" };
    await createStream(url, "files/cut", "text/plain", "a");
    await send(`${url}/files/cut/snapshot/1`, { method: "PUT", headers, body: state });
    await send(`${url}/files/cut`, { method: "POST", headers, body: "b" });
    await send(`${url}/files/cut/checkpoint/2`, { method: "PUT", headers, body: state });
    await using opened = await openConsole(url, "#/buckets/files/cut");
    const { page, press, see } = opened;
    for (const kind of ["snapshot", "checkpoint"]) {
      await see(`Show the ${kind}`);
      await page.route(new RegExp(`/cut/${kind}$`), async (route) => {
        const { "content-length": _, ...headers } = (await route.fetch()).headers();
        await route.fulfill({ headers, body: state.slice(0, 40) });
      });
      await press(`Show the ${kind}`);
      await see("broke off after 40 of 100 bytes");
      await openDownload(opened, kind);
      await press("Download");
      await page.getByRole("dialog").getByText(/broke off after 40 of 100 bytes/).waitFor();
      await page.unrouteAll({ behavior: "wait" });
      await assertSaves(opened, `cut-${kind}.txt`, state);
      await press("Back to the messages");
    }
  },
);

consoleTest("a download keeps the letters of any language in its name", async ({ url }) => {
  const id = encodeURIComponent("注文/Größe\u202e😀");
  await createStream(url, `shop/${id}`, "application/json", "[1]");
  await using opened = await openConsole(url, `#/buckets/shop/${id}`);
  await openDownload(opened, "messages");
  await opened.see("as 注文-Größe-😀.json");
  await assertSaves(opened, "注文-Größe-😀.json", "[1]");
});

consoleTest("a compacted stream's messages and state keep their bytes", async ({ url }) => {
  const change = (price: string) =>
    `{"type":"item","key":"é","value":{"price":${price}},"headers":{"operation":"upsert"}}`;
  const messages = `[${change("1.50")},${change("12345678901234567890")}]`;
  await createStream(url, "shop/items", "application/json", messages);
  const body = '{"builtin":"state-protocol","compact":true}';
  const headers = { "content-type": "application/json" };
  await send(`${url}/shop/items/fold`, { method: "PUT", headers, body });
  await using opened = await openConsole(url, "#/buckets/shop/items");
  await openDownload(opened, "state");
  await assertSaves(opened, "items-state.json", await send(`${url}/shop/items/state`));
  await openDownload(opened, "messages");
  await assertSaves(opened, "items.json", messages);
});
