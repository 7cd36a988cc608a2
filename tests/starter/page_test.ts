/// <reference lib="dom" />
/** What the starter shows on a phone for the parts that `@ai-sdk/anthropic` sends. */

import assert from "node:assert/strict";
import { Stage } from "../chat/stage.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { ANSWER_STORIES } from "./answers.ts";
import { Claude } from "./claude.ts";
import { OUTAGE_STORIES } from "./outages.ts";
import { STORIES } from "./stories.ts";
import { visit } from "./visit.ts";

Deno.test("the starter's page shows", browserOptions, async (test) => {
  await using claude = new Claude();
  await using stage = await Stage.start();
  await stage.endBackend("SIGKILL");
  const env = `ANTHROPIC_API_KEY=none\nANTHROPIC_BASE_URL=${await claude.listen()}`;
  await Deno.writeTextFile(`${stage.folder}/.env`, env);
  const assistant = `${stage.folder}/server/assistant.ts`;
  // The package reads its base URL on import, so that must happen in the call, after `.env` is loaded.
  const search =
    `web_search: (await import("@ai-sdk/anthropic")).anthropic.tools.webSearch_20250305(),`;
  const source = await Deno.readTextFile(assistant);
  await Deno.writeTextFile(
    assistant,
    source.replace(/^ +tools,$/m, `tools: { ...tools, ${search} },`),
  );
  await stage.startBackend(stage.serverUrl);

  // The stage's own browser doesn't draw, which real clicks need.
  await using browser = await launchBrowser();
  const phone = await browser.newContext({
    viewport: { width: 360, height: 640 },
    permissions: ["clipboard-read", "clipboard-write"],
  });
  await stage.logIn("kim", [phone]);
  const page = await phone.newPage();

  const button = (name: string, tab = page) => tab.getByRole("button", { name, exact: true });
  const see = (text: string | RegExp) => page.getByText(text).waitFor();
  const step = (name: string, check: () => Promise<void>) =>
    test.step(name, async () => {
      await page.goto(stage.url);
      await ask("Can you help me?");
      await check();
      const overflows = await page.locator("html, .scroller, .text")
        .evaluateAll((all) => all.some((one) => one.scrollWidth > one.clientWidth));
      assert.ok(!overflows, "nothing is wider than the screen");
    });
  async function ask(text: string): Promise<void> {
    await page.getByLabel("Question").fill(text);
    await button("Send").click();
  }
  async function answer(text: string): Promise<void> {
    await claude.accept();
    claude.say(text);
    claude.end();
    await see(text);
    await button("Stop").waitFor({ state: "detached" });
  }

  await step("Thinking… until there is reasoning to read", async () => {
    await claude.accept();
    claude.think("");
    claude.say("\n");
    await see("Thinking…");
    claude.think("They probably want tea.");
    await see("They probably want tea.");
    assert.equal(await page.getByText("Reasoning").count(), 1);
    assert.equal(await page.getByText("Thinking…").count(), 0);
    claude.end();
  });

  await step("code while it streams, whether it was copied, and the token limit", async () => {
    const code = `if (a < b) {\n\tshow("<b>${"long ".repeat(40)}</b> &amp;");\n}`;
    await claude.accept();
    claude.say("```unknown\n<b>plain</b>\n```\n\n```js\n" + code);
    await page.locator(".hljs-string").waitFor();
    await see("<b>plain</b>");
    await button("Copy").last().click();
    assert.equal(await page.evaluate(() => navigator.clipboard.readText()), code);
    // As outside a secure context.
    await page.evaluate(() => Reflect.deleteProperty(Navigator.prototype, "clipboard"));
    await button("Copy").first().click();
    await see("Couldn't copy");
    claude.end("max_tokens");
    await see("token limit");
  });

  await step("the provider's tools, and a sentence with a citation", async () => {
    const found = { url: "https://example.com/tea", title: "All about tea" };
    await claude.accept();
    claude.block({ type: "mcp_tool_use", id: "a", name: "stock", server_name: "shop", input: {} });
    await see("stock Working…");
    claude.block({
      type: "mcp_tool_result",
      tool_use_id: "a",
      is_error: true,
      content: ["Closed"],
    });
    claude.block({ type: "server_tool_use", id: "b", name: "web_search", input: { query: "tea" } });
    const content = [{ type: "web_search_result", ...found, encrypted_content: "x".repeat(900) }];
    claude.block({ type: "web_search_tool_result", tool_use_id: "b", content });
    await page.getByText("web_search Done").click();
    await see("Closed");
    await see("Thinking…");
    const citation = { type: "web_search_result_location", cited_text: "", encrypted_index: "" };
    claude.say("Steep it for ");
    claude.say("two minutes.", { type: "citations_delta", citation: { ...citation, ...found } });
    claude.end();
    await page.locator("p", { hasText: "Steep it for two minutes." }).waitFor();
    await page.getByText("Sources (1)").click();
    assert.equal(
      await page.getByRole("link", { name: found.title }).getAttribute("href"),
      found.url,
    );
  });

  await step("approvals after a reload, and in a second tab", async () => {
    await claude.accept();
    claude.refund("1");
    claude.refund("2");
    claude.end("tool_use");
    await see("Refund order 2 Needs approval");
    await page.reload();
    await button("Approve").first().click();
    await see("Refund order 1 Approved");
    await using other = await phone.newPage();
    await other.goto(page.url());
    await other.getByText("Refund order 1 Approved").waitFor();
    await button("Deny", other).click();
    await answer("I refunded one of them.");
    await see(/Refund order 1 Done.*Refund order 2 Denied/s);
    assert.deepEqual(stage.refunds, ["1"]);
  });

  await step("why a tool has no result", async () => {
    await claude.accept();
    for (const order of [null, "3", "4"]) claude.refund(order);
    claude.end("tool_use");
    await button("Regenerate").waitFor();
    await button("Approve").first().click();
    await ask("Never mind");
    await answer("All right.");
    await see(/Something went wrong.*order 3 No result.*(not|n't) run.*order 4 Denied/s);
  });

  await step("that a paste is too long, and keeps it", async () => {
    await answer("Of course.");
    await button("Edit").click();
    const paste = "tea ".repeat(2_000) + "!";
    for (const label of ["Question", "Edited question"]) {
      const field = page.getByLabel(label, { exact: true });
      await field.fill(paste);
      await field.press("Enter");
      await see("too long to send");
      assert.equal(await field.inputValue(), paste);
      await field.fill(paste.slice(1));
    }
    await button("Save").click();
    await answer("That fits.");
    assert.deepEqual(await page.locator(".question .text").allTextContents(), [paste.slice(1)]);
  });

  await step("an outage, without advice to edit", async () => {
    for (let round = 0; round < 3; round++) {
      if (round > 0) await button("Try again").click();
      // The SDK retries twice.
      for (let call = 0; call < 3; call++) await claude.fail(529);
    }
    assert.equal(
      await page.locator("[data-ending]").textContent(),
      "The model is busy at the moment.",
    );
  });

  for (
    const [name, story] of Object.entries({ ...STORIES, ...ANSWER_STORIES, ...OUTAGE_STORIES })
  ) {
    await test.step(name, async () => {
      await using user = await visit(stage, browser, claude);
      await story(user);
    });
  }
});
