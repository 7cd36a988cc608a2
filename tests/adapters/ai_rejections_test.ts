/** What the model gets after it has failed: nothing that it rejects, and all the rest. */

import assert from "node:assert/strict";
import {
  APICallError,
  type UIMessage,
  type UIMessageChunk,
  UnsupportedModelVersionError,
} from "ai";
import type { Answer, ChatSession } from "../../adapters/ai.ts";
import type { ChatEvent, Ending } from "../../adapters/ai/log.ts";
import { eventually } from "../http/expect.ts";
import { App, approve, messageOf, TEA } from "./ai_app.ts";

const STATUS: UIMessageChunk = { type: "data-status", data: "thinking" };

function failure(statusCode: number): Error {
  return new APICallError({ message: "no", url: "", requestBodyValues: {}, statusCode });
}

/** The ways in which `answer()` can fail, and whether they show the status. */
const FORMS: [string, boolean, (status: number) => Answer | Promise<Answer>][] = [
  ["an error with a status", true, (status) => Promise.reject(failure(status))],
  ["a response", true, (status) => new Response("No", { status })],
  ["a plain error", false, () => Promise.reject(new Error("?"))],
  ["a chunk", false, () => ReadableStream.from([STATUS, { type: "error", errorText: "No" }])],
];

function omittedIn({ view }: ChatSession): string {
  return [...view.omitted].sort().join();
}

for (const [form, hasStatus, fail] of FORMS) {
  /** The provider rejects `X`, and is down while `O` is the newest question. */
  const play = async (questions: string, outageStatus = 503) => {
    const prompts: string[] = [];
    await using app = new App({
      answer({ messages }) {
        const prompt = messages.map(({ id, role }) => role === "user" ? id[0] : "").join("");
        prompts.push(prompt);
        if (prompt.endsWith("O")) return fail(outageStatus);
        return prompt.includes("X") ? fail(400) : ReadableStream.from(TEA);
      },
    });
    const page = await app.open();
    for (const [at, text] of [...questions].entries()) {
      await page.sendMessage(messageOf("user", text + at));
    }
    assert.equal(omittedIn(await app.open()), omittedIn(page));
    return { prompts, omitted: omittedIn(page), error: page.view.error?.message };
  };

  Deno.test(`after an outage through ${form}, its questions stay in the prompt`, async () => {
    for (const status of [429, 503]) {
      const expected = { prompts: ["O", "OO", "OOA"], omitted: "", error: undefined };
      assert.deepEqual(await play("OOA", status), expected);
    }
  });

  if (hasStatus) {
    Deno.test(`a rejection through ${form} leaves out and marks one question`, async () => {
      const prompts = ["O", "OX", "OX", "OA"];
      assert.deepEqual(await play("OXXA"), { prompts, omitted: "X1,X2", error: undefined });
    });
  } else {
    Deno.test(`a failure through ${form} changes no prompt, and repeated ones advise an edit`, async () => {
      assert.doesNotMatch(`${(await play("AX")).error}`, /edit/);
      const { prompts, omitted, error } = await play("AXB");
      assert.deepEqual([prompts, omitted], [["A", "AX", "AXB"], ""]);
      assert.match(`${error}`, /keeps failing.*editing/);
    });
  }
}

Deno.test("a retry sends its question again, and earlier marks stay", async () => {
  await using app = new App();
  const page = await app.open();
  for (const [at, status] of [400, 503, 422].entries()) {
    const sent = page.sendMessage(messageOf("user", `Q${at}`));
    (await app.call(at + 1)).fail(failure(status));
    await sent;
    await app.start().addMessage(app.stream, messageOf("assistant", `R${at}`));
  }
  await eventually(() => page.view.messages.at(-1)?.id === "R2", "the page has the reminders");
  assert.equal(omittedIn(page), "Q0,Q2");
  page.retry();
  assert.equal(omittedIn(page), "Q0");
  assert.deepEqual((await app.call(4)).prompt.match(/[QR]\d/g), ["R0", "Q1", "R1", "Q2"]);
  (await app.call(4)).fail(failure(400));
  await eventually(
    () => /editing/.test(`${page.view.error}`),
    "the second failure advises an edit",
  );
  page.sendMessage({ text: "Q0 again", messageId: "Q0" });
  assert.match((await app.call(5)).prompt, /Q0 again/);
  assert.equal(omittedIn(page), "");
});

