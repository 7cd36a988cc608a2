/** The adapters without React, while requests fail, clients change, and streams have gaps. */

import assert from "node:assert/strict";
import type { ExportedMessageRepositoryItem } from "@assistant-ui/react";
import * as Y from "yjs";
import { ChatSession, type ChatSessionOptions, readChat } from "../../adapters/ai.ts";
import { AttemptStream } from "../../adapters/ai/backend/attempts.ts";
import { streamOfAttempt } from "../../adapters/ai/chunks.ts";
import { createThreadHistory } from "../../adapters/assistant_ui.ts";
import { createEventStore } from "../../adapters/mcp.ts";
import { createResumableStreamContext } from "../../adapters/resumable_stream.ts";
import { UrsulaProvider } from "../../adapters/yjs.ts";
import { hasCode, Ursula } from "../../client/mod.ts";
import { serve } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { Network, TEMPORARY_FAULTS, withGaps } from "./faults.ts";

const api = serve();

/** Returns a client that misses each message with the word "lost". */
function clientWithGaps(): Ursula {
  return withGaps(new Ursula(api.url), (message) => JSON.stringify(message).includes("lost"));
}

async function givenStream(
  messages: unknown[],
  name = `chats/${crypto.randomUUID()}`,
): Promise<string> {
  const stream = new Ursula(api.url).stream(name);
  await stream.create();
  await stream.appendBatch(messages);
  return name;
}

function change(id: string, role = "user"): object {
  return { type: "change", id, messages: [{ id, role, parts: [] }] };
}

function openChat(options: ChatSessionOptions): ChatSession & Disposable {
  const chat = new ChatSession(options);
  return Object.assign(chat, { [Symbol.dispose]: chat.subscribe(() => {}) });
}

function openDocument(ursula: Ursula, name: string) {
  const doc = new Y.Doc(), errors: Error[] = [];
  const provider = new UrsulaProvider(ursula, name, doc);
  provider.on("error", (error) => errors.push(error));
  return { provider, errors, text: doc.getText(), [Symbol.dispose]: () => doc.destroy() };
}

function item(id: string, parentId: string | null = null): ExportedMessageRepositoryItem {
  return { parentId, message: { id } } as ExportedMessageRepositoryItem;
}

for (const [fault, code] of TEMPORARY_FAULTS) {
  Deno.test(`a chat says why it can't load, and recovers: ${fault}`, async () => {
    const network = new Network(), stream = await givenStream([change("a")]);
    network.fault = fault;
    using chat = openChat({ ursula: network.client(api.url), stream });
    await eventually(() => chat.view.isReconnecting && chat.view.waiting?.code === code);
    network.fault = undefined;
    await eventually(() => chat.view.messages.length === 1);
    const { isReconnecting, waiting, error } = chat.view;
    assert.deepEqual([isReconnecting, waiting, error], [false, undefined, undefined]);
  });

  Deno.test(`a thread's history loads and stores in order after a failure: ${fault}`, async () => {
    const network = new Network(), waits: unknown[] = [];
    const history = createThreadHistory(network.client(api.url).stream(`threads/${fault}`), {
      onWait: (reason) => waits.push(reason?.code),
    });
    async function despiteFault<T>(work: () => Promise<T>): Promise<T> {
      network.fault = fault;
      const result = work();
      await Promise.race([result, eventually(() => waits.length > 0)]);
      network.fault = undefined;
      await result;
      assert.deepEqual(waits.splice(0), [code, undefined]);
      return result;
    }
    await despiteFault(() => Promise.all([..."abc"].map((id) => history.append(item(id)))));
    const { messages } = await despiteFault(() => history.load());
    assert.deepEqual(messages.map(({ message }) => message.id), [..."abc"]);
  });

  Deno.test(`a document is created and saved after a failure: ${fault}`, async () => {
    const network = new Network();
    network.fault = fault;
    using anna = openDocument(network.client(api.url), `notes/${fault}`);
    anna.text.insert(0, "tea");
    await eventually(() => anna.errors.length > 0);
    network.fault = undefined;
    await eventually(() => anna.provider.synced && anna.provider.saved);
  });
}

Deno.test("a document reports an outage although nobody edits it", async () => {
  const network = new Network();
  using anna = openDocument(network.client(api.url), "notes/idle");
  await eventually(() => anna.provider.synced);
  network.cut("outage");
  await eventually(() => hasCode(anna.errors[0], "unreachable"));
});

