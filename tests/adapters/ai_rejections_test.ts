/** What the model gets after it has failed: nothing that it rejects, and all the rest. */

import assert from "node:assert/strict";
import { APICallError, type UIMessage, type UIMessageChunk } from "ai";
import type { Answer } from "../../adapters/ai.ts";
import type { ChatEvent, Ending } from "../../adapters/ai/log.ts";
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

for (const [form, hasStatus, fail] of FORMS) {
  /** The provider rejects `X`, and is down while `O` is the newest question. */
  const promptsFor = async (questions: string, outageStatus = 503): Promise<string[]> => {
    const prompts: string[] = [];
    await using app = new App({
      answer({ messages }) {
        const prompt = messages.filter(({ role }) => role === "user").map(({ id }) => id[0]).join(
          "",
        );
        prompts.push(prompt);
        if (prompt.endsWith("O")) return fail(outageStatus);
        return prompt.includes("X")
          ? fail(400)
          : ReadableStream.from([STATUS, { type: "start-step" }, ...TEA]);
      },
    });
    const page = await app.open();
    for (const [at, text] of [...questions].entries()) {
      await page.sendMessage(messageOf("user", text + at));
      if ("XO".includes(text)) continue;
      assert.deepEqual(page.view.messages.at(-1)?.parts.map(({ type }) => type), [
        "data-status",
        "step-start",
        "text",
      ]);
    }
    return prompts;
  };

  Deno.test(`after a rejection through ${form}, the next question works`, async () => {
    assert.deepEqual(await promptsFor("AXBC"), [
      "A",
      "AX",
      ...hasStatus ? [] : ["AXB"],
      "AB",
      "ABC",
    ]);
  });

  Deno.test(`a rejection through ${form} keeps what the provider has accepted`, async () => {
    assert.equal((await promptsFor("OAXBC")).at(-1), "OABC");
  });

  Deno.test(`after an outage through ${form}, its questions stay in the prompt`, async () => {
    assert.deepEqual((await promptsFor("OOAB")).slice(-2), ["OOA", "OOAB"]);
  });

  if (!hasStatus) continue;
  Deno.test(`after 429 through ${form}, its questions stay in the prompt`, async () => {
    assert.deepEqual(await promptsFor("OOA", 429), ["O", "OO", "OOA"]);
  });
}

Deno.test("a reminder doesn't keep a rejected question in the prompt", async () => {
  await using app = new App();
  const page = await app.open();
  for (const [at, status] of [503, 400].entries()) {
    const sent = page.sendMessage({ text: `Q${at}` });
    (await app.call(at + 1)).fail(failure(status));
    await sent;
    await app.start().addMessage(app.stream, messageOf("assistant", `R${at}`));
  }
  page.sendMessage({ text: "Q2" });
  assert.deepEqual((await app.call(3)).prompt.match(/[QR]\d/g), ["R0", "R1", "Q2"]);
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

Deno.test("a route that writes its own texts gets past a rejection", async () => {
  await using app = new App({
    async *answer({ messages }) {
      yield* [{ type: "start" } as const, ...TEA];
      if (messages.at(-1)?.id === "/") return;
      if (messages.some(({ id }) => id === "X")) yield { type: "error", errorText: "No" };
      else yield* [{ type: "start-step" } as const, ...TEA];
    },
  });
  const page = await app.open();
  for (const text of "X/AB") await page.sendMessage(messageOf("user", text));
  await app.shows("X | Tea (failed) | / | Tea | A | Tea Tea | B | Tea Tea | ready", page);
});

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

/** What releases without `isRejected` have stored, and whether their prompts kept the question. */
const OLDER_LOGS: [string, boolean, ChatEvent[]][] = [
  ["rejection", false, [ASKED, ENDED]],
  ["repeated rejection", false, [ASKED, ENDED, REPEATED]],
  ["repeated rejection whose end has expired", false, [REPEATED]],
  ["outage", true, [ASKED, { ...ENDED, ending: { ...FAILED, isTemporary: true } }]],
  ["failure within an answer", true, [ASKED, { ...ENDED, message: answerOf("a0") }]],
  ["unclassified failure", true, [ASKED, { ...ENDED, attempt: undefined }]],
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
    (await app.open()).sendMessage({ text: "Q2" });
    const { prompt } = await app.call(1);
    assert.deepEqual(prompt.match(/Q\d/g), [...isKept ? ["Q0"] : [], "Q1", "Q2"]);
  });
}
