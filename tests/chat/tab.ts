/// <reference lib="dom" />
/**
 * A tab with the starter's page.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { BrowserContext, Page } from "playwright-core";
import { RUNNING } from "./model.ts";

/** What a tab shows. */
export interface Shown {
  /** The messages, in the notation of `model.ts`. */
  readonly lines: string[];
  /** The lines that are marked as not sent to the model. */
  readonly omitted: string[];
  /** The title of each listed chat, with its unread count. */
  readonly list: string[];
  /** An error outside of the answers, or that something is on its way. */
  readonly notice: string;
}

/** Pages whose tab was closed. A new one takes more CPU time than all clicks of a story. */
const spare = new WeakMap<BrowserContext, Page[]>();

export class Tab {
  readonly device: BrowserContext;
  readonly page: Page;
  /** The id of the open chat. */
  chat: string;
  /** How often the page has asked for a confirmation, which it always gets. */
  confirmations = 0;

  private constructor(device: BrowserContext, page: Page, chat: string) {
    this.device = device;
    this.page = page;
    this.chat = chat;
  }

  /** @param errors gets what the page throws */
  static async open(device: BrowserContext, url: string, chat: string, errors: string[]) {
    const page = spare.get(device)?.pop() ?? await device.newPage();
    page.removeAllListeners("pageerror");
    page.on("pageerror", (error) => errors.push(error.stack ?? String(error)));
    const tab = new Tab(device, page, chat);
    page.removeAllListeners("dialog");
    page.on("dialog", (dialog) => {
      tab.confirmations++;
      return dialog.accept();
    });
    await page.goto(`${url}/#${chat}`);
    return tab;
  }

  /** Leaves the app, and forgets all that the tab has stored. */
  async close(): Promise<void> {
    await this.device.setOffline(false);
    await this.page.goto(new URL("/blank", this.page.url()).href);
    await this.page.evaluate(() => sessionStorage.clear());
    spare.set(this.device, [...spare.get(this.device) ?? [], this.page]);
  }

  async goTo(chat: string): Promise<void> {
    if (chat === this.chat) return;
    this.chat = chat;
    await this.page.evaluate((chat: string) => {
      const log = document.querySelector("[role=log]");
      location.hash = chat;
      return new Promise<void>((resolve) => {
        const look = () => log?.isConnected ? setTimeout(look, 5) : resolve();
        look();
      });
    }, chat);
  }

  /** Returns the id in the address, which the first question of a chat changes. */
  async noteChat(): Promise<string> {
    return this.chat = await this.page.evaluate(() => location.hash.slice(1));
  }

  /** Presses a button in the message at this index, or else the last one with this text. */
  async press(text: string, index?: number): Promise<void> {
    const isFound = await this.page.evaluate(([text, index]: readonly [string, number?]) => {
      const within = index === undefined ? document : document.querySelectorAll("article")[index];
      const button = Array.from(within?.querySelectorAll("button") ?? [])
        .findLast(({ textContent }) => textContent === text);
      button?.click();
      return button !== undefined;
    }, [text, index] as const);
    assert.ok(isFound, `the page has the button ${text}`);
  }

  /** Returns the index of the message with this text. */
  async indexOf(text: string): Promise<number> {
    return (await this.read()).lines.indexOf(text);
  }

  /** Replaces the text of a field, and presses Enter. */
  async enter(label: string, text: string): Promise<void> {
    await this.page.evaluate((label: string) => {
      const field = document.querySelector<HTMLTextAreaElement>(`[aria-label="${label}"]`);
      field?.focus();
      field?.select();
    }, label);
    await this.page.keyboard.insertText(text);
    await this.page.keyboard.press("Enter");
  }

  read(): Promise<Shown> {
    return this.page.evaluate((running: string) => {
      const all = (selector: string, within: ParentNode = document) =>
        Array.from(within.querySelectorAll<HTMLElement>(selector));
      const lines = all("article").map((article) =>
        all(".text, .tool, [data-ending], [data-mark]", article).map(({ dataset, textContent }) =>
          dataset.state
            ? `[${dataset.state}]`
            : dataset.ending
            ? `(${dataset.ending})`
            : dataset.mark
            ? `{${dataset.mark}}`
            : textContent
        ).join(" ").replace(/\s+/g, " ").trim()
      );
      const omitted = lines.filter((_, at) => all("article")[at]?.querySelector("[data-omitted]"));
      const canStop = all("button").some(({ textContent }) => textContent === "Stop");
      if (canStop) {
        const next = all("article[data-queued=false]").length;
        if (all("article")[next - 1]?.matches(".answer")) lines[next - 1] += ` ${running}`;
        else lines.splice(next, 0, running);
      }
      const isLoading = all(`[role=log]${canStop ? "" : "[aria-busy=false]"}`).length === 0;
      const notices = all("[role=alert], [role=status]").map(({ textContent }) => textContent);
      const isSending = Object.keys(sessionStorage)
        .some((key) => key.endsWith(`/${location.hash.slice(1)}`));
      return {
        lines,
        omitted,
        list: all("nav a").map(({ textContent }) => textContent ?? ""),
        notice: isLoading ? "loading" : isSending ? "sending" : notices.join(),
      };
    }, RUNNING);
  }
}
