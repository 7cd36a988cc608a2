/**
 * SDKs of language models with the client's `fetch`. The models are in the test process. After a reload,
 * a page has a new `fetch` with the same storage.
 */

import assert from "node:assert/strict";
import Anthropic from "@anthropic-ai/sdk";
import { fetchServerSentEvents } from "@tanstack/ai-client";
import { DefaultChatTransport, type UIMessage, type UIMessageChunk } from "ai";
import OpenAI from "openai";
import { createDurableFetch, type ResponseStorage } from "../../client/fetch.ts";
import { givenUpstream, type ReceivedRequest } from "../fixtures/upstream.ts";
import { serve, start } from "../http/client.ts";
import { pause } from "../http/expect.ts";
import { example, MANUAL_URL } from "../logins/login.ts";

const api = serve("--proxy-allow", "http://localhost:*/*");
const QUESTION = { role: "user", content: "Hello" } as const;

/** Adds a test that ends after the last requests of the pages that it has left behind. */
function test(name: string, body: () => Promise<void>): void {
  Deno.test(name, async () => {
    const { fetch } = globalThis, sent: Promise<Response>[] = [];
    globalThis.fetch = (input, init) => sent[sent.length] = fetch(input, init);
    try {
      await body();
      while (sent.length > 0) await Promise.allSettled(sent.splice(0)).then(() => pause(50));
    } finally {
      globalThis.fetch = fetch;
    }
  });
}

function storage(): ResponseStorage & { names(): string[] } {
  const values = new Map<string, string>();
  return {
    getItem: (key) => values.get(key) ?? null,
    setItem: (key, value) => void values.set(key, value),
    removeItem: (key) => void values.delete(key),
    names: () => [...values.keys()],
  };
}

/** Sends events without ending the response. */
function tell({ response }: ReceivedRequest, ...events: (object | string)[]): void {
  if (!response.headersSent) response.writeHead(200, { "content-type": "text/event-stream" });
  for (const event of events) {
    const { type } = Object(event);
    const text = typeof event === "string" ? event : JSON.stringify(event);
    response.write(`${type ? `event: ${type}\n` : ""}data: ${text}\n\n`);
  }
}

const token = (content: string) => ({ choices: [{ index: 0, delta: { content } }] });

function openAi(url: string, kept: ResponseStorage): OpenAI {
  const fetch = createDurableFetch(api.url, { storage: kept });
  return new OpenAI({ apiKey: "sk-test", baseURL: `${url}/v1`, fetch, maxRetries: 0 });
}

async function complete(client: OpenAI, signal?: AbortSignal) {
  const messages = [QUESTION];
  return await client.chat.completions.create({ model: "m", messages, stream: true }, { signal });
}

type Completion = Awaited<ReturnType<typeof complete>>;

async function textOf(completion: Completion): Promise<string> {
  let text = "";
  for await (const { choices } of completion) text += choices[0]?.delta.content ?? "";
  return text;
}

/** Reads the first token. Leaves the rest, like a page that is closed. */
async function firstOf(completion: Completion): Promise<string | null | undefined> {
  const { value } = await completion[Symbol.asyncIterator]().next();
  return value?.choices[0]?.delta.content;
}

test("OpenAI's SDK continues an answer after a reload, and asks again for the next one", async () => {
  await using model = await givenUpstream();
  const kept = storage();
  const begun = complete(openAi(model.url, kept));
  const asked = await model.next();
  assert.equal(asked.path, "/v1/chat/completions");
  assert.equal(asked.headers.authorization, "Bearer sk-test");
  tell(asked, token("Your "));
  assert.equal(await firstOf(await begun), "Your ");
  const again = textOf(await complete(openAi(model.url, kept)));
  tell(asked, token("tea"), "[DONE]");
  asked.response.end();
  assert.equal(await again, "Your tea");
  assert.equal(model.count, 1);
  const next = complete(openAi(model.url, kept));
  const anew = await model.next();
  tell(anew, token("Another"), "[DONE]");
  anew.response.end();
  assert.equal(await textOf(await next), "Another");
});

