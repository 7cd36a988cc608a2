/**
 * Opens the console in a real browser.
 *
 * @module
 */

/// <reference lib="dom" />

import assert from "node:assert/strict";
import type { BrowserContextOptions, Locator, Page } from "playwright-core";
import { type Server, start } from "../http/client.ts";
import { browserTest, longBrowserTest, sharedBrowser } from "./browser.ts";

const WAIT_MS_MAX = 30_000;
const DESKTOP = { width: 1280, height: 800 };
/** A phone of average size. */
export const PHONE: BrowserContextOptions = {
  viewport: { width: 390, height: 780 },
  hasTouch: true,
  isMobile: true,
};

type ServerTest = (server: Server) => Promise<void>;

/** An open console. Errors in the page fail the test. */
export interface Console extends AsyncDisposable {
  readonly page: Page;
  /** Error responses, which the browser has logged. */
  readonly refused: readonly string[];
  /** Clicks the button with this text. */
  press(name: string): Promise<void>;
  /** Waits until this text is on the page. */
  see(text: string): Promise<void>;
}

/** Opens the console at a URL such as `#/buckets/demo`. */
export async function openConsole(
  url: string,
  place = "",
  options: BrowserContextOptions = {},
): Promise<Console> {
  const context = await (await sharedBrowser()).newContext({ viewport: DESKTOP, ...options });
  context.setDefaultTimeout(WAIT_MS_MAX);
  const page = await context.newPage();
  const errors: string[] = [];
  const refused: string[] = [];
  page.on("pageerror", (error) => errors.push(String(error)));
  page.on("dialog", (dialog) => errors.push(`a script has run: ${dialog.message()}`));
  page.on("console", (message) => {
    if (message.type() !== "error") return;
    if (!/^Failed to load resource/.test(message.text())) errors.push(message.text());
    else refused.push(`${message.location().url}: ${message.text()}`);
  });
  await page.goto(`${url}/${place}`);
  return {
    page,
    refused,
    press: (name) => page.getByRole("button", { name, exact: true }).click(),
    see: (text) => page.getByText(text).first().waitFor(),
    [Symbol.asyncDispose]: async () => {
      await context.close();
      assert.deepEqual(errors, []);
    },
  };
}

/** Checks that an element is within the width of the screen, without scrolling. */
export async function assertInSight(element: Locator): Promise<void> {
  const { x = 0, width = 0 } = await element.boundingBox() ?? {};
  const screen = element.page().viewportSize()?.width ?? 0;
  assert.ok(width > 0 && x >= 0 && x + width <= screen, `${element}: ${x} to ${x + width}`);
}

/** Enters a token. @param button `Token` to replace one that the server accepts */
export async function enterToken(
  { page, press }: Console,
  token: string,
  button = "Enter a token",
): Promise<void> {
  await press(button);
  await page.getByLabel("Token", { exact: true }).fill(token);
  await press("Use this token");
}

/** Adds a test that needs a browser and an empty server. */
export function consoleTest(name: string, test: ServerTest): void {
  browserTest(name, () => withServer(test));
}

/** Like {@linkcode consoleTest}, but only in `deno task test:long`. */
export function longConsoleTest(name: string, test: ServerTest): void {
  longBrowserTest(name, () => withServer(test));
}

async function withServer(test: ServerTest): Promise<void> {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  await test(server);
}

/** Sends a request that must be successful. */
export async function send(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, init);
  const text = await response.text();
  assert.ok(response.ok, `${url}: ${response.status} ${text}`);
  return text;
}

/** Creates a stream with data, and its bucket. */
export async function createStream(
  url: string,
  path: string,
  contentType: string,
  body?: BodyInit,
): Promise<void> {
  await send(`${url}/v1/stream/${path}`, {
    method: "PUT",
    headers: { "content-type": contentType },
    ...body === undefined ? {} : { body },
  });
}
