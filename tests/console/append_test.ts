/** The console's forms while the server is slow. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Page } from "playwright-core";
import { eventually } from "../http/expect.ts";
import { consoleTest, createStream, openConsole, send } from "./console.ts";

/** Holds back the page's appends until the returned function is called. */
async function holdAppends(page: Page): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route("**/forms/a", async (route) => {
    if (route.request().method() === "POST") await promise;
    await route.continue();
  });
  return resolve;
}

async function submit(page: Page, ...messages: string[]): Promise<void> {
  for (const message of messages) {
    await page.keyboard.type(message);
    await page.keyboard.press("Control+Enter");
  }
}

function stored(url: string, expected: string): Promise<unknown> {
  return eventually(async () => await send(`${url}/forms/a`) === expected, `it has ${expected}`);
}

consoleTest("quick messages arrive once and in order, and a draft stays", async ({ url }) => {
  await createStream(url, "forms/a", "application/json");
  await using opened = await openConsole(url, "#/buckets/forms/a");
  const { page, press } = opened;
  const release = await holdAppends(page);
  await press("Append");
  await submit(page, "1", "", "2", "2", "3");
  await page.keyboard.type("45");
  release();
  await stored(url, "[1,2,2,3]");
  await page.locator(".composer [aria-busy=false]").waitFor();
  assert.equal(await page.getByLabel("Message", { exact: true }).inputValue(), "45");
});

consoleTest("a failed message and those behind it outlast the form", async ({ url }) => {
  await createStream(url, "forms/a", "application/json");
  await using opened = await openConsole(url, "#/buckets/forms/a");
  const { page, press, see } = opened;
  const box = page.getByLabel("Message", { exact: true });
  const release = await holdAppends(page);
  await press("Append");
  await submit(page, "[1", "2");
  await page.keyboard.type("3");
  await press("Close the form");
  release();
  await see("Unsent");
  assert.deepEqual(await page.locator(".outbox bdi").allTextContents(), ["[1", "2"]);
  assert.equal(await box.inputValue(), "3");
  assert.equal(await send(`${url}/forms/a`), "[]");

  await box.clear();
  await page.getByRole("button", { name: "Edit", exact: true }).first().click();
  await box.press("End");
  await submit(page, "]");
  await press("Retry");
  await stored(url, "[1,2]");

  await page.locator(".composer [aria-busy=false]").waitFor();
  await box.fill("{");
  await box.press("Control+Enter");
  await page.locator(".composer").getByRole("alert").getByText("JSON").waitFor();
  assert.equal(await box.inputValue(), "{");
});

consoleTest("a dialog acts once, on the text that it shows", async ({ url }) => {
  await createStream(url, "forms/a", "application/json", "[1]");
  await using opened = await openConsole(url, "#/buckets/forms/a");
  const { page, press } = opened;
  const release = await holdAppends(page);
  await page.getByRole("row").nth(1).click();
  await press("More for this message");
  await page.getByRole("menuitem", { name: "Edit and append…" }).click();
  await page.getByLabel("New message").fill("2");
  await page.locator("dialog form").evaluate((form: HTMLFormElement) => {
    form.requestSubmit();
    form.requestSubmit();
  });
  await page.keyboard.type("3");
  assert.equal(await page.getByLabel("New message").inputValue(), "2");
  release();
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal(await send(`${url}/forms/a`), "[1,2]");
});

consoleTest("a file is appended with its bytes, whatever its type", async ({ url }) => {
  await createStream(url, "files/a", "application/octet-stream");
  await using opened = await openConsole(url, "#/buckets/files/a");
  const { page, press, see } = opened;
  await see("No messages yet.");
  await press("Append");
  const file = { name: "a.png", mimeType: "image/png", buffer: Buffer.of(0xff, 0x00, 0xfe) };
  await page.getByLabel("Choose a file").setInputFiles(file);
  await page.locator("form").getByRole("button", { name: "Append" }).click();
  await page.getByRole("row", { name: "ff 00 fe 3 bytes" }).waitFor();
});