test("an aborted signal ends the answer at the model", async () => {
  await using model = await givenUpstream();
  const stop = new AbortController();
  const client = openAi(model.url, storage());
  const begun = complete(client, stop.signal);
  const asked = await model.next();
  tell(asked, token("one"));
  const text = textOf(await begun);
  stop.abort();
  await text.catch(() => {});
  await asked.over;
  // The same before there is a response.
  const early = new AbortController();
  const waiting = complete(client, early.signal);
  const unanswered = await model.next();
  early.abort();
  await assert.rejects(waiting);
  await unanswered.over;
});

test("the same request twice at a time gets two answers", async () => {
  await using model = await givenUpstream();
  const client = openAi(model.url, storage());
  const texts: Promise<string>[] = [];
  const answers: ReceivedRequest[] = [];
  for (const name of ["one", "two"]) {
    const begun = complete(client);
    const asked = await model.next();
    tell(asked, token(name));
    texts.push(textOf(await begun));
    answers.push(asked);
  }
  for (const { response } of answers) response.end("data: [DONE]\n\n");
  assert.deepEqual(await Promise.all(texts), ["one", "two"]);
});

test("an answer that breaks off is an error, and the same request begins anew", async () => {
  await using model = await givenUpstream();
  const kept = storage();
  const begun = complete(openAi(model.url, kept));
  const asked = await model.next();
  tell(asked, token("Your "));
  const chunks = (await begun)[Symbol.asyncIterator]();
  await chunks.next();
  asked.response.destroy();
  await assert.rejects(chunks.next(), /interrupted/);
  const { path, signed } = JSON.parse(kept.getItem(kept.names()[0] ?? "") as string);
  const again = complete(openAi(model.url, kept));
  const repeated = await model.next();
  tell(repeated, token("Your tea"), "[DONE]");
  repeated.response.end();
  assert.equal(await textOf(await again), "Your tea");
  // Others have the same URL.
  const url = `${api.url}${path}?${new URLSearchParams(signed)}`;
  assert.match(await (await fetch(url)).text(), /Your tea/);
});

test("errors of a model reach its SDK", async () => {
  await using model = await givenUpstream();
  const begun = complete(openAi(model.url, storage()));
  const { response } = await model.next();
  const headers = { "content-type": "application/json", "retry-after": "7" };
  response.writeHead(429, headers).end('{"error":{"message":"slow down"}}');
  await assert.rejects(begun, (error: InstanceType<typeof OpenAI.APIError>) => {
    assert.equal(error.status, 429);
    assert.match(error.message, /slow down/);
    assert.equal(error.headers?.get("retry-after"), "7");
    return true;
  });
});

test("Anthropic's SDK gets its events", async () => {
  await using model = await givenUpstream();
  const fetch = createDurableFetch(api.url, { storage: storage() });
  const client = new Anthropic({ apiKey: "sk-test", baseURL: model.url, fetch, maxRetries: 0 });
  const message = client.messages.stream({ model: "m", max_tokens: 9, messages: [QUESTION] });
  const asked = await model.next();
  assert.equal(asked.headers.authorization, "Bearer sk-test");
  const text = (text: string) => ({
    type: "content_block_delta",
    index: 0,
    delta: { type: "text_delta", text },
  });
  const usage = { input_tokens: 1, output_tokens: 2 };
  tell(
    asked,
    { type: "message_start", message: { id: "1", role: "assistant", content: [], usage } },
    { type: "content_block_start", index: 0, content_block: { type: "text", text: "" } },
    text("Your "),
    text("tea"),
    { type: "content_block_stop", index: 0 },
    { type: "message_delta", delta: { stop_reason: "end_turn" }, usage },
    { type: "message_stop" },
  );
  asked.response.end();
  assert.equal(await message.finalText(), "Your tea");
});

