/** What a stream's search and the page that finds messages match, count and report. */

import assert from "node:assert/strict";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import {
  type Console,
  consoleTest,
  createStream,
  longConsoleTest,
  openConsole,
  send,
} from "./console.ts";

const JSON_TYPE = "application/json";

/** Enters something on the page that finds messages. */
async function find({ page }: Console, entry: string): Promise<void> {
  await page.getByLabel("Text or expression").fill(entry);
  await page.keyboard.press("Enter");
}

/** Waits until the summary of a search matches. */
function summary({ page }: Console, text: RegExp): Promise<void> {
  return page.locator(".finding [aria-busy=false]").filter({ hasText: text }).waitFor();
}

function numbered(count: number): string {
  return JSON.stringify(Array.from({ length: count }, (_, id) => ({ id, text: "hit" })));
}

consoleTest("escapes are matched and shown decoded, and stay stored", async ({ url }) => {
  const stored = String.raw`{"st\u00E4dt":"Z\u00fcrich\u202e","url":"https:\/\/example.com\/a",` +
    String.raw`"paths":["C:\\temp"],"id":12345678901234567890}`;
  await createStream(url, "escapes/a", JSON_TYPE, `[{"id":1},${stored}]`);
  await using opened = await openConsole(url, "#/find/escapes", {
    permissions: ["clipboard-read", "clipboard-write"],
  });
  const { page, press, see } = opened;
  for (const text of ["Zürich", "https://example.com/a", "C:\\temp", "städt"]) {
    await find(opened, text);
    await page.locator("mark").getByText(text, { exact: true }).waitFor();
  }

  await page.goto(`${url}/#/buckets/escapes/a`);
  const shown = 'städt: "Zürich\\u202e", url: "https://example.com/a", paths: ["C:\\temp"]';
  await page.getByLabel("Find messages").fill(shown);
  await summary(opened, /^1 found/);
  await page.getByRole("row").filter({ hasText: shown }).click();
  const details = page.getByRole("complementary");
  for (const text of ['städt:"Zürich\\u202e"', '["C:\\temp"]', "12345678901234567890"]) {
    await details.filter({ hasText: text }).waitFor();
  }
  await press("Copy the text");
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), stored);
  await press("More for this message");
  await page.getByRole("menuitem", { name: "Compare with the one before" }).click();
  await see('+   "städt": "Zürich\\u202e",');
  await press("More for this message");
  await page.getByRole("menuitem", { name: "Append again…" }).click();
  await press("Append a copy");
  await summary(opened, /^2 found/);
  assert.equal(await send(`${url}/escapes/a`), `[{"id":1},${stored},${stored}]`);
});

consoleTest("a text is found across the pieces of a stream", async ({ url }) => {
  const append = (body: BodyInit) =>
    send(`${url}/pieces/a`, { method: "POST", headers: { "content-type": "text/plain" }, body });
  // Each large message is read by itself.
  const filler = ".".repeat(600_000);
  await createStream(url, "pieces/a", "text/plain", `${filler}Zü`);
  await append(`rich${filler}`);
  const word = new TextEncoder().encode("Zürich");
  for (const piece of [word.slice(0, 2), word.slice(2, 4), word.slice(4)]) await append(piece);
  await append(" Zür");
  await using opened = await openConsole(url, "#/find/pieces?find=zürich");
  const { page } = opened;
  await summary(opened, /^2 found/);
  assert.deepEqual(await page.locator("mark").allInnerTexts(), ["Zürich", "Zürich"]);
  await page.goto(`${url}/#/buckets/pieces/a?find=zürich`);
  await summary(opened, /^2 found in 1/);
  await append("ich");
  await summary(opened, /^3 found/);
  await page.goto(`${url}/#/buckets/pieces/a?from=oldest&find=h.`);
  await summary(opened, /^1 found/);
  await page.getByLabel("Find messages").fill("zürich");
  await summary(opened, /^3 found/);
});

