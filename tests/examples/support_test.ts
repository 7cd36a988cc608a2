import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { longBrowserTest } from "../console/browser.ts";
import { App } from "./app.ts";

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
    await page.route(
      "**/*",
      (route) =>
        route.request().method() === "GET" ? route.continue() : route.fulfill({ status: 403 }),
    );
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
