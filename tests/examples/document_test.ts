/// <reference lib="dom" />
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { browserTest, longBrowserTest } from "../console/browser.ts";
import { App, ARABIC, directionOf } from "./app.ts";

const shows = (page: Page, text: string) =>
  page.waitForFunction(
    (text) => {
      // The names of the others are in the text, too.
      const lines = [...document.querySelectorAll(".cm-line")].map((line) => {
        const copy = line.cloneNode(true) as Element;
        for (const cursor of copy.querySelectorAll(".cm-ySelectionCaret")) cursor.remove();
        return copy.textContent;
      });
      return lines.length > 0 && lines.join("\n") === text;
    },
    text,
  );
const saved = (page: Page) => page.getByText("Saved", { exact: true }).waitFor();
const type = async (page: Page, text: string) => {
  await page.locator(".cm-content").focus();
  await page.keyboard.type(text);
};

browserTest("two people can edit a text, also after a reload and a restart", async () => {
  await using app = await App.start("document");
  const anna = await app.open();
  const ben = await app.open();
  await shows(anna, "");
  await shows(ben, "");
  await type(anna, "Agenda 😀\n");
  await shows(ben, "Agenda 😀\n");

  // Ben writes above Anna's cursor, which must stay at the same text.
  await ben.keyboard.press("Control+Home");
  await type(ben, "Monday\n");
  await shows(anna, "Monday\nAgenda 😀\n");
  await type(anna, "1. Tea");
  await shows(ben, "Monday\nAgenda 😀\n1. Tea");
  // Anna undoes everything that she has typed, and nothing else.
  for (let press = 0; press < 9; press++) await anna.keyboard.press("Control+z");
  await shows(ben, "Monday\n");

  await type(anna, "Agenda");
  await shows(ben, "Monday\nAgenda");
  await saved(anna);
  await anna.reload();
  await shows(anna, "Monday\nAgenda");

  await app.kill();
  await ben.getByText("Saved", { exact: true }).waitFor({ state: "detached" });
  await anna.keyboard.press("Control+End");
  await type(anna, ", changed offline");
  await anna.getByText("Saving…").waitFor();
  await app.startAgain();
  await shows(ben, "Monday\nAgenda, changed offline");
  for (const page of [anna, ben]) await saved(page);
  await shows(await app.open(), "Monday\nAgenda, changed offline");
  await shows(await app.open("/#other"), "");
});

longBrowserTest("people see each other's cursors until somebody leaves", async () => {
  await using app = await App.start("document");
  const anna = await app.open();
  await shows(anna, "");
  await type(anna, "Agenda");
  const ben = await app.open();
  await shows(ben, "Agenda");
  await type(ben, "1. ");
  const cursors = (page: Page) => page.locator(".cm-ySelectionInfo");
  // Anna doesn't do anything, but Ben must see her, too.
  for (const page of [anna, ben]) {
    await cursors(page).getByText(/^Guest \d+$/).waitFor({ state: "attached" });
  }
  await shows(anna, "1. Agenda");
  await saved(ben);
  await ben.close({ runBeforeUnload: true });
  await cursors(anna).waitFor({ state: "detached" });
  assert.equal(await anna.locator(".cm-line").textContent(), "1. Agenda");
});

longBrowserTest("what others type doesn't interrupt an input method", async () => {
  await using app = await App.start("document");
  const anna = await app.open();
  const ben = await app.open();
  await shows(anna, "");
  await shows(ben, "");
  await anna.locator(".cm-content").focus();
  const keyboard = await anna.context().newCDPSession(anna);
  const compose = (text: string) =>
    keyboard.send("Input.imeSetComposition", { text, selectionStart: 1, selectionEnd: 1 });
  await compose("か");
  await shows(ben, "か");
  await ben.locator(".cm-content").press("Home");
  await type(ben, "1. ");
  await saved(ben);
  await compose("かん");
  await keyboard.send("Input.insertText", { text: "漢" });
  for (const page of [anna, ben]) await shows(page, "1. 漢");
});

browserTest("the editor shows right-to-left lines, and its cursors in dark mode", async () => {
  await using app = await App.start("document");
  const anna = await app.open("/", { colorScheme: "dark" });
  await shows(anna, "");
  await type(anna, `${ARABIC}\nTea`);
  const ben = await app.open();
  await shows(ben, `${ARABIC}\nTea`);
  // Ben's name is then the first text in the Arabic line.
  await ben.keyboard.press("Control+End");
  await ben.keyboard.press("Control+Shift+Home");
  const lines = anna.locator(".cm-line");
  await lines.first().locator(".cm-ySelectionCaret").waitFor({ state: "attached" });
  assert.deepEqual(await Promise.all((await lines.all()).map(directionOf)), ["rtl", "ltr"]);

  await anna.keyboard.press("Shift+Home");
  const colorOf = async (selector: string, property: string) => {
    const color = await anna.locator(selector).first()
      .evaluate((element, name) => getComputedStyle(element).getPropertyValue(name), property);
    return color.match(/[\d.]+/g)?.map(Number) ?? [];
  };
  assert.deepEqual(await colorOf(".cm-cursor", "border-left-color"), [255, 255, 255]);
  const [red = 255, green = 255] = await colorOf(".cm-selectionBackground", "background-color");
  assert.ok(red < 128 && green < 128, "white text can be read on the selection");
  assert.equal((await colorOf(".cm-ySelection", "background-color"))[3], 0.4);
});