consoleTest("a search covers the whole stream after a seek, and counts all", async ({ url }) => {
  await createStream(url, "counts/few", JSON_TYPE, numbered(3000));
  await createStream(url, "counts/many", JSON_TYPE, numbered(25_000));
  // This offset is in the middle of a message.
  await using opened = await openConsole(url, "#/buckets/counts/few?from=1000&find=hit");
  const { page, see } = opened;
  await see("is in the middle of the message");
  await summary(opened, /^3,000 found/);
  await page.getByLabel("Read from an offset or a time").fill("2999-12-31 14:05");
  await page.keyboard.press("Enter");
  await see("The stream ends at");
  await page.getByLabel("Find messages").fill("m.id < 7");
  await summary(opened, /^7 found/);
  await page.goto(`${url}/#/buckets/counts/many?find=hit`);
  await summary(opened, /^25,000 found in .*, 5,000 shown$/);
  await see("id: 24999");

  await page.goto(`${url}/#/find/counts?prefix=few&find=hit`);
  await summary(opened, /^3,000 found in 1 of 1 stream, .*, 20 shown$/);
  await page.goto(`${url}/#/find/counts?prefix=many&find=hit`);
  await summary(opened, /^25,000 found/);
  await see('"id":24999');
  assert.equal(await page.getByLabel("Only streams that start with").inputValue(), "many");
  await page.goBack();
  await summary(opened, /^3,000 found/);
});

longConsoleTest("a search that ends early says that there may be more", async ({ url }) => {
  await createStream(url, "early/a", JSON_TYPE, numbered(250_000));
  await using opened = await openConsole(url, "#/find/early?find=hit");
  await summary(opened, /^At least [\d,]+ found/);
  await opened.page.goto(`${url}/#/buckets/early/a?find=hit`);
  await summary(opened, /^Stopped: at least [\d,]+ found/);
});

consoleTest("mistakes in expressions are shown, but missing fields aren't", async ({ url }) => {
  await createStream(url, "wrong/mixed", JSON_TYPE, '[{"a":{"b":1}},{"c":1},null,{"a":{"b":2}}]');
  await createStream(url, "wrong/other", JSON_TYPE, '[{"c":2}]');
  await using opened = await openConsole(url, "#/find/wrong?find=m.a.b");
  const { page, press, see } = opened;
  await press("Run");
  await summary(opened, /^2 found in 2 of 2 streams/);
  assert.equal(await page.getByRole("alert").count(), 0);
  const mistakes = [
    ["m.text ===", "SyntaxError"],
    ["m.c === 1 && nope", "ReferenceError: nope"],
    ["m.x.y", "TypeError"],
  ] as const;
  for (const [expression, error] of mistakes) {
    await find(opened, expression);
    await page.getByRole("alert").getByText(error).waitFor();
    assert.equal(await page.getByText(/Nothing found|Stop/).count(), 0);
  }
  await page.goto(`${url}/#/buckets/wrong/mixed`);
  for (const [expression, error] of mistakes) {
    await page.getByLabel("Find messages").fill(expression);
    await see(error);
    assert.equal(await page.getByText("No matching messages").count(), 0);
  }
  await page.getByLabel("Find messages").fill("m.a.b === 2");
  await summary(opened, /^1 found/);
});

longConsoleTest("an endless loop ends by itself", async ({ url }) => {
  await createStream(url, "endless/a", JSON_TYPE, "[1]");
  const loop = encodeURIComponent("m > 0 && (() => { for (;;); })()");
  for (const place of ["#/find/endless", "#/buckets/endless/a"]) {
    await using opened = await openConsole(url, `${place}?find=${loop}`);
    await opened.press("Run");
    await opened.see("The expression takes too long.");
  }
});

browserTest("finding starts again with each token", async () => {
  const auth = await Deno.makeTempFile({ prefix: "ursula-console-" });
  try {
    await Deno.writeTextFile(
      auth,
      authFileOf({
        all: { scopes: ["read", "write"], buckets: ["*"] },
        other: { scopes: ["read"], buckets: ["other"] },
      }),
    );
    const args = ["--core-count", "1", "--auth-file", auth];
    await using server = await start({ memory: true, args });
    await send(`${server.url}/v1/stream/private/a`, {
      method: "PUT",
      headers: { "content-type": JSON_TYPE, authorization: `Bearer ${tokenOf("all")}` },
      body: numbered(2),
    });
    await using opened = await openConsole(server.url, "#/find/private?find=hit");
    const { page, press } = opened;
    const enter = async (button: string, name: string) => {
      await press(button);
      await page.getByLabel("Token", { exact: true }).fill(tokenOf(name));
      await press("Use this token");
    };
    await enter("Enter a token", "all");
    await summary(opened, /^2 found/);
    await enter("Token", "other");
    await page.locator(".page").getByRole("alert").waitFor();
    assert.equal(await page.locator("mark").count(), 0);
  } finally {
    await Deno.remove(auth);
  }
});
