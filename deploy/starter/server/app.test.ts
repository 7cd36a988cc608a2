import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { after, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { ChatSession, readChat } from "@ursula/adapters/ai";
import { Ursula } from "@ursula/client";
import { isToolUIPart } from "ai";
import {
  chatOf,
  idOf,
  listOf,
  nameOf,
  QUESTION_LENGTH_MAX,
  type Session,
  shorten,
} from "../shared.ts";
import { startApp } from "./app.ts";

// The tests use the demo model.
delete process.env.ANTHROPIC_API_KEY;
delete process.env.OPENAI_API_KEY;
delete process.env.OPENAI_BASE_URL;

const dataDir = await mkdtemp(join(tmpdir(), "chat-"));
const app = await startApp({
  dataDir,
  port: 0,
  ursula: 0,
  password: "x",
  questionsPerMinute: 2,
  chatBytes: 10_000,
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
  return {
    ursula,
    urls: session.ursulaUrls,
    stream,
    chat,
    headers: { ...headers, origin: app.url },
  };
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

test("any name logs in, and gets a folder of its own", async (context) => {
  for (const name of ["kim müller", "*", "..", "kim/chats", "a:1", "the backend", "李"]) {
    assert.equal(nameOf(idOf(name)), name);
    const { ursula } = await open(name);
    const streams = await Array.fromAsync(ursula.bucket("users").streams());
    assert.deepEqual(streams.map((stream) => stream.name), [listOf(idOf(name))]);
  }
  const { chat } = await open("Kim Müller", chatOf(idOf("kim müller"), "first"));
  context.after(chat.subscribe(() => {}));
  await begin(chat, "Hello?");
  assert.match(JSON.stringify(chat.view.messages[1]), /only a demo/);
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

test("a question that arrives twice counts once, but not after a deletion", async () => {
  const { ursula, stream, headers } = await open("ren");
  async function ask(id: string): Promise<number> {
    const message = { id: `m-${id}`, role: "user", parts: [{ type: "text", text: "A refund" }] };
    const change = { type: "question", id, message, follows: null };
    const response = await fetch(`${app.url}/api/chat`, {
      method: "POST",
      headers: { ...headers, "content-type": "application/json" },
      body: JSON.stringify({ stream, change, body: { isFirst: true } }),
    });
    return response.status;
  }
  assert.deepEqual(await Promise.all([ask("a"), ask("a")]), [200, 200]);
  assert.equal((await readChat(ursula, stream)).messages.length, 2);
  assert.deepEqual([await ask("b"), await ask("c"), await ask("c")], [200, 429, 429]);
  await fetch(`${app.url}/api/chats/first`, { method: "DELETE", headers });
  assert.equal(await ask("a"), 429);
});

for (const [approved, state] of [[true, "output-available"], [false, "output-denied"]] as const) {
  test(`a tool call reaches ${state} at the rate limit, in a full chat`, async (context) => {
    const { chat } = await open(approved ? "ada" : "dan");
    context.after(chat.subscribe(() => {}));
    await begin(chat, "A refund, please");
    await chat.sendMessage({ text: "refund ".repeat(1_500) });
    const call = () => chat.view.messages.at(-1)?.parts.find(isToolUIPart);
    chat.addToolApprovalResponse({ id: call()?.approval?.id ?? "", approved });
    do await setTimeout(20); while (call()?.state === "approval-responded");
    assert.equal(chat.view.error, undefined);
    assert.equal(call()?.state, state);
  });
}

test("the backend accepts the largest question that the page does", async (context) => {
  const { chat } = await open("eli");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "refund".padEnd(QUESTION_LENGTH_MAX, "\x1b"));
  assert.equal(chat.view.error, undefined);
});

test("there is no token without a login", async () => {
  assert.equal((await logIn("kim", "wrong")).status, 401);
  assert.equal((await logIn(" ")).status, 400);
  assert.equal((await logIn("x".repeat(33))).status, 400);
  assert.equal((await fetch(`${app.url}/api/session`)).status, 401);
});

test("a full chat takes no more questions, but its answer can be stopped", async (context) => {
  const { chat } = await open("jo");
  context.after(chat.subscribe(() => {}));
  begin(chat, "tea ".repeat(3_000));
  await chat.sendMessage({ text: "And then?" });
  assert.match(String(chat.view.error), /chat is full/);
  await chat.stop();
  assert.equal([...chat.view.endings.values()][0]?.reason, "stopped");
});

test("the backend doesn't load a chat of twice the limit, but its user can", async (context) => {
  const { ursula, stream, chat, headers } = await open("max");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "refund ".repeat(3_000));
  const response = await fetch(`${app.url}/api/chat`, {
    method: "POST",
    headers: { ...headers, "content-type": "application/json" },
    body: JSON.stringify({ stream, change: { type: "check", id: "check", seen: "" } }),
  });
  assert.equal(response.status, 413);
  assert.equal((await readChat(ursula, stream)).messages.length, 2);
});

test("a user without space can delete a chat, and then ask again", async (context) => {
  const { ursula, stream, chat, headers, urls } = await open("noa");
  const token = await readFile(`${dataDir}/operator-token`, "utf8");
  const operator = new Ursula(urls, { token });
  const remove = (id: string) => fetch(`${app.url}/api/chats/${id}`, { method: "DELETE", headers });
  // Most of the space is taken by an answer that its chat had no room for.
  const sizes = { list: 1, "chats/small": 1, "chats/old": 1, "chats/old/answer": 30_000 };
  for (const [name, size] of Object.entries(sizes)) {
    await operator.stream(`users/noa/${name}`).create();
    await operator.stream(`users/noa/${name}`).append("x".repeat(size));
  }
  await operator.bucket("users").setQuota("noa", 20_000);
  context.after(chat.subscribe(() => {}));
  await begin(chat, "A refund, please");
  assert.match(String(chat.view.error), /no space left/);

  const first = await remove("small");
  assert.equal(first.status, 200);
  assert.match(await first.text(), /is deleted, but stays in the list/);
  assert.ok(!await ursula.stream(chatOf("noa", "small")).info());
  assert.equal((await remove("old")).status, 204);
  assert.equal((await remove("small")).status, 204);
  await chat.retry();
  assert.equal(chat.view.error, undefined);
  assert.equal((await readChat(ursula, stream)).messages.length, 2);
});

test("the backend doesn't download the files of a question", async (context) => {
  const { chat } = await open("pat");
  context.after(chat.subscribe(() => {}));
  // A download would fail the answer.
  const file = { type: "file", mediaType: "image/png", url: `${app.url}/missing.png` } as const;
  await chat.sendMessage({ id: "first", parts: [file, { type: "text", text: "A refund" }] });
  assert.equal(chat.view.error, undefined);
});

test("the backend lists an existing chat again, whatever the list contains", async (context) => {
  const { ursula, chat, headers } = await open("robin");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "A refund, please");
  const list = ursula.stream(listOf("robin"));
  await list.append(null);
  const put = async (id: string, body: string) =>
    (await fetch(`${app.url}/api/list/${id}`, { method: "PUT", headers, body })).status;
  assert.equal(await put("first", "Restored"), 204);
  assert.equal(await put("first", "x".repeat(2_000)), 413);
  assert.equal(await put("missing", "Restored"), 404);
  assert.match(JSON.stringify(await list.last(2)), /"first","title":"Restored"/);
});

test("a title is cut between graphemes", () => {
  for (const last of ["😀", "👨‍👩‍👧‍👦", "🇳🇴", "e\u0301"]) {
    const fits = "a".repeat(80 - last.length) + last;
    assert.equal(shorten(`${fits}more`), fits);
    assert.equal(shorten(`a${fits}`), "a".repeat(81 - last.length));
  }
  assert.equal(shorten("e" + "\u0301".repeat(1_000)), "Chat");
});

test("a user only has a few requests in progress", { timeout: 30_000 }, async (context) => {
  const headers = { ...(await open("toni")).headers, "content-type": "application/json" };
  const uploads = Array.from(
    { length: 5 },
    () => request(`${app.url}/api/chat`, { method: "POST", headers }),
  );
  context.after(() => uploads.forEach((upload) => upload.end()));
  for (const upload of uploads) upload.on("error", () => {}).write("{");
  const [response] = await Promise.race(uploads.map((upload) => once(upload, "response")));
  assert.equal(response.statusCode, 503);

  const { chat } = await open("uli");
  context.after(chat.subscribe(() => {}));
  await begin(chat, "A refund, please");
  assert.equal(chat.view.messages.length, 2);
});
