/// <reference lib="dom" />
import assert from "node:assert/strict";
import { App, browserTest } from "./app.ts";
import { startServer } from "../server.ts";

browserTest("an answer continues after a reload, until somebody stops the model", async () => {
  await using server = await startServer({
    memory: true,
    args: ["--core-count", "1", "--proxy-allow", "http://127.0.0.1:*/api/chat"],
  });
  await using app = await App.startPage("docs/answers.md", server.url);
  const page = await app.open();
  const counts = (to: number) => page.getByText(new RegExp(`^1 2 3 .* ${to} `)).waitFor();
  const question = page.getByLabel("Question");
  await question.fill("How far can you count?");
  await question.press("Enter");
  await counts(5);
  await page.reload();
  await counts(15);
  await page.getByText("How far can you count?").waitFor();
  const { hash } = new URL(page.url());
  const phone = await app.open(`/${hash}`);
  await page.getByText(/^Guest \d+ is here$/).waitFor();
  await phone.getByRole("button", { name: "Stop" }).click();
  await question.waitFor();

  // The chat stores an answer when its model ends, but this one was stopped.
  const chat = `${server.url}/v1/stream/chats/${hash.slice(1)}`;
  let messages: { role: string; parts: { text?: string }[] }[] = [];
  while (messages.length < 2) messages = await (await fetch(chat)).json();
  const answer = messages[1]?.parts.map(({ text = "" }) => text).join("") ?? "";
  assert.match(answer, /^1 2 3 .* 15 /);
  assert.doesNotMatch(answer, / 5000 /);
  await question.fill("And again?");
  await phone.getByLabel("Question").fill("Wait");
  await page.getByText(/^Guest \d+ is typing$/).waitFor();
  await phone.close();
  await page.getByText(/^Guest/).waitFor({ state: "detached" });
  await question.press("Enter");
  await page.getByRole("button", { name: "Stop" }).click();
  await question.waitFor();
  assert.equal(await page.locator("p").count(), 4);
});
