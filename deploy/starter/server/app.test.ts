import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { after, test } from "node:test";
import { ChatSession, readChat } from "@ursula/adapters/ai";
import { Ursula } from "@ursula/client";
import { chatOf, type Session } from "../shared.ts";
import { startApp } from "./app.ts";

// The tests use the demo model.
delete process.env.ANTHROPIC_API_KEY;
delete process.env.OPENAI_API_KEY;

const dataDir = await mkdtemp(join(tmpdir(), "chat-"));
const app = await startApp({
  dataDir,
  port: 0,
  ursula: 0,
  password: "x",
  questionsPerMinute: 2,
});
after(async () => {
  await app.close();
  await rm(dataDir, { recursive: true });
});

function logIn(user: string, password = "x"): Promise<Response> {
  const body = new URLSearchParams({ user, password });
  return fetch(`${app.url}/api/login`, {
    method: "POST",
    body,
    headers: { origin: app.url },
  });
}

/** Does what a page does after this login. */
async function open(user: string, stream = chatOf(user, "first")) {
  const headers = {
    cookie: (await logIn(user)).headers.get("set-cookie")?.split(";")[0] ?? "",
  };
  const session: Session = await (await fetch(`${app.url}/api/session`, { headers })).json();
  const ursula = new Ursula(session.ursulaUrls, { token: session.token });
  const chat = new ChatSession({
    ursula,
    stream,
    api: `${app.url}/api/chat`,
    headers,
  });
  return { ursula, stream, chat };
}

/** A first question has the id of its chat. */
function begin(chat: ChatSession, text: string): Promise<void> {
  return chat.sendMessage({ id: "first", parts: [{ type: "text", text }] });
}

test("a question gets an answer, which is stored", async (context) => {
  const { ursula, stream, chat } = await open("kim");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "Hello?");
  assert.match(JSON.stringify(chat.view.messages[1]), /only a demo/);
  assert.deepEqual(
    (await readChat(ursula, stream)).messages,
    chat.view.messages,
  );
});

test("users can't use the chats of others, or write answers", async () => {
  const { ursula, stream, chat } = await open("sam", chatOf("kim", "first"));
  await assert.rejects(readChat(ursula, stream), { code: "forbidden" });
  await assert.rejects(ursula.stream(chatOf("sam", "first")).append({}), {
    code: "forbidden",
  });
  await begin(chat, "Hello?");
  assert.match(String(chat.view.error), /not your chat/);
});

test("only a first question creates a chat", async () => {
  const { ursula, stream, chat } = await open("lee");
  await chat.sendMessage({ text: "And then?" });
  assert.match(String(chat.view.error), /has been deleted/);
  assert.ok(!await ursula.stream(stream).info());
});

test("a user can only ask so often", async (context) => {
  const { chat } = await open("alex");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "A refund, please");
  for (let count = 0; count < 2; count++) {
    await chat.sendMessage({ text: "A refund, please" });
  }
  assert.match(String(chat.view.error), /2 questions per minute/);
});

test("there is no token without a login", async () => {
  assert.equal((await logIn("kim", "wrong")).status, 401);
  assert.equal((await logIn("*")).status, 400);
  assert.equal((await fetch(`${app.url}/api/session`)).status, 401);
});