test("the AI SDK continues a chat after a reload", async () => {
  await using app = await givenUpstream();
  const kept = storage();
  const load = () => {
    const fetch = createDurableFetch(api.url, { storage: kept });
    return new DefaultChatTransport({ api: `${app.url}/api/chat`, fetch });
  };
  const messages: UIMessage[] = [
    { id: "q", role: "user", parts: [{ type: "text", text: "Hello" }] },
  ];
  const about = { chatId: "chat 1", messageId: undefined, abortSignal: undefined };
  const nothing = load().reconnectToStream(about);
  (await app.next()).response.writeHead(404).end();
  assert.equal(await nothing, null);
  const sent = load().sendMessages({ ...about, trigger: "submit-message", messages });
  const asked = await app.next();
  tell(asked, { type: "text-start", id: "1" }, { type: "text-delta", id: "1", delta: "Your " });
  await (await sent).getReader().read();
  const stop = new AbortController();
  const resumed = await load().reconnectToStream({ ...about, abortSignal: stop.signal });
  assert.ok(resumed);
  const reader = resumed.getReader();
  const types = async (count: number) => {
    const chunks: UIMessageChunk["type"][] = [];
    while (chunks.length < count) chunks.push((await reader.read()).value?.type ?? "error");
    return chunks;
  };
  assert.deepEqual(await types(2), ["text-start", "text-delta"]);
  tell(asked, { type: "text-delta", id: "1", delta: "tea" });
  assert.deepEqual(await types(1), ["text-delta"]);
  stop.abort();
  await asked.over;
  assert.equal(app.count, 2);
});

test("TanStack AI continues a run after a reload", async () => {
  await using app = await givenUpstream();
  const kept = storage();
  const load = () => {
    const fetchClient = createDurableFetch(api.url, { storage: kept });
    return fetchServerSentEvents(`${app.url}/api/chat`, { fetchClient });
  };
  const ids = { threadId: "t", runId: "r" };
  const run = load().connect([{ role: "user", content: "Hello" }], {}, undefined, ids);
  const first = run[Symbol.asyncIterator]().next();
  const asked = await app.next();
  tell(asked, { type: "RUN_STARTED", ...ids });
  assert.equal((await first).value?.type, "RUN_STARTED");
  const joined = Array.fromAsync(load().joinRun("r"));
  tell(asked, { type: "RUN_FINISHED", ...ids });
  asked.response.end();
  assert.deepEqual((await joined).map(({ type }) => type), ["RUN_STARTED", "RUN_FINISHED"]);
  assert.equal(app.count, 1);
});

test("a server without the proxy says so", async () => {
  await using model = await givenUpstream();
  await using server = await start();
  const fetch = createDurableFetch(server.url);
  await assert.rejects(fetch(model.url, { method: "POST", body: "{}" }), /--proxy-allow/);
  assert.equal(model.count, 0);
});

const POST = { method: "POST", body: '{"id":"tea"}' };

test("a response has the status and headers of its source, also after a reload", async () => {
  await using model = await givenUpstream();
  const headers = {
    "x-request-id": "req_7",
    "retry-after-ms": "51",
    "x-city": 'K\xf6ln "Nord"',
    location: "/jobs/1",
    "set-cookie": "a=b",
    "content-security-policy": "x".repeat(3_000),
  };
  for (const status of [200, 202, 204, 404, 429]) {
    const kept = storage();
    const load = () => createDurableFetch(api.url, { storage: kept })(`${model.url}/a?b`, POST);
    const sent = load();
    (await model.next()).response.writeHead(status, headers).end("tea");
    const responses = [await sent];
    if (status < 204) responses.push(await load());
    for (const response of responses) {
      assert.deepEqual([response.status, response.url], [status, `${model.url}/a?b`]);
      const { date: _, ...got } = Object.fromEntries(response.headers);
      const { "set-cookie": _cookie, "content-security-policy": _long, ...expected } = headers;
      assert.deepEqual(got, expected);
      assert.equal(await response.text(), status === 204 ? "" : "tea");
    }
  }
  assert.equal(model.count, 5);
});

