import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { startApp } from "./app.ts";
import { openChat } from "./public/chat.js";

const dataDir = await mkdtemp(join(tmpdir(), "chat-"));
const app = await startApp({ dataDir, port: 0, streamsPort: 0 });
after(async () => {
  await app.close();
  await rm(dataDir, { recursive: true });
});

/** Returns the headers of a browser after this login. */
async function logIn(user: string, password = "demo"): Promise<{ cookie: string }> {
  const body = new URLSearchParams({ user, password });
  const response = await fetch(`${app.url}/login`, { method: "POST", body, redirect: "manual" });
  return { cookie: response.headers.get("set-cookie")?.split(";")[0] ?? "" };
}

async function chatOf(user: string): ReturnType<typeof openChat> {
  const headers = await logIn(user);
  return openChat(async () => (await fetch(`${app.url}/session`, { headers })).json());
}

test("a question gets an answer, which another tab also has", async () => {
  const chat = await chatOf("kim");
  const question = await chat.ask("Hello?");
  const words = await Array.fromAsync(chat.answerTo(question).open());
  assert.match(words.join(""), /^You asked: "Hello\?"/);

  const tab = await chatOf("kim");
  assert.deepEqual(await Array.fromAsync(tab.questions.open({ live: false })), [question]);
  assert.deepEqual(await Array.fromAsync(tab.answerTo(question).open()), words);
});

test("users can't use the chats of others, or write answers", async () => {
  const { ursula, answerTo } = await chatOf("sam");
  const forbidden = { code: "forbidden" };
  const others = ursula.stream("chats/kim/questions");
  await assert.rejects(others.last(1), forbidden);
  await assert.rejects(others.append({ id: "1", text: "Hello?" }), forbidden);
  const answer = answerTo({ id: "1", text: "Hello?" });
  await answer.create();
  await assert.rejects(answer.append("Yes"), forbidden);
});

test("there is no token with a wrong password, or after a logout", async () => {
  const statusFor = async (headers: { cookie: string }) =>
    (await fetch(`${app.url}/session`, { headers })).status;
  assert.equal(await statusFor(await logIn("kim", "wrong")), 401);
  const headers = await logIn("kim");
  assert.equal(await statusFor(headers), 200);
  await fetch(`${app.url}/logout`, { method: "POST", headers });
  assert.equal(await statusFor(headers), 401);
});

test("the page and its scripts are served", async () => {
  for (const path of ["/", "/page.js", "/chat.js", "/client/mod.js"]) {
    assert.equal((await fetch(app.url + path)).status, 200, path);
  }
});
