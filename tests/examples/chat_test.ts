/// <reference lib="dom" />
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { Ursula } from "../../client/mod.ts";
import { storageIn } from "../../client/fetch.ts";
import { browserTest, longBrowserTest } from "../console/browser.ts";
import { App, ARABIC, directionOf } from "./app.ts";
import { send } from "../cluster/send.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";

/** Waits for the first answer of a chat, which is stored when its model ends. */
async function storedAnswer(chat: string): Promise<string> {
  let messages: { parts: { text?: string }[] }[] = [];
  await eventually(async () => {
    messages = await (await fetch(chat)).json();
    return messages.length > 1;
  }, "the model has ended");
  return messages[1]?.parts.map(({ text = "" }) => text).join("") ?? "";
}

Deno.test("the model stops if the connection to the chat's backend is reset", async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  await using app = await App.startPage("tests/examples/proxy_chat.md", server.url);
  const chat = `${server.url}/v1/stream/chats/a`;
  await send(chat, "PUT", { headers: { "content-type": "application/json" } });
  const messages = [{ id: "1", role: "user", parts: [{ type: "text", text: "Count" }] }];
  const body = JSON.stringify({ id: "a", messages });
  const { hostname, port } = new URL(app.url);
  const socket = connect(Number(port), hostname);
  socket.write(
    `POST /api/chat HTTP/1.1\r\nhost: a\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
  );
  assert.match(String(await once(socket, "data")), /^HTTP\/1.1 200/);
  socket.resetAndDestroy();
  assert.doesNotMatch(await storedAnswer(chat), / 5000 /);
});

longBrowserTest("an answer continues after a reload, until somebody stops the model", async () => {
  await using server = await start({
    memory: true,
    args: ["--core-count", "1", "--proxy-allow", "http://127.0.0.1:*/api/chat"],
  });
  await using app = await App.startPage("tests/examples/proxy_chat.md", server.url);
  const page = await app.open();
  const counts = (to: number) => page.getByText(new RegExp(`^1 2 3 .* ${to} `)).waitFor();
  const question = page.getByLabel("Question");
  await question.fill("How far can you count?");
  await question.press("Enter");
  await counts(5);
  const { hash } = new URL(page.url());
  // The page shows the answer without waiting until it has stored where to find it.
  const storage = storageIn(new Ursula(server.url), "answers");
  await eventually(async () => !!await storage.getItem(`ursula:${hash.slice(1)}`), "it is stored");
  await page.reload();
  await counts(15);
  await page.getByText("How far can you count?").waitFor();
  const phone = await app.open(`/${hash}`);
  await page.getByText(/^Guest \d+ is here$/).waitFor();
  await phone.getByRole("button", { name: "Stop" }).click();
  await question.waitFor();

  const answer = await storedAnswer(`${server.url}/v1/stream/chats/${hash.slice(1)}`);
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

browserTest(
  "the chat of the documentation goes on after a reload, and can be stopped",
  async () => {
    await using server = await start({ memory: true, args: ["--core-count", "1"] });
    await using app = await App.startPage("docs/answers.md", server.url);
    const page = await app.open();
    const question = page.getByLabel("Question");
    await question.fill(ARABIC);
    await page.reload();
    assert.deepEqual([await question.inputValue(), await directionOf(question)], [ARABIC, "rtl"]);
    await question.press("Enter");
    await page.reload();
    await page.getByText(/^1 2 3 /).waitFor();
    assert.equal(await question.inputValue(), "");
    assert.equal(await directionOf(page.getByText(ARABIC)), "rtl");
    const phone = await app.open(`/${new URL(page.url()).hash}`);
    await phone.getByText(/^1 2 3 /).waitFor();
    await phone.getByRole("button", { name: "Stop" }).click();
    await page.getByText("The answer was stopped.").waitFor();
    assert.equal(await page.locator("p").count(), 2);
  },
);