Deno.test("a mark outlasts retries that end before any output", async () => {
  await using app = new App();
  const page = await app.open();
  const ends = [
    () => app.calls[0]?.fail(failure(400)),
    () => app.calls[1]?.fail(failure(503)),
    () => page.stop(),
    () => app.calls[3]?.say("Tea").fail(failure(503)),
  ];
  const marks: string[] = [];
  for (const [at, end] of ends.entries()) {
    const sent = at === 0 ? page.sendMessage(messageOf("user", "Q")) : page.retry();
    assert.match((await app.call(at + 1)).prompt, /"Q"/);
    await Promise.all([end(), sent]);
    marks.push(omittedIn(page));
  }
  assert.deepEqual(marks, ["Q", "Q", "Q", ""]);
});

Deno.test("removing a rejected question marks no other", async () => {
  await using app = new App();
  const page = await app.open();
  for (const [at, status] of [503, 400].entries()) {
    const sent = page.sendMessage(messageOf("user", `Q${at}`));
    (await app.call(at + 1)).fail(failure(status));
    await sent;
  }
  await app.start().setMessages(app.stream, (all) => all.filter((_, at) => at === 0 || at === 3));
  page.sendMessage(messageOf("user", "Q1"));
  assert.deepEqual((await app.call(3)).prompt.match(/Q\d/g), ["Q0", "Q1"]);
});

const FILTERED: UIMessageChunk = { type: "finish", finishReason: "content-filter" };
const STEP: UIMessageChunk = { type: "start-step" };
const RESULT: UIMessageChunk[] = [
  { type: "tool-input-available", toolCallId: "1", toolName: "search", input: {} },
  { type: "tool-output-available", toolCallId: "1", output: "found" },
];
const OUTDATED = new UnsupportedModelVersionError({ version: "v1", provider: "", modelId: "" });

/** The chunks of an attempt, the error that follows them, and what is left out afterwards. */
const ATTEMPTS: [string, UIMessageChunk[], Error | undefined, "question" | "result" | "nothing"][] =
  [
    ["a content filter", [STEP, FILTERED], undefined, "question"],
    [
      "a content filter after the app's text",
      [STATUS, ...TEA, STEP, FILTERED],
      undefined,
      "question",
    ],
    ["a content filter after a tool", [STEP, ...RESULT, STEP, FILTERED], undefined, "result"],
    ["a content filter within an answer", [STEP, ...TEA, FILTERED], undefined, "nothing"],
    ["400 within an answer", [STEP, ...TEA], failure(400), "question"],
    ["413 after a tool", [STEP, ...RESULT, STEP, ...TEA], failure(413), "result"],
    ["an outdated provider", [], OUTDATED, "nothing"],
  ];

for (const [what, chunks, error, left] of ATTEMPTS) {
  Deno.test(`${what} leaves out ${left}`, async () => {
    const prompts: string[] = [];
    await using app = new App({
      async *answer({ messages }) {
        if (prompts.push(JSON.stringify(messages)) > 1) return yield* TEA;
        yield* chunks;
        if (error) throw error;
      },
    });
    const page = await app.open();
    for (const text of ["Q0", "Q1"]) await page.sendMessage(messageOf("user", text));
    const answerId = page.view.messages[1]?.id;
    assert.equal(omittedIn(page), { question: "Q0", result: answerId, nothing: "" }[left]);
    assert.equal(prompts[1]?.includes("Q0"), left !== "question");
    assert.equal(prompts[1]?.includes("can't be shown"), left === "result");
    assert.doesNotMatch(`${prompts[1]}`, /found/);
  });
}

Deno.test("a tool's own 400 is no rejection", async () => {
  await using app = new App();
  const page = await app.open();
  app.bank = Promise.reject(failure(400));
  app.bank.catch(() => {});
  const sent = page.sendMessage({ text: "A" });
  (await app.call(1)).use("pay").end("tool-calls");
  await sent;
  approve(page);
  (await app.call(2)).end("error");
  await app.shows("A | tool-pay:output-error (failed) | error", page);
  assert.equal(omittedIn(page), "");
});

for (const [status, result] of [[400, /tool has run/], [503, /"paid"/]] as const) {
  Deno.test(`after ${status} for a tool's result, the next prompt has ${result}`, async () => {
    await using app = new App();
    const page = await app.open();
    const sent = page.sendMessage({ text: "A" });
    (await app.call(1)).use("pay").end("tool-calls");
    await sent;
    approve(page);
    (await app.call(2)).fail(failure(status));
    page.sendMessage({ text: "B" });
    assert.match((await app.call(3)).prompt, result);
  });
}

