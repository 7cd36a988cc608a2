/** Unusual answers that the differential test leaves out, because the SDK has no equivalent. */

import assert from "node:assert/strict";
import { readChat } from "../../adapters/ai.ts";
import { EMPTY } from "../../adapters/ai/log.ts";
import { appendTo } from "../../adapters/ai/backend/store.ts";
import { Ursula } from "../../client/mod.ts";
import { clientOf, stored } from "../client/answers.ts";
import { eventually } from "../http/expect.ts";
import { api, App, approve, messageOf, TEA, type ToolCall } from "./ai_app.ts";

Deno.test("a tool in the page runs once, after the user has approved it", async () => {
  await using app = new App();
  let runs = 0;
  const page = await app.open({
    onToolCall({ toolCall: { toolCallId } }: { toolCall: ToolCall }) {
      runs++;
      page.addToolOutput({ tool: "camera", toolCallId, output: "a bear" });
    },
  });
  page.sendMessage({ text: "A" });
  (await app.call(1)).use("camera").end("tool-calls");
  await app.shows("A | tool-camera:approval-requested | ready", page);
  assert.equal(runs, 0);
  approve(page);
  assert.match((await app.call(2)).prompt, /a bear/);
  (await app.call(2)).say("a").end();
  await app.shows("A | tool-camera:output-available a | ready", page);
  assert.equal(runs, 1);
});

Deno.test("a tool's output can contain NaN, as null", async () => {
  await using app = new App({
    answer: () =>
      ReadableStream.from(
        [
          { type: "start", messageMetadata: { cost: NaN } },
          { type: "tool-input-available", toolCallId: "1", toolName: "mean", input: {} },
          { type: "tool-output-available", toolCallId: "1", output: { mean: NaN } },
        ] as const,
      ),
  });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  await app.shows("A | tool-mean:output-available | ready", page);
  assert.match(JSON.stringify(page.view.messages), /"output":\{"mean":null\}/);
});

Deno.test("an event with NaN is stored with null", async () => {
  const { ursula, requests } = clientOf([stored()]);
  const message = { id: "a", role: "assistant" as const, parts: [], metadata: { cost: NaN } };
  const event = { type: "change" as const, id: "1", messages: [message] };
  assert.ok(await appendTo(ursula.stream("a/b"), EMPTY, event));
  assert.match(await requests[0]?.text() ?? "", /"cost":null/);
});

Deno.test("an answer that names a used id gets another one, also while it runs", async () => {
  await using app = new App({
    async *answer({ messages }) {
      yield* [{ type: "start", messageId: "same" } as const, ...TEA];
      if (messages.length > 1) await new Promise(() => {});
    },
  });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  page.sendMessage({ text: "B" });
  await app.shows("A | Tea | B | Tea | streaming", page);
  const ids = page.view.messages.map(({ id }) => id);
  assert.deepEqual([ids[1], new Set(ids).size], ["same", 4]);
  await page.stop();
  assert.deepEqual(page.view.messages.map(({ id }) => id), ids);
});

Deno.test("a page that is behind can regenerate an answer by the id with which it began", async () => {
  let answers = 0;
  await using app = new App({
    answer: () => ReadableStream.from([{ type: "start", messageId: `a${++answers}` }, ...TEA]),
  });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  const seen = (await readChat(app.ursula, app.stream)).attempt?.id;
  await app.post({ type: "regenerate", id: "again", messageId: seen, seen });
  await eventually(() => page.view.messages[1]?.id === "a2", "the answer is replaced");
});

Deno.test("sendMessage() without a message answers a question that the backend has added", async () => {
  await using app = new App();
  await app.start().setMessages(app.stream, [messageOf("user", "A")]);
  const page = await app.open();
  page.sendMessage();
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready", page);
});

Deno.test("a question is stored if the chat is restored while its append is retried", async () => {
  let restore: (() => Promise<void>) | undefined;
  const ursula: Ursula = new Ursula(api.url, {
    async fetch(url, init) {
      if (!restore || init?.method !== "POST") return await fetch(url, init);
      await restore();
      restore = undefined;
      throw new TypeError("down");
    },
  });
  await using app = new App({ ursula, answer: () => ReadableStream.from(TEA) });
  await app.start({ ursula }).setMessages(app.stream, [messageOf("assistant", "Hi")]);
  restore = await app.backUp();
  const change = { type: "question", id: "a", message: messageOf("user", "A") };
  assert.equal((await app.post(change)).status, 200);
  await app.shows("Hi | A | Tea | ready");
});

Deno.test("an approved tool is left to the page if the provider misses its result", async () => {
  const call = { toolCallId: "c", toolName: "camera" };
  await using app = new App({
    // Early versions of the SDK don't notice the missing result themselves.
    answer: ({ messages }) => ({
      async *toUIMessageStream({ onError }) {
        if (messages.length > 1) yield { type: "error", errorText: onError({ statusCode: 400 }) };
        yield { type: "tool-input-available", ...call, input: {} };
        yield { type: "tool-approval-request", ...call, approvalId: "a" };
      },
    }),
  });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  approve(page);
  await app.shows("A | tool-camera:input-available | ready", page);
});

Deno.test("a bucket's size limit doesn't cut a running answer", async () => {
  const bucket = `small-${crypto.randomUUID()}`, stream = `${bucket}/a`;
  await using app = new App({ streamOf: () => stream });
  await app.ursula.bucket(bucket).create({ maxBytes: 2_000 });
  const page = await app.open({ stream });
  const sent = page.sendMessage({ text: "A" }), call = await app.call(1);
  for (let count = 0; count < 300; count++) call.say("a");
  const isWhole = () => JSON.stringify(page.view.messages).includes("a".repeat(300));
  await eventually(isWhole, "the page has all words");
  // Retention has had its turn once it has cut a later stream.
  const other = app.ursula.stream(`${bucket}/other`);
  await other.create();
  for (const text of "bc") await other.append(text.repeat(3_000));
  await eventually(async () => (await other.last(2)).messages.length === 1, "retention runs");
  call.end();
  await sent;
  assert.ok(isWhole());
});
