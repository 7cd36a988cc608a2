/// <reference lib="dom" />
/**
 * What the starter does with typed text, its direction, and the focus.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { holds, isFocused, type Visit } from "./visit.ts";

const ARABIC = "أريد iPhone 15 اليوم";

/** Each story completes the sentence "the starter's page shows". */
export const STORIES: Record<string, (user: Visit) => Promise<void>> = {
  async "right-to-left text in its order"({ page, claude, field, button, ask }) {
    const question = `${ARABIC}\nHello\n${ARABIC} ${"a".repeat(30)}👨‍👩‍👧‍👦`;
    await ask(question);
    await claude.accept();
    claude.say(
      [
        ...["Hello", ARABIC, `# ${ARABIC}`, `> ${ARABIC}`, `1. ${ARABIC}\n\n2. ${ARABIC}`],
        ...[`- Hello\n- ${ARABIC}`, `| ${ARABIC} |\n|---|\n| ${ARABIC} |`, `\`f()\` ${ARABIC}`],
        "```\n// مرحبا\n```",
      ].join("\n\n"),
    );
    claude.refund(ARABIC);
    claude.end("tool_use");
    await button("Approve").waitFor();
    await page.locator("nav a").waitFor({ state: "attached" });
    await page.setViewportSize({ width: 1200, height: 900 });
    const title = question.slice(0, question.indexOf("👨"));
    assert.deepEqual(await page.locator("main > header h1, nav a").allTextContents(), [
      title,
      title,
    ]);

    // In each copy of the sentence, its first word must be to the right of its last.
    const orders = await page.evaluate((sentence: string) => {
      const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
      const orders: string[] = [];
      for (let node; (node = texts.nextNode());) {
        for (const { index } of node.textContent?.matchAll(new RegExp(sentence, "g")) ?? []) {
          const [first = 0, last = 0] = [index, index + sentence.length - 1].map((at) => {
            const range = new Range();
            range.setStart(node, at);
            range.setEnd(node, at + 1);
            return range.getBoundingClientRect().x;
          });
          orders.push(first > last ? "right" : `wrong in ${node.parentElement?.outerHTML}`);
        }
      }
      return orders;
    }, ARABIC);
    assert.deepEqual(orders, Array(17).fill("right"));

    const directions = (selector: string) =>
      page.locator(selector).evaluateAll((all) =>
        all.map((one) => getComputedStyle(one).direction)
      );
    assert.deepEqual(await directions(".answer :is(blockquote, ol, table)"), ["rtl", "rtl", "rtl"]);
    assert.deepEqual(await directions(".answer :is(ul, code)"), ["ltr", "ltr", "ltr"]);
    await field().fill(ARABIC);
    await button("Edit").click();
    assert.deepEqual(await directions("textarea"), ["rtl", "rtl"]);
  },

  async "each chat's draft and edit, until they are sent or deleted"(user) {
    const { page, field, button, choose } = user;
    const edit = field("Edited question");
    await user.talk("Tea?", "Yes.");
    await field().fill("secret next");
    await button("Edit").click();
    await edit.fill("secret edit");
    await choose("New chat");
    await holds(field(), "");
    await field().fill("Coffee?");
    await choose("Tea?");
    await page.reload();
    await holds(edit, "secret edit");
    await holds(field(), "secret next");
    await isFocused(field());

    const other = await user.device.newPage();
    await other.goto(user.stage.url);
    await holds(field("Question", other), "Coffee?");
    await choose("New chat");
    await holds(field(), "Coffee?");
    await field().press("Enter");
    await user.answer("No.");
    await holds(field("Question", other), "");
    assert.doesNotMatch(await user.stored(), /Coffee/);

    // As on another device.
    await field().fill("elsewhere");
    const { hash } = new URL(page.url());
    await choose("Tea?");
    await page.evaluate((id) => fetch(`/api/chats/${id}`, { method: "DELETE" }), hash.slice(1));
    await eventually(async () => !(await user.stored()).includes("elsewhere"), "that draft goes");
    await holds(field(), "secret next");
    await button("Delete").click();
    await eventually(async () => !(await user.stored()).includes("secret"), "the drafts go");
  },

  async "the text of rejected questions and edits"(user) {
    const { page, field, button, ask, choose, dialogs } = user;
    let accept = await user.reject();
    await ask("One");
    await button("Dismiss").waitFor();
    await field().fill("More");
    await button("Dismiss").click();
    await holds(field(), "One\n\nMore");
    await page.reload();
    await choose("New chat");
    await holds(field(), "One\n\nMore");
    await accept();
    await user.talk("One", "First.");

    accept = await user.reject();
    await ask("Two");
    await button("Dismiss").click();
    await holds(field(), "Two");
    await isFocused(field());
    await button("Edit").click();
    await field("Edited question").fill("Uno");
    await button("Save").click();
    await page.getByText("Too fast.").waitFor();
    await holds(field("Edited question"), "Uno");
    await accept();
    await user.talk("Two", "Second.");
    await holds(field("Edited question"), "Uno");

    // A retry of the edit would remove the second turn, too.
    accept = await user.reject();
    await button("Save").click();
    await page.getByText("Too fast.").waitFor();
    await accept();
    await button("Try again").click();
    assert.equal(dialogs.texts.length, 2);
    await user.answer("Primero.");
    assert.deepEqual(await page.locator(".text").allTextContents(), ["Uno", "Primero."]);
    assert.doesNotMatch(await user.stored(), /Uno/);
  },

  async "a rejected edit that only Save sends again"(user) {
    const { page, field, button } = user;
    const edit = field("Edited question"), notice = page.getByText("Too fast.");
    const texts = () => page.locator(".text").allTextContents();
    async function saveInVain(text: string): Promise<void> {
      await edit.fill(text);
      await button("Save").click();
      await holds(edit, text);
      await notice.waitFor();
    }
    await user.talk("One", "First.");
    let accept = await user.reject();
    await user.ask("Two");
    await notice.waitFor();
    await button("Edit").first().click();
    await saveInVain("Uno");
    await holds(field(), "Two");
    await button("Cancel").click();
    await notice.waitFor({ state: "detached" });
    assert.doesNotMatch(await user.stored(), /Uno/);
    await accept();
    await page.reload();
    await page.getByText("First.").waitFor();
    await field().press("Enter");
    await user.answer("Second.");
    assert.deepEqual(await texts(), ["One", "First.", "Two", "Second."]);

    accept = await user.reject();
    await button("Edit").first().click();
    await saveInVain("Uno");
    await saveInVain("Eins");
    await accept();
    await page.reload();
    await holds(edit, "Eins");
    await user.talk("Three", "Third.");
    assert.deepEqual(await texts(), ["First.", "Two", "Second.", "Three", "Third."]);
    await edit.press("Escape");
    assert.doesNotMatch(await user.stored(), /Uno|Eins/);
  },

  async "a first question once, if another tab sends or cancels it"(user) {
    const { page, field, button } = user;
    const other = await user.device.newPage();
    const unsent = field("Unsent question", other);
    const accept = await user.reject();
    await user.ask("Typo");
    await button("Dismiss").waitFor();
    await button("Edit").click();
    await field("Edited question").fill("Once");
    await button("Save").click();
    await button("Dismiss").waitFor();
    await other.goto(page.url());
    await holds(unsent, "Once");
    await unsent.press("Enter");
    await user.answer("Only once.");
    await page.getByText("Not sent yet").first().waitFor({ state: "detached" });
    assert.doesNotMatch(await user.stored(), /Once/);

    async function cancel(text: string): Promise<void> {
      await other.goto(page.url());
      await holds(unsent, text);
      await unsent.press("Escape");
      await page.getByText("How can I help?").waitFor();
      assert.doesNotMatch(await user.stored(), new RegExp(text));
    }
    await user.choose("New chat");
    await user.ask("Rejected");
    await button("Dismiss").waitFor();
    await user.ask("Keep this");
    await eventually(async () =>
      await page.locator(".text").first().innerText() === "Rejected" &&
      await page.locator(".question").count() === 2, "both are rejected");
    await cancel("Rejected");
    await holds(field(), "Keep this");
    await accept();

    await page.route("**/api/chat", (route) => route.abort());
    await user.ask("Offline");
    await page.getByText("Reconnecting…").waitFor();
    await cancel("Offline");
    assert.deepEqual(await page.locator("nav a").allTextContents(), ["Once"]);
  },

  async "a drawer that keeps the focus while it covers the chat"({ page, field, button }) {
    await page.locator(".menu").press("Enter");
    await isFocused(button("New chat"));
    for (let presses = 0; presses < 4; presses++) {
      await page.keyboard.press("Tab");
      assert.equal(await page.locator("main :focus").count(), 0);
    }
    await button("New chat").press("Enter");
    await isFocused(field());
    await page.locator(".menu").click();
    await page.setViewportSize({ width: 1200, height: 900 });
    await field().click();
    await isFocused(field());
  },

  async "an unsent first question in the list"(user) {
    const { page, field, choose } = user;
    await page.route("**/api/chat", (route) => route.abort());
    await user.ask("Anyone?");
    await choose("New chat");
    await page.reload();
    // Another tab only has its text.
    const other = await user.device.newPage();
    await other.goto(user.stage.url);
    await other.locator(".menu").click();
    await other.getByRole("link", { name: "Anyone? Not sent yet" }).click();
    await holds(field("Unsent question", other), "Anyone?");

    await page.unrouteAll();
    await choose("Anyone?");
    await user.answer("Here.");
    await field("Unsent question", other).waitFor({ state: "detached" });
    await page.locator("nav a", { hasText: /^Anyone\?$/ }).waitFor({ state: "attached" });
    assert.equal(await page.locator("nav a").count(), 1);
  },

  async "texts after an expired login, but not after a logout or to another user"(user) {
    const { page, field, device } = user;
    await field().waitFor();
    await device.clearCookies();
    await user.ask("Still there?");
    await user.logIn(user.name);
    await user.answer("Yes.");
    await field().fill("secret");
    await device.clearCookies();
    await page.reload();
    await user.logIn(user.name);
    await holds(field(), "secret");

    await device.clearCookies();
    await page.reload();
    await user.logIn("stranger");
    await holds(field(), "");
    assert.doesNotMatch(await user.stored(), /secret/);
    await user.reject();
    await user.ask("secret question");
    await user.button("Dismiss").waitFor();
    await field().fill("secret draft");
    await user.choose("Log out");
    await field("Name").waitFor();
    assert.doesNotMatch(await user.stored(), /secret/);
  },

  async "drafts while the storage is full or blocked"(user) {
    const { page, field, choose } = user;
    const faults = {
      full: `Storage.prototype.setItem = () => { throw new DOMException("full"); };`,
      blocked: `for (const name of ["localStorage", "sessionStorage"]) {
        Object.defineProperty(window, name, { get() { throw new DOMException("blocked"); } });
      }`,
    };
    for (const [fault, script] of Object.entries(faults)) {
      await page.addInitScript(script);
      await page.goto(user.stage.url);
      await user.talk(`Is it ${fault}?`, "It is.");
      await field().fill("draft");
      await choose("New chat");
      await choose(fault);
      await holds(field(), "draft");
      await choose("Log out");
      await user.logIn(user.name);
    }
  },

  async "what Regenerate and Edit would remove"(user) {
    const { page, claude, field, button, dialogs } = user;
    const texts = () => page.locator(".text").allTextContents();
    await user.talk("One", "Draft.");
    await button("Regenerate").click();
    await user.answer("First.");
    await user.ask("Two");
    await claude.accept();
    claude.refund("7");
    claude.end("tool_use");
    await button("Approve").click();
    await isFocused(field());
    await user.answer("Refunded.");
    assert.equal(dialogs.texts.length, 0);

    dialogs.agrees = false;
    await button("Regenerate").last().click();
    await button("Regenerate").first().click();
    await button("Edit").first().click();
    await field("Edited question").fill("Uno");
    await button("Save").click();
    const said = dialogs.texts.map((text) => text.match(/\d later question|Refund order 7/g));
    const both = ["1 later question", "Refund order 7"];
    assert.deepEqual(said, [["Refund order 7"], both, both]);
    await page.reload();
    await holds(field("Edited question"), "Uno");
    assert.deepEqual(await texts(), ["First.", "Two", "Refunded."]);

    dialogs.agrees = true;
    await button("Save").click();
    await isFocused(field());
    await user.answer("Primero.");
    assert.deepEqual(await texts(), ["Uno", "Primero."]);
  },

  async "where the focus is, and leaves an input method its keys"(user) {
    const { page, claude, field, button } = user;
    await user.ask("One");
    await claude.accept();
    claude.refund("8");
    claude.end("tool_use");
    await button("Deny").press("Enter");
    await isFocused(field());
    await claude.accept();
    claude.say("Well");
    await page.getByText("Well").waitFor();
    await button("Stop").press("Enter");
    await isFocused(field());

    await page.locator(".menu").press("Enter");
    await isFocused(button("New chat"));
    await page.keyboard.press("Escape");
    await page.locator("nav").waitFor({ state: "hidden" });
    await isFocused(page.locator(".menu"));

    const edit = field("Edited question");
    await button("Edit").press("Enter");
    await page.keyboard.type("!");
    for (const key of ["Enter", "Escape"]) {
      for (const sign of [{ isComposing: true }, { keyCode: 229 }]) {
        await edit.dispatchEvent("keydown", { key, ...sign });
      }
    }
    await holds(edit, "One!");
    await page.keyboard.press("Escape");
    await isFocused(button("Edit"));
    await page.keyboard.press("Enter");
    await holds(edit, "One");
    await button("Cancel").press("Enter");
    await isFocused(button("Edit"));
  },
};