test("a chat that reloads before the first word gets its new answer, and no earlier one", async () => {
  await using app = await givenUpstream();
  const kept = storage();
  const closed = new AbortController();
  /** Nothing gets through once the page is closed. */
  const fetch: typeof globalThis.fetch = (input, init) =>
    globalThis.fetch(input, { ...init, signal: closed.signal })
      .catch(() => new Promise<never>(() => {}));
  const page = createDurableFetch(api.url, { storage: kept, fetch });
  const unread = page(`${app.url}/chat`, POST);
  (await app.next()).response.end("earlier");
  await unread;
  void page(`${app.url}/chat`, { ...POST, body: '{"id":"tea","more":true}' });
  const asked = await app.next();
  closed.abort();
  const resumed = createDurableFetch(api.url, { storage: kept })(`${app.url}/chat/tea/stream`);
  await pause(200);
  asked.response.end("new");
  assert.equal(await (await resumed).text(), "new");
  assert.equal(app.count, 2);
});

test("a model is asked once if a load balancer doesn't wait for its headers", async () => {
  await using model = await givenUpstream();
  for (const cut of [() => new Response("<html>", { status: 504 }), () => assert.fail("reset")]) {
    const impatient = new AbortController();
    const fetch: typeof globalThis.fetch = (input, init) =>
      init?.method === "POST"
        ? globalThis.fetch(input, { ...init, signal: impatient.signal }).catch(cut)
        : globalThis.fetch(input, init);
    const sent = createDurableFetch(api.url, { storage: storage(), fetch })(`${model.url}/`, POST);
    const { response } = await model.next();
    impatient.abort();
    await pause(100);
    response.writeHead(200, { "x-request-id": "7" }).end("42");
    assert.equal((await sent).headers.get("x-request-id"), "7");
    assert.equal(await (await sent).text(), "42");
  }
  assert.equal(model.count, 2);
});

test("processes that give a request the same name get the same response", async () => {
  await using model = await givenUpstream();
  const headers = { "stream-attempt": crypto.randomUUID() };
  const ask = async () => {
    const fetch = createDurableFetch(api.url, { storage: storage() });
    return await (await fetch(`${model.url}/`, { ...POST, headers })).text();
  };
  const both = Promise.all([ask(), ask()]);
  const asked = await model.next();
  assert.equal(asked.headers["stream-attempt"], undefined);
  asked.response.end("tea");
  assert.deepEqual([...await both, await ask(), model.count], ["tea", "tea", "tea", 1]);
});

test("requests that aren't ours are really sent", async () => {
  await using app = await givenUpstream();
  const fetch = createDurableFetch(api.url, { storage: storage() });
  const SDK = { headers: { "x-stainless-lang": "js" } };
  const rows: [path: string, init: RequestInit, status: number, type: string, got: number][] = [
    ["/sessions/1/events/stream", {}, 200, "text/event-stream", 200],
    ["/sessions/1/events/stream", SDK, 404, "application/json", 404],
    ["/runs?runId=1", {}, 200, "application/json", 200],
    ["/%/stream", {}, 401, "text/html", 401],
    ["/file", { method: "HEAD" }, 200, "text/html", 200],
    ["/file", { method: "OPTIONS" }, 200, "text/html", 200],
    // Backends of chats that have no such route.
    ["/chat/1/stream", {}, 404, "application/json", 204],
    ["/chat?runId=1", {}, 405, "text/plain", 204],
    ["/chat/1/stream", {}, 200, "text/html", 204],
    ["/chat/1/stream", {}, 200, "text/javascript", 204],
  ];
  for (const [path, init, status, type, got] of rows) {
    const sent = fetch(app.url + path, init);
    (await app.next()).response.writeHead(status, { "content-type": type }).end();
    const response = await sent;
    await response.text();
    assert.equal(response.status, got, `${path} ${status} ${type}`);
  }
});

const STOPPED = { name: "UrsulaError", code: "response_stopped" };

