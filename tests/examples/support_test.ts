/// <reference lib="dom" />
import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { browserTest, longBrowserTest } from "../console/browser.ts";
import { App, ARABIC, directionOf, refuseWrites } from "./app.ts";

const CHATS = 12;

/** Returns all messages of the streams in a bucket. */
async function textsIn(app: App, bucket: string): Promise<string[]> {
  const { streams } = await (await fetch(`${app.url}/${bucket}/streams`)).json();
  return await Promise.all(streams.map(async ({ stream_id }: { stream_id: string }) => {
    const response = await fetch(`${app.url}/${bucket}/${encodeURIComponent(stream_id)}`);
    return (await response.json()).join("");
  }));
}

longBrowserTest(
  "agents answer in many chats, even if a tool fails or they are killed",
  async () => {
    await using app = await App.start("support");
    const page = await app.open();
    await page.getByRole("button", { name: `Ask in ${CHATS} chats` }).click();
    await page.getByText("I have looked it up").nth(2).waitFor();
    await app.kill();
    // After the start, the agents may have replaced them before anybody can look.
    const answers = page.locator("section p:nth-child(2)");
    const isPartial = (text: string) => text.startsWith("Thank") && !text.endsWith("for you?");
    assert.ok((await answers.allTextContents()).some(isPartial), "some answers were interrupted");
    await app.startAgain();
    // Leases have to end, and the pauses after failures of the tool grow.
    await page.getByText("anything else that I can do for you?").nth(CHATS - 1)
      .waitFor({ timeout: 90_000 });

    const isWhole = (text: string) =>
      /^Thank you [^.]*\. I have [^.]*\. Is there [^.]*\?$/.test(text);
    await eventually(async () => (await textsIn(app, "answers")).every(isWhole), "each word once");
    assert.equal((await textsIn(app, "answers")).length, CHATS);
    const shown = await answers.allTextContents();
    assert.ok(shown.length === CHATS && shown.every(isWhole), shown.join("\n"));

    const reply = page.getByLabel("Reply").first();
    await refuseWrites(page);
    await reply.fill("Hello?");
    await reply.press("Enter");
    await page.getByText("Please send your question again.").waitFor();
    await page.unroute("**/*");
    await reply.press("Enter");
    await page.getByText("Which order do you mean?").waitFor();
    const later = await app.open();
    await later.getByText("Which order do you mean?").waitFor();
  },
);

browserTest("drafts and unsent questions survive a reload, and are stored once", async () => {
  await using app = await App.start("support");
  const ursula = new Ursula(app.url);
  const page = await app.open();
  const question = page.getByLabel("Question"), reply = page.getByLabel("Reply");
  const customer = page.locator(".customer"), unsent = page.locator(".unsent");
  const send = async (text: string, input = reply) => {
    await input.fill(text);
    await input.press("Enter");
  };
  await send("  ", question);
  assert.equal(await customer.count(), 0);
  await question.fill(ARABIC);
  await page.reload();
  assert.deepEqual([await question.inputValue(), await directionOf(question)], [ARABIC, "rtl"]);

  await app.kill();
  await question.press("Enter");
  await send("Second");
  await send("  ");
  await send("Second");
  await reply.fill(`${ARABIC}!`);
  const texts = [ARABIC, "Second", "Second"];
  assert.deepEqual(await unsent.allTextContents(), texts);
  // The page can be loaded again, but its requests still fail.
  await page.route(/\/(chats|answers|v1)\//, (route) => route.abort());
  await app.startAgain();
  await page.reload();
  assert.deepEqual(await unsent.allTextContents(), texts);
  assert.deepEqual([await question.inputValue(), await reply.inputValue()], ["", `${ARABIC}!`]);

  // The first question is stored, but the page doesn't learn that.
  const stored = Promise.withResolvers<void>();
  await page.route(/\/chats\//, async (route) => {
    if (route.request().method() !== "POST") return await route.continue();
    await route.fetch();
    stored.resolve();
  });
  await page.route(/\/answers\//, (route) => route.continue());
  await page.reload();
  await stored.promise;
  // Another tab sends the same questions.
  const tab = await page.context().newPage();
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await Promise.all([page.reload(), tab.goto(app.url)]);
  for (const each of [page, tab]) {
    await each.getByText("Which order do you mean?").nth(1).waitFor();
    await each.waitForFunction(() => localStorage.length === 0);
    await each.locator(".unsent").first().waitFor({ state: "detached" });
  }
  const chats = await Array.fromAsync(ursula.bucket("chats").streams());
  assert.equal(chats.length, 1);
  const { messages } = await ursula.stream<{ text: string }>(chats[0]?.name ?? "").last(9);
  assert.deepEqual(messages.map(({ text }) => text), texts);
  assert.deepEqual(await customer.allTextContents(), texts);
  for (const each of [customer.first(), reply]) assert.equal(await directionOf(each), "rtl");
  assert.equal(await page.locator("output").textContent(), "");
});

browserTest("a card scrolls to a reply, unless the reader has scrolled up", async () => {
  await using app = await App.start("support");
  const page = await app.open();
  const question = page.getByLabel("Question"), log = page.locator("section div");
  const answered = (count: number) => page.getByText("where it is.").nth(count - 1).waitFor();
  const pixelsBelow = () => log.evaluate((it) => it.scrollHeight - it.scrollTop - it.clientHeight);
  const text = "Where is it? ".repeat(50).trim();
  await refuseWrites(page);
  await question.fill(text);
  await question.press("Enter");
  await page.getByText("Please send your question again.").waitFor();
  assert.deepEqual([await question.inputValue(), await log.count()], [text, 0]);
  await page.unrouteAll();
  await question.press("Enter");
  await answered(1);
  assert.equal(await pixelsBelow(), 0);
  assert.equal(await page.locator("output").textContent(), "");

  await log.evaluate((log) => log.scrollTop = 20);
  const other = await app.open();
  await other.getByLabel("Reply").fill("Hello?");
  await other.keyboard.press("Enter");
  await answered(2);
  assert.equal(await log.evaluate((log) => log.scrollTop), 20);
  await page.getByLabel("Reply").fill("Well?");
  await page.keyboard.press("Enter");
  await answered(3);
  assert.equal(await pixelsBelow(), 0);
});
