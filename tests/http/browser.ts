/**
 * Runs a real browser in tests: Debian's `chromium`, or the program in `URSULA_TEST_CHROMIUM`. Most
 * tests use `chromium-headless-shell` if it is installed: without the windows of a desktop browser,
 * a new page takes a third of the CPU time.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Browser, type CDPSession, chromium, type Page } from "playwright-core";
import { freePorts } from "../cluster/ports.ts";

const CHROMIUM = Deno.env.get("URSULA_TEST_CHROMIUM") ?? "/usr/bin/chromium";
const SHELL = "/usr/lib/chromium/chromium-headless-shell";
const FLAGS = [
  "--headless",
  "--no-sandbox",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

const PAGE_MS_MAX = 60_000;

const installed = exists(CHROMIUM);
const pageProgram = !Deno.env.has("URSULA_TEST_CHROMIUM") && exists(SHELL) ? SHELL : CHROMIUM;
if (!installed) {
  console.log(`no browser at ${CHROMIUM}: the browser tests are skipped (URSULA_TEST_CHROMIUM)`);
}

// The browser's process and its pipe can exist a little longer than the test.
export const browserOptions = { ignore: !installed, sanitizeOps: false, sanitizeResources: false };

/** A page with its own origin. */
export interface OpenPage extends AsyncDisposable {
  /** Runs the body of an async function with the parameter `url`. */
  evaluate(body: string, url: unknown): Promise<unknown>;
  /** Resolves when an expression is true in the page. */
  until(expression: string): Promise<void>;
  /** Returns the value of an expression in the page. */
  value(expression: string): Promise<unknown>;
  /** Sends a command of the DevTools protocol, such as `Page.setWebLifecycleState`. */
  command: CDPSession["send"];
}

/**
 * Starts a browser.
 *
 * @param debuggingPort for `chromium.connectOverCDP`. This browser can also hide and freeze its tabs.
 * @param more further flags
 */
export function launchBrowser(
  debuggingPort?: number,
  more: readonly string[] = [],
): Promise<Browser> {
  const hasTabs = debuggingPort !== undefined;
  return chromium.launch({
    executablePath: hasTabs ? CHROMIUM : pageProgram,
    args: [...FLAGS, ...more, ...hasTabs ? [`--remote-debugging-port=${debuggingPort}`] : []],
    timeout: 120_000,
  });
}

let shared: Promise<Browser> | undefined;
Deno.test.afterAll(async () => await (await shared)?.close());

/**
 * Returns the browser that the tests of a module share. They can't check for leaks, because it runs
 * until the last one has ended.
 */
export function sharedBrowser(): Promise<Browser> {
  return shared ??= launchBrowser();
}

/** Opens an empty page in {@linkcode sharedBrowser}. Pages don't share connections or storage. */
export async function openSharedPage(): Promise<OpenPage> {
  const page = await (await sharedBrowser()).newPage();
  return await showOrigin(page, PAGE_MS_MAX, () => page.close());
}

/**
 * Opens an empty page in its own browser. `timeoutMs` is the maximum time for `until`. Playwright keeps its pages
 * active, unless `canFreeze` is true.
 */
export async function openPage(timeoutMs = PAGE_MS_MAX, canFreeze = false): Promise<OpenPage> {
  const [port] = canFreeze ? freePorts(1) : [];
  const browser = await launchBrowser(port);
  try {
    const options = { noDefaults: true };
    const page = port
      ? await (await chromium.connectOverCDP(`http://127.0.0.1:${port}`, options)).contexts()[0]
        ?.newPage()
      : await browser.newPage();
    assert.ok(page);
    return await showOrigin(page, timeoutMs, () => browser.close());
  } catch (error) {
    await browser.close();
    throw error;
  }
}

/** Has a page load an empty document from a new origin. */
async function showOrigin(
  page: Page,
  timeoutMs: number,
  closePage: () => Promise<void>,
): Promise<OpenPage> {
  const origin = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    () =>
      new Response("<!doctype html><title>reader</title>", {
        headers: { "content-type": "text/html" },
      }),
  );
  const close = async () => {
    await closePage();
    await origin.shutdown();
  };
  try {
    page.setDefaultTimeout(timeoutMs);
    const complaints: string[] = [];
    page.on("pageerror", (error) => complaints.push(String(error)));
    const devTools = await page.context().newCDPSession(page);
    await page.goto(`http://127.0.0.1:${origin.addr.port}/`);
    return {
      evaluate: (body, url) =>
        page.evaluate(`(async (url) => {${body}\n})(${JSON.stringify(url)})`),
      until: async (expression) => {
        try {
          // A hidden page has no animation frames.
          await page.waitForFunction(expression, undefined, { polling: 50 });
        } catch (error) {
          throw new Error(`${expression}: ${error} ${complaints.join("; ")}`);
        }
      },
      value: (expression) => page.evaluate(expression),
      command: devTools.send.bind(devTools),
      [Symbol.asyncDispose]: close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
