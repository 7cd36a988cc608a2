/// <reference lib="dom" />
/**
 * What the starter does with clicks and typed text that can't reach their chat.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { eventually } from "../http/expect.ts";
import { holds, type Visit } from "./visit.ts";

function cutOff(page: Page): Promise<unknown> {
  return page.route("**/api/chat", (route) => route.abort());
}

/** Any earlier, a renewal of the token could replace the page before the user's click. */
function expireAtNextChange({ device, page }: Visit): Promise<unknown> {
  return page.route(/\/api\/chat/, async (route) => {
    await device.clearCookies();
    await route.fulfill({ status: 401, body: "Please log in again." });
  }, { times: 1 });
}

async function lists(page: Page, ...expected: string[]): Promise<void> {
  let shown: string[] = [];
  const isEqual = async () =>
    String(shown = await page.locator("nav a").allTextContents()) === String(expected);
  await eventually(isEqual, () => `the list is ${expected}, not ${shown}`);
}

/** Opens the user's chat in another tab that can't reach the backend until it is reloaded. */
async function openCutOff({ device, page }: Visit): Promise<Page> {
  const tab = await device.newPage();
  await tab.goto(page.url());
  await tab.getByText("Regenerate").waitFor();
  // A route would let a request pass that is under way when the tab closes.
  await tab.evaluate(() => {
    const { fetch } = globalThis;
    globalThis.fetch = (url, init) =>
      url === "/api/chat" ? Promise.reject(new TypeError("Failed to fetch")) : fetch(url, init);
  });
  return tab;
}

