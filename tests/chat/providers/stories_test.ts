/** Fixed stories with the real provider packages. */

import assert from "node:assert/strict";
import { isToolUIPart } from "ai";
import { App, approve, messageOf, textOf } from "../../adapters/ai_app.ts";
import { eventually } from "../../http/expect.ts";
import { isLong } from "../../long.ts";
import type { Api } from "./api.ts";
import { APIS, type Plan, Service } from "./service.ts";

const NEVER = new Promise<void>(() => {});

/** Opens a chat whose provider follows the plans, and then answers with text. Checks it at the end. */
async function chatWith(api: Api, ...plans: Plan[]) {
  const stack = new AsyncDisposableStack(), { error } = console;
  // The handler logs planned failures.
  console.error = () => {};
  stack.defer(() => void (console.error = error));
  const service = stack.use(new Service(api, () => plans.shift() ?? { blocks: ["text"] }));
  stack.defer(() => service.check());
  const app = stack.use(new App({ answer: (question) => service.answer(question) }));
  const page = await app.open();
  return {
    app,
    page,
    service,
    ask: (text: string) => page.sendMessage({ text }),
    prompt: () => service.requests.at(-1) ?? "",
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const [name, api] of Object.entries(APIS)) {
  Deno.test(`${name}: a chat goes on after Stop, with the words so far`, async () => {
    await using chat = await chatWith(api(), { blocks: ["reasoning", "text"], fault: NEVER });
    chat.ask("One");
    await eventually(() => textOf(chat.page).includes("text id1"), "the answer has begun");
    await chat.page.stop();
    await chat.ask("Two");
    assert.match(chat.prompt(), /One.*text id1.*Two/);
  });

  Deno.test(`${name}: a chat goes on wherever a response breaks off`, async () => {
    const blocks = ["reasoning", "search", "reasoning", "text", "lookup", "mcp"] as const;
    for (let at = 0, count = 1; at < count; at += isLong ? 1 : 5) {
      const cut = (length: number) => (count = length, at);
      const plan: Plan = { blocks, fault: "error", cut };
      await using chat = await chatWith(api(), plan, plan, { blocks: ["reasoning", "lookup"] });
      for (const text of ["One", "Two"]) await chat.ask(text);
      await chat.page.retry();
      await chat.ask("Three");
      assert.match(chat.prompt(), /One.*Two.*Three/);
    }
  });

  Deno.test(`${name}: a reminder and a greeting can be regenerated`, async () => {
    await using chat = await chatWith(api(), { blocks: ["reasoning", "lookup"] });
    for (const messageId of ["Hello", "Tea"]) {
      await chat.app.start().addMessage(chat.app.stream, messageOf("assistant", messageId));
      await eventually(() => textOf(chat.page).includes(messageId), "the page shows it");
      await chat.page.regenerate({ messageId });
      assert.match(textOf(chat.page), /text id\d \| ready$/);
    }
  });

  Deno.test(`${name}: an approved tool that never ran is reported as such`, async () => {
    await using chat = await chatWith(api(), { blocks: ["refund", "refund"] });
    await chat.ask("Refund");
    approve(chat.page);
    await chat.ask("Only that one");
    assert.deepEqual(chat.service.runs, []);
    for (const told of [chat.prompt(), JSON.stringify(chat.page.view.messages)]) {
      assert.match(told, /did not run/);
      assert.doesNotMatch(told, /may have run/);
    }
  });

  Deno.test(`${name}: an answer with nothing to show has failed`, async () => {
    await using chat = await chatWith(api(), { blocks: [] }, { blocks: ["blank"] });
    for (const text of ["One", "Two"]) {
      await chat.ask(text);
      assert.match(textOf(chat.page), /\(failed\) \| error$/);
    }
  });

  Deno.test(`${name}: an answer at the token limit is truncated, but complete`, async () => {
    await using chat = await chatWith(api(), { blocks: ["text", "reasoning"], hitsLimit: true });
    for (const text of ["One", "Two"]) await chat.ask(text);
    const { messages, truncated, endings } = (await chat.app.open()).view;
    const messageId = messages[1]?.id;
    assert.deepEqual([truncated, endings.size], [new Set([messageId]), 0]);
    await chat.page.regenerate({ messageId });
    assert.deepEqual(chat.page.view.truncated, new Set());
  });

  Deno.test(`${name}: an outage doesn't advise an edit`, async () => {
    const plans: Plan[] = [
      { blocks: [], fault: 529 },
      { blocks: [], fault: 429 },
      { blocks: [], fault: "error" },
      { blocks: [], fault: "reset" },
      { blocks: ["text"], fault: "reset" },
    ];
    await using chat = await chatWith(api(), ...plans);
    for (const plan of plans) {
      await chat.ask("Hello?");
      assert.doesNotMatch(
        chat.page.view.error?.message ?? assert.fail("it fails"),
        /edit/,
        JSON.stringify(plan),
      );
    }
  });

  if (name === "OpenAI Chat") continue;
  Deno.test(`${name}: a retry keeps the provider's call and the question`, async () => {
    await using chat = await chatWith(api(), { blocks: ["search", "text"], fault: NEVER });
    chat.ask("Sencha");
    await eventually(() => textOf(chat.page).includes("text id1"), "the search has ended");
    await chat.page.stop();
    await chat.page.retry();
    assert.match(chat.prompt(), /Sencha.*found\.test/);
    assert.match(textOf(chat.page), /^Sencha \| \S+:output-available\s+text id2 \| ready$/);
    await chat.ask("Matcha");
    assert.match(chat.prompt(), /Sencha.*found\.test.*Matcha/);
  });
}

for (const approved of [true, false]) {
  Deno.test(`an MCP call that is ${approved ? "approved runs once" : "denied never runs"}, despite a retry`, async () => {
    const plans: Plan[] = [{ blocks: ["reasoning", "mcp"] }, { blocks: ["text"], fault: "error" }];
    await using chat = await chatWith(APIS["OpenAI Responses"](), ...plans);
    await chat.ask("Order");
    approve(chat.page, approved);
    await eventually(() => chat.page.view.status === "error", "the answer fails");
    await chat.page.retry();
    await chat.ask("Thanks");
    assert.equal(chat.service.runs.length, Number(approved));
    const call = chat.page.view.messages[1]?.parts.findLast(isToolUIPart);
    assert.equal(call?.state, approved ? "output-available" : "output-denied");
  });
}

for (const name of ["OpenAI Responses", "Anthropic"] as const) {
  Deno.test(`${name}: a chat in which a retry of 0.7.0 has failed recovers`, async () => {
    await using chat = await chatWith(APIS[name]());
    const isClaude = name === "Anthropic";
    const providerMetadata = isClaude
      ? { anthropic: { signature: "s" } }
      : { openai: { itemId: "rs_lost" } };
    const output = [{
      type: "web_search_result",
      url: "found.test",
      title: "",
      pageAge: null,
      encryptedContent: "x",
    }];
    const parts = [
      { type: "step-start" },
      { type: "reasoning", text: "Hm", state: "done", providerMetadata },
      {
        type: "tool-web_search",
        toolCallId: "lost",
        providerExecuted: true,
        state: "output-available",
        input: {},
        output,
      },
    ];
    const message = { id: "a", role: "assistant", parts },
      attempt = { id: "a", key: "k", beatMs: 2_500 };
    const verdict = isClaude ? { isRejected: true, omitted: ["Sencha"] } : { isTemporary: true };
    const log = chat.app.ursula.stream(chat.app.stream);
    await log.create();
    await log.appendBatch([
      { type: "change", id: "a", messages: [messageOf("user", "Sencha"), message], attempt },
      { type: "end", message, ending: { reason: "failed", text: "No", ...verdict }, attempt },
    ]);
    const page = await chat.app.open();
    await page.retry();
    assert.deepEqual([page.view.error, page.view.omitted], [undefined, new Set()]);
    assert.match(
      chat.prompt(),
      isClaude ? /Sencha.*web_search_tool_result/ : /Sencha.*found\.test/,
    );
  });
}

Deno.test("only answer() gets the added user turn, with the question's metadata", async () => {
  const admitted: string[] = [], metadata: unknown[] = [];
  await using service = new Service(Object.values(APIS)[0]!(), () => ({ blocks: ["text"] }));
  await using app = new App({
    admit: ({ messages }) => void admitted.push(JSON.stringify(messages)),
    answer(question) {
      metadata.push(question.messages.at(-1)?.metadata);
      return service.answer(question);
    },
  });
  const page = await app.open();
  await page.sendMessage({ text: "One", metadata: { model: "small" } });
  await app.start().addMessage(app.stream, messageOf("assistant", "Tea"));
  await eventually(() => textOf(page).includes("Tea"), "the page shows it");
  await page.regenerate({ messageId: "Tea" });
  assert.match(service.requests.at(-1) ?? "", /Continue\./);
  assert.deepEqual(admitted.map((json) => json.includes("Continue.")), [false, false]);
  assert.deepEqual(metadata, [{ model: "small" }, { model: "small" }]);
});