test("an answer that somebody else has stopped gives its text, and then an error", async () => {
  await using model = await givenUpstream();
  const kept = storage(), stop = new AbortController();
  const begun = complete(openAi(model.url, kept), stop.signal);
  const asked = await model.next();
  tell(asked, token("one"));
  assert.equal(await firstOf(await begun), "one");
  // Duplicates of a tab have copies of its storage.
  const copy = async () => {
    const other = storage();
    for (const name of kept.names()) other.setItem(name, await kept.getItem(name) ?? "");
    return other;
  };
  const [forReading, forResuming] = [await copy(), await copy()];
  const reading = await complete(openAi(model.url, forReading));
  stop.abort();
  await asked.over;
  const client = openAi(model.url, forResuming);
  for (const completion of [reading, await complete(client)]) {
    const chunks = completion[Symbol.asyncIterator]();
    assert.equal((await chunks.next()).value?.choices[0]?.delta.content, "one");
    await assert.rejects(chunks.next(), STOPPED);
  }
  const next = complete(client);
  const anew = await model.next();
  tell(anew, token("two"), "[DONE]");
  anew.response.end();
  assert.equal(await textOf(await next), "two");
  assert.deepEqual([forReading.names(), forResuming.names()], [[], []]);
});

test("a stopped answer is an abort for its caller, and an error for each replay of its key", async () => {
  await using model = await givenUpstream();
  const fetch = createDurableFetch(api.url, { storage: storage() });
  const init = { ...POST, headers: { "stream-attempt": crypto.randomUUID() } };
  const stop = new AbortController();
  const begun = fetch(model.url, { ...init, signal: stop.signal });
  const asked = await model.next();
  tell(asked, "one");
  const text = (await begun).text();
  stop.abort();
  await assert.rejects(text, { name: "AbortError" });
  await asked.over;
  for (const _ of [1, 2]) await assert.rejects((await fetch(model.url, init)).text(), STOPPED);
  assert.equal(model.count, 1);
});

/** Starts OpenAI's loop with a tool. Returns its text, and the runs of the tool. */
function refundWith(client: OpenAI, headers: Record<string, string> = {}) {
  const runs: string[] = [];
  const refund = { name: "refund", description: "", parameters: {}, function: () => runs.push("") };
  const tools = [{ type: "function" as const, function: refund }];
  const body = { model: "m", messages: [QUESTION], tools, stream: true as const };
  return { runs, text: client.chat.completions.runTools(body, { headers }).finalContent() };
}

function answerWith(asked: ReceivedRequest, delta: object): void {
  const choice = { index: 0, delta: { role: "assistant", ...delta }, finish_reason: "stop" };
  tell(asked, { choices: [choice] }, "[DONE]");
  asked.response.end();
}

const REFUND = { index: 0, id: "1", type: "function", function: { name: "refund", arguments: "" } };

test("one key for all steps of a tool loop runs the tool once, and then fails", async () => {
  await using model = await givenUpstream();
  const kept = storage(), headers = { "stream-attempt": crypto.randomUUID() };
  const { runs, text } = refundWith(openAi(model.url, kept), headers);
  answerWith(await model.next(), { tool_calls: [REFUND] });
  await assert.rejects(text, { status: 412, code: "key_reused" });
  assert.deepEqual([runs.length, model.count, kept.names()], [1, 1, []]);
});

test("the guide's key for each step completes a tool loop, and replays it", async () => {
  await using model = await givenUpstream();
  const code = (await example("steps.ts", "docs/proxy.md")).replace(MANUAL_URL, api.url);
  const { fetchFor } = await import(`data:application/typescript,${encodeURIComponent(code)}`);
  const fetch = fetchFor(crypto.randomUUID());
  const client = new OpenAI({ apiKey: "sk-test", baseURL: model.url, fetch });
  const { runs, text } = refundWith(client);
  answerWith(await model.next(), { tool_calls: [REFUND] });
  answerWith(await model.next(), { content: "Refunded." });
  assert.deepEqual([await text, runs.length], ["Refunded.", 1]);
  assert.deepEqual([await refundWith(client).text, model.count], ["Refunded.", 2]);
});