for (const tool of ["pay", "locate"]) {
  Deno.test(`a rejected ${tool === "pay" ? "reason" : "tool error"} leaves the prompt`, async () => {
    await using app = new App();
    const page = await app.open();
    const sent = page.sendMessage({ text: "A" });
    (await app.call(1)).use(tool).end("tool-calls");
    await sent;
    const { approval } = Object(page.view.messages[1]?.parts.at(-1));
    if (approval) {
      page.addToolApprovalResponse({ id: approval.id, approved: false, reason: "rude" });
    } else page.addToolOutput({ tool, toolCallId: tool, state: "output-error", errorText: "rude" });
    assert.match((await app.call(2)).prompt, /rude/);
    (await app.call(2)).fail(failure(400));
    page.sendMessage({ text: "B" });
    assert.doesNotMatch((await app.call(3)).prompt, /rude/);
  });
}

const FAILED: Ending = { reason: "failed", text: "No" };
const NO_ANSWER: UIMessage = { id: "a0", role: "assistant", parts: [] };
const ASKED: ChatEvent = {
  type: "change",
  id: "0",
  messages: [messageOf("user", "Q0"), NO_ANSWER],
};
const ENDED: ChatEvent & { type: "end" } = {
  type: "end",
  message: NO_ANSWER,
  ending: FAILED,
  attempt: { id: "0", key: "0", beatMs: 1_000 },
};
const REPEATED: ChatEvent = { ...ASKED, id: "again", from: "Q0", endings: [["a0", FAILED]] };

function answerOf(id: string): UIMessage {
  return { id, role: "assistant", parts: [{ type: "step-start" }, { type: "text", text: "Tea" }] };
}

const SECOND_CALL: ChatEvent[] = [
  { type: "change", id: "2", messages: [messageOf("user", "B"), { ...NO_ANSWER, id: "b" }] },
  { type: "end", message: answerOf("b"), rejected: ["a0"] },
];

/** What older releases have stored, and whether their prompts kept the question. */
const OLDER_LOGS: [string, boolean, ChatEvent[]][] = [
  ["rejection", false, [ASKED, ENDED]],
  ["repeated rejection", false, [ASKED, ENDED, REPEATED]],
  ["repeated rejection whose end has expired", false, [REPEATED]],
  ["outage", true, [ASKED, { ...ENDED, ending: { ...FAILED, isTemporary: true } }]],
  ["failure within an answer", true, [ASKED, { ...ENDED, message: answerOf("a0") }]],
  ["unclassified failure", true, [ASKED, { ...ENDED, attempt: undefined }]],
  ["suspect", false, [
    ASKED,
    { ...ENDED, ending: { ...FAILED, isRejected: false } },
    ...SECOND_CALL,
  ]],
  ["repeated unclassified failure", true, [ASKED, { ...ENDED, attempt: undefined }, REPEATED]],
];

for (const [what, isKept, events] of OLDER_LOGS) {
  Deno.test(`an older release's ${what} ${isKept ? "keeps" : "hides"} its question`, async () => {
    await using app = new App();
    const log = app.ursula.stream<ChatEvent>(app.stream);
    await log.create();
    await log.appendBatch([
      ...events,
      { type: "change", id: "1", messages: [messageOf("user", "Q1"), answerOf("a1")] },
    ]);
    const page = await app.open();
    assert.equal(omittedIn(page), isKept ? "" : "Q0");
    page.sendMessage({ text: "Q2" });
    const { prompt } = await app.call(1);
    assert.deepEqual(prompt.match(/Q\d/g), [...isKept ? ["Q0"] : [], "Q1", "Q2"]);
  });
}

for (const isOlderRetry of [false, true]) {
  Deno.test(`a question before a rejection of 0.6.0 ${isOlderRetry ? "returns with its" : "stays out after a"} retry`, async () => {
    await using app = new App();
    const log = app.ursula.stream<ChatEvent>(app.stream), second = { ...NO_ANSWER, id: "a1" };
    await log.create();
    await log.appendBatch([
      ASKED,
      { ...ENDED, ending: { ...FAILED, isTemporary: true } },
      { type: "change", id: "1", messages: [messageOf("user", "Q1"), second] },
      { type: "end", message: second, ending: { ...FAILED, isRejected: true } },
    ]);
    const page = await app.open();
    assert.equal(omittedIn(page), "Q0,Q1");
    if (isOlderRetry) {
      const attempt = { id: "2", key: "2", beatMs: 1_000 };
      await log.appendBatch([
        { type: "change", id: "2", from: "a1", messages: [second], attempt },
        { type: "end", message: answerOf("a1"), attempt },
      ]);
    } else {
      page.retry();
      (await app.call(1)).say("Tea").end();
    }
    await app.shows("Q0 | (failed) | Q1 | Tea | ready", page);
    assert.equal(omittedIn(page), isOlderRetry ? "" : "Q0");
  });
}
