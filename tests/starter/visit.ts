/// <reference lib="dom" />
/**
 * A new user with the starter's page on a phone.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Browser, Locator } from "playwright-core";
import type { Stage } from "../chat/stage.ts";
import { eventually } from "../http/expect.ts";
import type { Claude } from "./claude.ts";

export type Visit = Awaited<ReturnType<typeof visit>>;

/** Logs in, and opens a new chat. No page may throw until the visit is disposed. */
export async function visit(stage: Stage, browser: Browser, claude: Claude) {
  const name = `u${crypto.randomUUID().slice(0, 8)}`;
  const device = await browser.newContext({ viewport: { width: 360, height: 640 } });
  const errors: Error[] = [];
  device.on("weberror", (error) => errors.push(error.error()));
  await stage.logIn(name, [device]);
  const page = await device.newPage();
  /** What the page has asked, and how the user responds. */
  const dialogs = { texts: [] as string[], agrees: true };
  page.on("dialog", (dialog) => {
    dialogs.texts.push(dialog.message());
    return dialogs.agrees ? dialog.accept() : dialog.dismiss();
  });
  await page.goto(stage.url);

  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const field = (label = "Question", tab = page) => tab.getByLabel(label, { exact: true });
  async function ask(text: string): Promise<void> {
    await field().fill(text);
    await field().press("Enter");
  }
  async function answer(text: string): Promise<void> {
    await claude.accept();
    claude.say(text);
    claude.end();
    await page.locator(".answer", { hasText: text.split("\n")[0] }).waitFor();
    await button("Stop").waitFor({ state: "detached" });
  }
  return {
    ...{ name, stage, claude, device, page, dialogs, button, field, ask, answer },
    async talk(question: string, text: string): Promise<void> {
      await ask(question);
      await answer(text);
    },
    /** Presses a link or a button in the drawer. */
    async choose(text: string): Promise<void> {
      await page.locator(".menu").click();
      await page.locator("nav").getByText(text).click();
    },
    /** Has the backend seem to reject all changes, until the returned function is called. */
    async reject(): Promise<() => Promise<void>> {
      await page.route("**/api/chat", (route) => route.fulfill({ status: 429, body: "Too fast." }));
      return () => page.unrouteAll();
    },
    async logIn(user: string): Promise<void> {
      await field("Name").fill(user);
      await field("Password").fill("demo");
      await button("Log in").click();
      await field().waitFor();
    },
    stored: () => page.evaluate(() => JSON.stringify([localStorage, sessionStorage])),
    async [Symbol.asyncDispose](): Promise<void> {
      await device.close();
      assert.deepEqual(errors, []);
    },
  };
}

/** Waits until a field has this text. */
export async function holds(field: Locator, text: string): Promise<void> {
  let value = "";
  const isEqual = async () => (value = await field.inputValue()) === text;
  await eventually(isEqual, () => `the field has "${text}", not "${value}"`);
}

/** Waits until an element has the focus. */
export function isFocused(element: Locator): Promise<void> {
  return element.and(element.page().locator(":focus")).waitFor();
}