/** Each story completes the sentence "the starter's page shows". */
export const OUTAGE_STORIES: Record<string, (user: Visit) => Promise<void>> = {
  async "the unsent questions of a closed tab"(user) {
    const { page, field, button, choose } = user;
    await user.talk("One", "First.");
    const tab = await openCutOff(user);
    await choose("New chat");
    for (const text of ["Two", "Three", "Four"]) {
      await field("Question", tab).fill(text);
      await tab.keyboard.press("Enter");
    }
    await tab.close();
    await lists(page, "OneNot sent yet");
    await choose("One");
    await button("Dismiss").nth(2).click();
    await holds(field(), "Four");
    for (const answer of ["Second.", "Third."]) {
      await button("Send now").first().click();
      await user.answer(answer);
    }
    assert.deepEqual(
      await page.locator(".text").allTextContents(),
      ["One", "First.", "Two", "Second.", "Three", "Third."],
    );
    assert.doesNotMatch(await user.stored(), /Two|Three/);
  },

  async "the unsent edit of a closed tab"(user) {
    const { page, field, button, dialogs } = user;
    await user.talk("One", "First.");
    const tab = await openCutOff(user);
    await tab.getByText("Edit").click();
    await field("Edited question", tab).fill("Uno");
    await tab.keyboard.press("Enter");
    await tab.close();
    await user.talk("Two", "Second.");
    await button("Send now").click();
    await user.answer("Primero.");
    assert.match(dialogs.texts.join(), /1 later question/);
    assert.deepEqual(await page.locator(".text").allTextContents(), ["Uno", "Primero."]);
    assert.doesNotMatch(await user.stored(), /Uno/);
  },

  async "a question once that two tabs send"(user) {
    const { page, field, button } = user;
    await user.talk("One", "First.");
    const tab = await openCutOff(user);
    await field("Question", tab).fill("Two");
    await tab.keyboard.press("Enter");
    await button("Send now").click();
    await user.answer("Second.");
    await tab.reload();
    const isSent = async () =>
      !/Two/.test(await tab.evaluate(() => JSON.stringify(sessionStorage)));
    await eventually(isSent, "the tab sends its question");
    for (const each of [page, tab]) {
      await each.getByText("Second.").waitFor();
      assert.deepEqual(await each.locator(".question .text").allTextContents(), ["One", "Two"]);
    }
  },

  async "a mark for a chat with an unsent question, until that arrives"(user) {
    const { page, claude, choose } = user;
    await user.talk("One", "First.");
    await cutOff(page);
    await user.ask("Two");
    await choose("New chat");
    await lists(page, "OneNot sent yet");
    await page.unrouteAll();
    await claude.accept();
    await lists(page, "One");
    claude.say("Second.");
    claude.end();
    await lists(page, "One1");
    assert.doesNotMatch(await user.stored(), /Two/);
  },

  async "a draft in New chat, if the address is that of the last user's chat"(user) {
    const { page, field, device, choose } = user;
    await user.talk("One", "First.");
    await cutOff(page);
    await user.ask("secret");
    const id = new URL(page.url()).hash.slice(1);
    await device.clearCookies();
    await page.reload();
    await user.logIn(`${user.name}x`);
    await field().fill("Mine");
    await page.getByText("How can I help?").waitFor();
    assert.doesNotMatch(await user.stored(), new RegExp(`secret|${id}`));
    await choose("New chat");
    await holds(field(), "Mine");
  },

  async "the draft of an open chat that another device deletes"(user) {
    const { page, field, choose } = user;
    await user.talk("One", "First.");
    await field().fill("Mine");
    await page.evaluate(() => fetch(`/api/chats/${location.hash.slice(1)}`, { method: "DELETE" }));
    await page.getByText("How can I help?").waitFor();
    await choose("New chat");
    await holds(field(), "Mine");
  },

  async "that an answer is stopped only once it is"({ page, claude, button, ask }) {
    await ask("One");
    await claude.accept();
    claude.say("Well");
    await page.getByText("Well").waitFor();
    await cutOff(page);
    await button("Stop").click();
    await page.getByText("Reconnecting…").waitFor();
    assert.equal(await page.locator("[data-ending]").textContent(), "Stopping…");
    assert.equal(await button("Try again").count(), 0);
    await page.unrouteAll();
    await page.getByText("The answer was stopped.").waitFor();
  },

  async "a login when the old one has expired, and then goes on where it was"(user) {
    const { page, claude, device, field, button } = user;
    // Only the page's memory has the drafts now.
    await page.evaluate(`Storage.prototype.setItem = () => { throw new DOMException("full"); }; 0`);
    await user.ask("Refund it");
    await claude.accept();
    claude.refund("9");
    claude.end("tool_use");
    await button("Regenerate").waitFor();
    await field().fill("Mine");
    await expireAtNextChange(user);
    await button("Deny").click();
    await page.getByText("Your login has expired").waitFor();
    await holds(field("Name"), user.name);
    await user.logIn(user.name);
    await user.answer("All right.");
    await holds(field(), "Mine");

    await expireAtNextChange(user);
    await button("Delete").click();
    await page.getByText("Your login has expired").waitFor();
    await using other = await device.newPage();
    await other.goto(page.url());
    await field("Name", other).fill(user.name);
    await field("Password", other).fill("demo");
    await other.keyboard.press("Enter");
    await user.choose("Refund it");
    await holds(field(), "Mine");
  },

  async "nothing of an expired login to the next user"(user) {
    await user.talk("One", "First.");
    await expireAtNextChange(user);
    await user.ask("secret");
    await user.page.getByText("Your login has expired").waitFor();
    await user.logIn(`${user.name}x`);
    await user.talk("Mine", "Yours.");
    await lists(user.page, "Mine");
    assert.doesNotMatch(await user.stored(), /secret/);
  },

  async "why a login or a deletion fails while Ursula is down"(user) {
    const { page, stage, field, button, dialogs } = user;
    // An answer whose mark is lost with the server would be listed as unread.
    const isMarked = page.waitForResponse((response) =>
      response.ok() && response.request().postData()?.includes('"type":"read"') === true
    );
    await Promise.all([user.talk("One", "First."), isMarked]);
    await stage.killServer();
    try {
      await button("Delete").click();
      await eventually(() => dialogs.texts.length === 2, "the deletion fails", 10_000);
      assert.match(dialogs.texts.join(), /couldn't be deleted/);
      await user.choose("Log out");
      await field("Name").fill(user.name);
      await field("Password").fill("demo");
      await button("Log in").click();
      await button("Logging in…").waitFor({ timeout: 10_000 });
      await page.getByText("can't be reached at the moment").waitFor({ timeout: 10_000 });
      await holds(field("Name"), user.name);
    } finally {
      await stage.startServer();
    }
    await user.logIn(user.name);
    await lists(page, "One");
  },
};
