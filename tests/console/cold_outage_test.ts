/** The console while messages are in cold storage that can't deliver them. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { s3Flags } from "../cold/s3_servers.ts";
import { startStrictS3 } from "../cold/strict_s3.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import { type Console, createStream, openConsole, PHONE, send } from "./console.ts";

const COLD = "These messages are in cold storage, which is unavailable.";
const DAMAGED = "An object in cold storage is damaged or missing";
const EARLIER = "Earlier messages aren't shown: ";

/** Starts a server with a store. It has only cached what it has read. */
async function given() {
  const stack = new AsyncDisposableStack();
  const s3 = stack.adopt(startStrictS3(), (started) => started.stop());
  const { args, env } = s3Flags({ ...s3, accessKeyId: "anybody", secretAccessKey: "anything" });
  args.push("--core-count", "1", "--raft-group-count", "1");
  const { url, adminUrl } = stack.use(await start({ args, env }));
  return {
    url,
    s3,
    async append(path: string, type: string, ...messages: string[]) {
      const headers = { "content-type": type };
      for (const body of messages) await send(`${url}/${path}`, { method: "POST", headers, body });
    },
    flush: (stream: string) =>
      send(adminUrl + ADMIN_PATHS.flushCold("old", stream), { method: "POST" }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

async function download({ page, press }: Console): Promise<void> {
  await press("More actions");
  await page.getByRole("menuitem", { name: "Download messages…" }).click();
  await press("Download");
}

/** Returns a function that says whether the page has ever claimed that the server is down. */
async function watchBlame(page: Page): Promise<() => Promise<boolean>> {
  const seen = await page.evaluateHandle(() => {
    const seen = { isBlamed: false };
    const look = () => seen.isBlamed ||= document.body.innerText.includes("doesn't respond");
    new MutationObserver(look).observe(document.body, { childList: true, subtree: true });
    return seen;
  });
  return () => seen.evaluate(({ isBlamed }) => isBlamed);
}

browserTest("pages, searches and downloads name a cold outage, and pages recover", async () => {
  await using node = await given();
  const { url, s3, append, flush } = node;
  await createStream(url, "old/cold", "text/plain", "first");
  await append("old/cold", "text/plain", "second");
  await createStream(url, "old/mixed", "application/json", '["frozen","chilled"]');
  for (const stream of ["cold", "mixed"]) await flush(stream);
  await append("old/mixed", "application/json", '"warm"', '"hot"');
  // The store refuses the node's requests, which fails sooner than a store that is stopped.
  s3.rules.sessionToken = "another";

  await using opened = await openConsole(url, "#/buckets", PHONE);
  const { page, see } = opened, wasBlamed = await watchBlame(page);
  const open = (place: string) => page.goto(`${url}/#/${place}`);
  const list = page.getByRole("grid", { name: "Messages" });
  for (const query of ["", "?from=oldest"]) {
    await open(`buckets/old/cold${query}`);
    await list.getByText(COLD).waitFor();
  }
  await download(opened);
  await page.getByRole("dialog").getByText(COLD).waitFor();
  for (const stream of ["mixed", "cold"]) {
    await open(`buckets/old/${stream}?find=o`);
    await see("Stopped");
    await list.getByText(COLD).waitFor();
    assert.equal(await list.getByText("retries automatically").count(), 0);
  }
  await open("find/old?find=o");
  await see(`2 streams couldn't be searched: ${COLD}`);

  await open("buckets/old/mixed");
  await see('"hot"');
  await see('"warm"');
  const note = page.getByText(EARLIER + COLD);
  await note.waitFor();
  await append("old/mixed", "application/json", '"live"');
  await see('"live"');
  s3.rules.sessionToken = undefined;
  await see('"frozen"');
  await note.waitFor({ state: "detached" });
  assert.equal(await wasBlamed(), false);
});

browserTest(
  "a response that a lost object cuts isn't taken for a server that is down",
  async () => {
    await using node = await given();
    const { url, s3, append, flush } = node;
    // The first object has more than the server reads before it responds.
    await createStream(url, "old/cut", "text/plain", "a".repeat(4 << 20));
    await append("old/cut", "text/plain", "b".repeat(400_000));
    await flush("cut");
    const kept = new Set(s3.objects.keys());
    await append("old/cut", "text/plain", "c");
    await flush("cut");
    for (const key of s3.objects.keys()) {
      if (!kept.has(key)) await send(`${s3.endpoint}/${s3.bucket}/${key}`, { method: "DELETE" });
    }

    await using opened = await openConsole(url, "#/buckets");
    const { page } = opened, wasBlamed = await watchBlame(page);
    await page.goto(`${url}/#/buckets/old/cut`);
    await page.getByRole("grid").getByText(DAMAGED).waitFor();
    await download(opened);
    await page.getByRole("dialog").getByText(DAMAGED).waitFor();
    assert.equal(await wasBlamed(), false);
  },
);