Deno.test("a document is loaded again after a gap", async () => {
  let gaps = 1;
  using anna = openDocument(withGaps(new Ursula(api.url), () => gaps-- > 0), "notes/gap");
  await eventually(() => anna.provider.synced);
  using ben = openDocument(new Ursula(api.url), "notes/gap");
  ben.text.insert(0, "tea");
  await eventually(() => `${anna.text}` === "tea" && ben.provider.saved);
});

Deno.test("a thread's history throws a refusal, and has a scope for each server and user", async () => {
  const network = new Network();
  const historyOf = (url: string, token: string) =>
    createThreadHistory(network.client(url, { token }).stream("threads/1"));
  network.fault = "expired";
  await assert.rejects(historyOf(api.url, "secret").load(), { code: "unauthorized" });
  const { scopeId } = historyOf(api.url, "secret");
  assert.equal(historyOf(api.url, "secret").scopeId, scopeId);
  assert.notEqual(historyOf(api.url, "other").scopeId, scopeId);
  assert.notEqual(historyOf("http://other.test", "secret").scopeId, scopeId);
  assert.doesNotMatch(`${scopeId}`, /secret/);
});

Deno.test("a chat is loaded anew with the token of another user", async () => {
  const network = new Network(), stream = await givenStream([change("a")]);
  using chat = openChat({ ursula: new Ursula(api.url, { token: "kim" }), stream });
  await eventually(() => chat.view.messages.length === 1);
  network.fault = "forbidden";
  chat.options = { stream, ursula: network.client(api.url, { token: "ada" }) };
  assert.equal(chat.view.messages.length, 0);
  await eventually(() => hasCode(chat.view.error, "forbidden") && !chat.view.isReconnecting);
  chat.options = { stream, ursula: new Ursula(api.url, { token: "kim" }) };
  await eventually(() => chat.view.messages.length === 1);
});

Deno.test("a chat shows no messages from before a gap", async () => {
  const stream = await givenStream([change("a"), change("lost"), change("c")]);
  using chat = openChat({ ursula: clientWithGaps(), stream });
  await eventually(() => !chat.view.isLoading);
  for (const { messages } of [chat.view, await readChat(clientWithGaps(), stream)]) {
    assert.deepEqual(messages.map(({ id }) => id), ["c"]);
  }
});

Deno.test("an answer ends at a gap, and is stored as interrupted", async () => {
  const attempt = { id: "a", key: "key", beatMs: 60_000 };
  const stream = await givenStream([{ ...change("a", "assistant"), attempt }]);
  await givenStream([
    { type: "text-start", id: "t" },
    ...["one", "lost", "three"].map((delta) => ({ type: "text-delta", id: "t", delta })),
    { type: "text-end", id: "t" },
    { type: "end" },
  ], streamOfAttempt(stream, attempt));
  using chat = openChat({ ursula: clientWithGaps(), stream });
  await eventually(() => JSON.stringify(chat.view.messages).includes("one"));
  assert.doesNotMatch(JSON.stringify(chat.view.messages), /three/);
  const ended = await new AttemptStream(clientWithGaps(), stream, attempt).store();
  assert.equal(ended?.ending?.reason, "interrupted");
});

Deno.test("a thread has no messages from before a gap", async () => {
  const history = createThreadHistory(clientWithGaps().stream("threads/gap"));
  for (const id of ["a", "lost", "c"]) await history.append(item(id));
  assert.deepEqual((await history.load()).messages.map(({ message }) => message.id), ["c"]);
});

Deno.test("a resumed answer fails at a gap", async () => {
  const context = createResumableStreamContext({ ursula: clientWithGaps() });
  const name = await givenStream(["a", "lost", "c"], "answers/resumable-stream/gap");
  const texts = await context.resumeExistingStream("gap");
  await new Ursula(api.url).stream(name).close();
  await assert.rejects(Array.fromAsync(texts ?? []), { code: "offset_trimmed" });
});

Deno.test("an MCP replay fails at a gap", async () => {
  const store = createEventStore(clientWithGaps());
  const event = (method: string) => ({ jsonrpc: "2.0", method } as const);
  const first = await store.storeEvent("s", event("a"));
  for (const method of ["lost", "c"]) await store.storeEvent("s", event(method));
  const replay = store.replayEventsAfter(first, { send: () => Promise.resolve() });
  await assert.rejects(replay, { code: "offset_trimmed" });
});
