/**
 * The app of `docs/editors.md`, built from that page's code, with a slow link to its server.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { BrowserContext, Page } from "playwright-core";
import { bundle } from "../client/bundle.ts";
import { type Address, Link } from "../cluster/link.ts";
import { readProjectFile } from "../conventions/source.ts";
import { sharedBrowser } from "../http/browser.ts";

/** In each direction. */
const DELAY_MS = 100;
const WAIT_MS_MAX = 30_000;
const SERVER_ON_PAGE = "http://127.0.0.1:4437";
const PROVIDER_ON_PAGE = "@ursula/adapters/yjs";

/** Shows the editor in strict mode. The button closes it, like a dialog. */
const MAIN = `
import { StrictMode, useLayoutEffect } from "react";
import { createRoot } from "react-dom/client";
const query = new URLSearchParams(location.search);
const user = { id: query.get("user"), name: query.get("user"), color: "#336699" };
function App() {
  useLayoutEffect(() => void (globalThis.mounts = (globalThis.mounts ?? 0) + 1), []);
  return <SharedEditor name={query.get("name")} user={user} />;
}
const root = createRoot(document.querySelector("main"));
root.render(<StrictMode><App /></StrictMode>);
document.querySelector("button").onclick = () => root.unmount();
`;
const HTML = `<!doctype html><meta charset="utf-8"><button>Close</button><main></main>
<script type="module" src="/main.js"></script>`;

/** The exports of the page's `documents.ts`. */
export interface Backend {
  createDocument(name: string, template?: string): Promise<void>;
  readDocument(name: string): Promise<string>;
}

/** Returns the code of a file on the page, for another server. */
async function codeOf(file: string, server: string): Promise<string> {
  const block = new RegExp(`^\`\`\`\\w+ ${file}\n([^]*?)^\`\`\`$`, "m");
  const [, code] = block.exec(await readProjectFile("docs/editors.md")) ?? [];
  assert.ok(code !== undefined && code.includes(SERVER_ON_PAGE), `the page has ${file}`);
  return code.replace(SERVER_ON_PAGE, server);
}

/** Calls a function with the path of a temporary file. */
async function withFile<T>(
  name: string,
  code: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-editor-" });
  try {
    await Deno.writeTextFile(`${folder}/${name}`, code);
    return await use(`${folder}/${name}`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Loads the page's backend. */
export async function backendOf(server: string): Promise<Backend> {
  const code = await codeOf("documents.ts", server);
  return await withFile("documents.ts", code, (path) => import(`file://${path}`));
}

/** Serves the page's editor, and opens it for users. */
export class EditorApp implements AsyncDisposable {
  readonly link: Link;
  readonly #resources = new AsyncDisposableStack();
  readonly #profiles = new Map<string, BrowserContext>();
  /** The uncaught errors of all tabs. */
  readonly errors: string[] = [];
  #url = "";

  private constructor(server: Address) {
    this.link = this.#resources.use(Link.open(() => server));
    this.link.delayMs = DELAY_MS;
  }

  /** @param provider a module to use instead of the adapter */
  static async start(server: Address, provider: string = PROVIDER_ON_PAGE): Promise<EditorApp> {
    const app = new EditorApp(server);
    const editor = await codeOf("editor.tsx", `http://127.0.0.1:${app.link.address.port}`);
    const code = `/** @jsxImportSource react */\n${
      editor.replace(PROVIDER_ON_PAGE, provider)
    }${MAIN}`;
    const script = await withFile("main.tsx", code, bundle);
    const site = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, ({ url }) => {
      const [body, type] = url.endsWith(".js") ? [script, "text/javascript"] : [HTML, "text/html"];
      return new Response(body, { headers: { "content-type": type } });
    });
    app.#resources.defer(() => site.shutdown());
    app.#url = `http://127.0.0.1:${site.addr.port}`;
    return app;
  }

  /** Opens a tab. The tabs of a user share their storage. */
  async open(user: string, name: string): Promise<Tab> {
    const page = await (await this.#profileOf(user)).newPage();
    page.setDefaultTimeout(WAIT_MS_MAX);
    page.on("pageerror", (error) => this.errors.push(`${user}: ${error.stack}`));
    await page.goto(`${this.#url}/?${new URLSearchParams({ user, name })}`);
    return new Tab(page);
  }

  async #profileOf(user: string): Promise<BrowserContext> {
    const profile = this.#profiles.get(user) ??
      this.#resources.adopt(await (await sharedBrowser()).newContext(), (one) => one.close());
    this.#profiles.set(user, profile);
    return profile;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** The text of the editor without the names at the cursors, or null without an editor. */
const TEXT = `(() => {
  const copy = document.querySelector(".tiptap:not(aside *)")?.cloneNode(true);
  copy?.querySelectorAll(".collaboration-carets__caret").forEach((caret) => caret.remove());
  return copy ? [...copy.children].map((block) => block.textContent).join("\\n") : null;
})()`;
const CURSORS = `[...document.querySelectorAll(".collaboration-carets__label")]
  .map((label) => label.textContent).join()`;
const KEPT =
  `[...document.querySelectorAll("aside .tiptap")].map((copy) => copy.textContent).join()`;
const STATUS = `document.querySelector("output")?.textContent`;

/** What a user sees and does. */
export class Tab {
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  /** Waits for a text, or with null, until there is no editor. */
  shows(text: string | null): Promise<void> {
    return this.#until(TEXT, `=== ${JSON.stringify(text)}`);
  }

  showsCursorsOf(...users: string[]): Promise<void> {
    return this.#until(CURSORS, `=== ${JSON.stringify(users.join())}`);
  }

  /** Waits for the texts of the outdated copies. */
  offers(...texts: string[]): Promise<void> {
    return this.#until(KEPT, `=== ${JSON.stringify(texts.join())}`);
  }

  says(status: RegExp): Promise<void> {
    return this.#until(STATUS, `?.match(${status})`);
  }

  /** Types at an end of the document, faster than a request takes. */
  async type(where: "start" | "end", text: string): Promise<void> {
    await this.page.evaluate(`{
      const { editor } = document.querySelector(".tiptap");
      editor.commands.setTextSelection(${where === "start" ? 0 : "editor.state.doc.content.size"});
      editor.view.focus();
    }`);
    await this.page.keyboard.type(text, { delay: 20 });
  }

  async closeEditor(): Promise<void> {
    await this.page.evaluate(`document.querySelector("button").click()`);
  }

  async #until(value: string, condition: string): Promise<void> {
    try {
      await this.page.waitForFunction(`(${value})${condition}`, undefined, { polling: 20 });
    } catch (cause) {
      const seen = JSON.stringify(await this.page.evaluate(`[${TEXT}, ${CURSORS}, ${STATUS}]`));
      throw new Error(`never ${condition}; text, cursors and status are ${seen}`, { cause });
    }
  }
}
