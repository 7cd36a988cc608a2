/**
 * Tests with pages, which share one browser.
 *
 * Each of them takes about two seconds of CPU time. So CI tries the main use of each
 * page and what protects users, and the long run also tries the details.
 *
 * @module
 */

import type { Browser } from "playwright-core";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { isLong } from "../long.ts";

let browser: Promise<Browser> | undefined;
Deno.test.afterAll(async () => await (await browser)?.close());

/** Returns the browser of this test module, which starts when it is first needed. */
export function sharedBrowser(): Promise<Browser> {
  return browser ??= launchBrowser();
}

/** Adds a test that needs a browser. It is skipped without one. */
export function browserTest(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, ...browserOptions, fn });
}

/** Like {@linkcode browserTest}, but only in `deno task test:long`. */
export function longBrowserTest(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, ...browserOptions, ignore: browserOptions.ignore || !isLong, fn });
}
