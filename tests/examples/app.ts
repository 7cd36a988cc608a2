/// <reference lib="dom" />
/**
 * Runs the apps of `docs/examples/` and of recipes as separate processes, with pages in a real
 * browser.
 *
 * @module
 */

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import type { BrowserContextOptions, Locator, Page } from "playwright-core";
import { freePorts } from "../cluster/ports.ts";
import { sharedBrowser } from "../console/browser.ts";
import { writeDenoConfig } from "../docs/deno_config.ts";
import { readProjectFile } from "../conventions/source.ts";

const WAIT_MS_MAX = 30_000;
const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** A code block with a file name after its language. */
const FILE = /^```\w+ (\w+\.\w+)\n([^]*?)^```$/gm;

/** Its words are in the wrong order if it is laid out from left to right. */
export const ARABIC = "اشتريت iPhone 15 أمس";

/** Returns the direction in which an element's text is laid out. */
export function directionOf(element: Locator): Promise<string> {
  return element.evaluate((element) => getComputedStyle(element).direction);
}

/** Answers all of a page's requests except reads with 403, until its routes are removed. */
export async function refuseWrites(page: Page): Promise<void> {
  await page.route(
    "**/*",
    (route) =>
      route.request().method() === "GET" ? route.continue() : route.fulfill({ status: 403 }),
  );
}

/** A running app. */
export class App implements AsyncDisposable {
  readonly url: string;
  readonly #main: string;
  readonly #port: number;
  readonly #folder: string;
  #child: Deno.ChildProcess | undefined;
  readonly #errors: string[] = [];
  readonly #pages: Page[] = [];

  private constructor(main: string, port: number, folder: string) {
    this.#main = main;
    this.#port = port;
    this.#folder = folder;
    this.url = `http://127.0.0.1:${port}`;
  }

  /** Starts `docs/examples/NAME/main.ts`, with its data in a temporary directory. */
  static async start(name: string): Promise<App> {
    const [port = 0] = freePorts(1);
    const folder = await Deno.makeTempDir({ prefix: "ursula-test-" });
    await writeDenoConfig(folder);
    await cp(`${ROOT}docs/examples`, folder, { recursive: true });
    await buildPage(`${folder}/${name}`, "page.ts");
    const app = new App(`${folder}/${name}/main.ts`, port, folder);
    await app.startAgain();
    return app;
  }

  /**
   * Starts the `server.ts` of a recipe, with the other files of the page in the same directory.
   *
   * @param url URL of the server that the recipe expects at the default address
   */
  static async startPage(path: string, url: string): Promise<App> {
    const [port = 0] = freePorts(1);
    const folder = await Deno.makeTempDir({ prefix: "ursula-test-" });
    await writeDenoConfig(folder);
    const page = (await readProjectFile(path))
      .replaceAll("http://127.0.0.1:4437", url).replaceAll("port: 8000", `port: ${port}`)
      // The model must still be counting when a test stops it, also on a busy machine.
      .replaceAll("length: 500 ", "length: 5000 ");
    for (const [, name = "", text = ""] of page.matchAll(FILE)) {
      await Deno.writeTextFile(`${folder}/${name}`, text);
    }
    await buildPage(folder, "page.tsx");
    const app = new App(`${folder}/server.ts`, port, folder);
    await app.startAgain();
    return app;
  }

  async startAgain(): Promise<void> {
    const { URSULA_URL: _, ...env } = Deno.env.toObject();
    const child = new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", this.#main],
      cwd: this.#folder,
      clearEnv: true,
      env: { ...env, PORT: String(this.#port) },
      stdin: "null",
      stdout: "null",
      stderr: "inherit",
    }).spawn();
    this.#child = child;
    let isRunning = true;
    child.status.then(() => isRunning = false);
    for (;;) {
      assert.ok(isRunning, `${this.#main} has ended`);
      const response = await fetch(this.url).catch(() => undefined);
      await response?.body?.cancel();
      if (response?.ok) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async kill(): Promise<void> {
    this.#child?.kill("SIGKILL");
    await this.#child?.status;
    this.#child = undefined;
  }

  /** Opens a page in its own browser session. Errors in the page fail the test. */
  async open(path = "/", options: BrowserContextOptions = {}): Promise<Page> {
    const context = await (await sharedBrowser()).newContext(options);
    context.setDefaultTimeout(WAIT_MS_MAX);
    const page = await context.newPage();
    this.#pages.push(page);
    page.on("pageerror", (error) => this.#errors.push(String(error)));
    await page.goto(this.url + path);
    return page;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const page of this.#pages) await page.context().close();
    await this.kill();
    await Deno.remove(this.#folder, { recursive: true });
    assert.deepEqual(this.#errors, []);
  }
}

/** Writes `page.js`. The docs use esbuild itself, which needs an installation. */
async function buildPage(folder: string, source: string): Promise<void> {
  const { success } = await new Deno.Command(Deno.execPath(), {
    args: ["bundle", "--quiet", "--platform=browser", "--output=page.js", source],
    cwd: folder,
    stderr: "inherit",
  }).output();
  assert.ok(success, "the page can be built");
}
