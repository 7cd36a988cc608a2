/**
 * `@ursula/adapters/ai` with the AI SDK, without a browser. `tests/chat/` runs it in React.
 */

import assert from "node:assert/strict";
import { createUIMessageStreamResponse, type UIMessage, type UIMessageChunk } from "ai";
import { type ChatSession, readChat } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";
import {
  api,
  App,
  approve,
  type Finish,
  gatedClient,
  messageOf,
  question,
  TEA,
  textOf,
  type ToolCall,
} from "./ai_app.ts";

Deno.test("an answer goes on when its page leaves, and all pages show it", async () => {
  const ends: string[] = [];
  await using app = new App({ onEnd: ({ stream }) => ends.push(stream) });
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "Hi" });
  app.leave(page);
  const call = await app.call(1);
  await app.shows("Hi | submitted", phone);
  call.say("Hel");
  await app.shows("Hi | Hel | streaming", phone);
  call.say("lo").end();
  await app.shows("Hi | Hello | ready", phone);
  await eventually(() => ends.length > 0, "onEnd() is called");
  assert.deepEqual([ends, app.calls.length], [[app.stream], 1]);
  const prefix = app.stream.replace("chats/", "");
  const streams = await Array.fromAsync(app.ursula.bucket("chats").streams({ prefix }));
  assert.equal(streams.length, 1, "the stream of the answer is deleted");
});

Deno.test("a page that returns doesn't show the part of the answer that it left", async () => {
  await using app = new App();
  const page = await app.open();
  page.sendMessage({ text: "A" });
  const call = (await app.call(1)).say("a");
  await app.shows("A | a | streaming", page);
  app.leave(page);
  call.say("b").end();
  await app.shows("A | ab | ready");
  using leave = new DisposableStack();
  leave.defer(page.subscribe(() => {}));
  await app.shows("A | ab | ready", page);
});

Deno.test("stop() reaches a model in another process, and keeps its words", async () => {
  await using app = new App();
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "Hi" });
  const call = (await app.call(1)).say("Hel");
  await app.shows("Hi | Hel | streaming", phone);
  app.backend = app.start();
  await phone.stop();
  await eventually(() => !!call.signal?.aborted, "the model is stopped");
  await app.shows("Hi | Hel (stopped) | ready", page, phone);

  page.sendMessage({ text: "Oops" });
  await page.stop();
  await app.shows("Hi | Hel (stopped) | Oops | (stopped) | ready", page, phone);
});

Deno.test("questions during an answer wait for their turn, but stop() doesn't", async () => {
  await using app = new App();
  const page = await app.open();
  page.sendMessage({ text: "A" });
  page.sendMessage({ text: "B" });
  (await app.call(1)).say("a");
  await eventually(() => textOf(page) === "A | a | B | streaming", "both questions are shown");
  page.stop();
  (await app.call(2)).say("b").end();
  await app.shows("A | a (stopped) | B | b | ready", page);
});

Deno.test("regenerating and editing replace what follows, once", async () => {
  await using app = new App();
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready", page, phone);
  page.regenerate();
  phone.regenerate();
  const second = (await app.call(2)).say("again");
  await app.shows("A | again | streaming", page, phone);
  phone.sendMessage({ text: "B", messageId: phone.view.messages[0]?.id });
  (await app.call(3)).say("b").end();
  await app.shows("B | b | ready", page, phone);
  assert.ok(second.signal?.aborted);
  assert.equal(app.calls.length, 3);
  assert.doesNotMatch((await app.call(3)).prompt, /"A"|again/);
});

Deno.test("a page that is out of date removes and stops nothing", async () => {
  await using app = new App();
  await app.post(question("A"));
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready");
  await app.post(question("B"));
  const late = [{ type: "stop" }, { type: "regenerate", messageId: "A" }];
  for (const change of [...late, { ...question("A"), type: "edit" }]) {
    const response = await app.post({ ...change, id: "late", seen: "A" });
    assert.deepEqual(await response.json(), { result: "outdated" });
  }
  await app.shows("A | a | B | submitted");
});

Deno.test("a request that is repeated asks the model once", async () => {
  await using app = new App();
  await Promise.all([1, 2, 3].map(() => app.post(question("A"))));
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready");
  await app.post(question("A"));

  const { backend } = app;
  app.backend = async (request) => {
    await backend(request);
    app.backend = backend;
    throw new TypeError("the response is lost");
  };
  const page = await app.open();
  page.sendMessage({ text: "B" });
  (await app.call(2)).say("b").end();
  await app.shows("A | a | B | b | ready", page);
  assert.equal(app.calls.length, 2);
});

Deno.test("an answer that fails, breaks off or is empty shows that, and can be retried", async () => {
  await using app = new App();
  const page = await app.open();
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").fail();
  await app.shows("A | a (failed) | error", page);
  assert.equal(page.view.error?.message, "Something has gone wrong.");
  page.retry();
  (await app.call(2)).say("b").breakOff();
  await app.shows("A | b (interrupted) | error", page);
  page.regenerate();
  (await app.call(3)).end();
  await app.shows("A | (failed) | error", page);
  page.sendMessage({ text: "B" });
  (await app.call(4)).say("b").end();
  await app.shows("A | (failed) | B | b | ready", page);
});

Deno.test("an approved tool runs once, even if its answer fails and is retried", async () => {
  await using app = new App();
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "Pay" });
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("Pay | tool-pay:approval-requested | ready", page, phone);
  approve(page);
  approve(phone);
  (await app.call(2)).say("Do").fail();
  await app.shows("Pay | tool-pay:output-available Do (failed) | error", page, phone);
  phone.retry();
  (await app.call(3)).say("Done").end();
  await app.shows("Pay | tool-pay:output-available Done | ready", page, phone);
  assert.deepEqual([app.payments, app.calls.length], [1, 3]);
});

Deno.test("an approval that comes second doesn't hold up the next change of its page", async () => {
  await using app = new App();
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "Pay" });
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("Pay | tool-pay:approval-requested | ready", page, phone);
  approve(page);
  approve(phone);
  (await app.call(2)).say("Do");
  await app.shows("Pay | tool-pay:output-available Do | streaming", page, phone);
  phone.sendMessage({ text: "No", messageId: phone.view.messages[0]?.id });
  await app.shows("No | submitted", page, phone);
});

Deno.test("a late output isn't taken for that of the next call with the same id", async () => {
  await using app = new App();
  const [page, phone] = [await app.open(), await app.open()];
  page.sendMessage({ text: "Go" });
  (await app.call(1)).use("locate").end("tool-calls");
  await app.shows("Go | tool-locate:input-available | ready", page, phone);
  for (const one of [page, phone]) {
    one.addToolOutput({ tool: "locate", toolCallId: "locate", output: "Oslo" });
  }
  (await app.call(2)).use("locate").end("tool-calls");
  const both = "Go | tool-locate:output-available tool-locate:input-available";
  await app.shows(`${both} | ready`, page, phone);
  assert.equal(app.calls.length, 2);
});

Deno.test("a tool that was stopped without a result doesn't run again", async () => {
  await using app = new App();
  const bank = Promise.withResolvers<void>();
  app.bank = bank.promise;
  const page = await app.open();
  page.sendMessage({ text: "Pay" });
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("Pay | tool-pay:approval-requested | ready", page);
  approve(page);
  await eventually(() => app.payments === 1, "the tool runs");
  await page.stop();
  page.retry();
  (await app.call(2)).say("Please check").end();
  await app.shows("Pay | tool-pay:output-error Please check | ready", page);
  assert.equal(app.payments, 1);
  bank.resolve();
});

Deno.test("the model goes on when all tools in the page have their response", async () => {
  await using app = new App();
  let runs = 0;
  const page: ChatSession = await app.open({
    onToolCall({ toolCall: { toolName: tool, toolCallId } }: { toolCall: ToolCall }) {
      runs++;
      page.addToolOutput({ tool, toolCallId, output: "Oslo" });
    },
  });
  page.sendMessage({ text: "Go" });
  (await app.call(1)).use("locate").use("pay").end("tool-calls");
  await app.shows("Go | tool-locate:output-available tool-pay:approval-requested | ready", page);
  approve(page, false);
  (await app.call(2)).say("Fine").end();
  await app.shows("Go | tool-locate:output-available tool-pay:output-denied Fine | ready", page);
  assert.match((await app.call(2)).prompt, /Oslo/);
  assert.deepEqual([runs, app.payments, app.calls.length], [1, 0, 2]);
});

Deno.test("a question closes the tools that still wait", async () => {
  await using app = new App();
  const page = await app.open();
  page.sendMessage({ text: "Go" });
  (await app.call(1)).use("locate").use("pay").end("tool-calls");
  await app.shows("Go | tool-locate:input-available tool-pay:approval-requested | ready", page);
  page.sendMessage({ text: "No" });
  (await app.call(2)).say("Fine").end();
  await app.shows("Go | tool-locate:output-error tool-pay:output-denied | No | Fine | ready", page);
});

Deno.test("an answer is interrupted when its backend has gone", async () => {
  await using app = new App();
  let power = Promise.resolve();
  const back = Promise.withResolvers<void>();
  app.backend = app.start({ ursula: gatedClient(() => power), silenceMs: 200 });
  const page = await app.open();
  page.sendMessage({ text: "A" });
  const call = (await app.call(1)).say("a");
  await app.shows("A | a | streaming", page);
  power = back.promise;
  const next = app.backend = app.start();
  await app.shows("A | a (interrupted) | error", page);
  back.resolve();
  await eventually(
    () => !!call.signal?.aborted,
    "the old backend stops its model when it wakes up",
  );

  page.retry();
  (await app.call(2)).say("b");
  await app.shows("A | b | streaming", page);
  await next.close();
  await app.shows("A | b (interrupted) | error", page);
});

Deno.test("a check from another process leaves a silent model alone", async () => {
  await using app = new App({ silenceMs: 8_000 });
  await app.post(question("A"));
  app.backend = app.start();
  const response = await app.post({ type: "check", id: "c", seen: "A" });
  assert.deepEqual(await response.json(), { result: "outdated" });
  assert.ok((await readChat(app.ursula, app.stream)).isRunning);
});

Deno.test("deleting a chat stops its model, and the chat stays deleted", async () => {
  await using app = new App({ silenceMs: 200 });
  const page = await app.open();
  page.sendMessage({ text: "A" });
  const call = (await app.call(1)).say("a");
  await app.shows("A | a | streaming", page);
  await app.ursula.stream(app.stream).delete();
  await eventually(() => !!call.signal?.aborted, "the model is stopped");
  await app.shows("ready", page);
  const prefix = app.stream.replace("chats/", "");
  const left = () => Array.fromAsync(app.ursula.bucket("chats").streams({ prefix }));
  await eventually(async () => (await left()).length === 0, "no stream is left");
});

Deno.test("two requests with one question pass admit() with one id, and call the model once", async () => {
  const ids: string[] = [];
  await using app = new App({
    async admit({ changeId }) {
      ids.push(changeId);
      await eventually(() => ids.length === 2);
    },
  });
  const responses = await Promise.all([app.post(question("a")), app.post(question("a"))]);
  for (const response of responses) assert.deepEqual(await response.json(), { result: "stored" });
  (await app.call(1)).say("Tea").end();
  await app.shows("a | Tea | ready");
  assert.deepEqual([ids, app.calls.length], [["a", "a"], 1]);
});

Deno.test("admit() decides again if the chat is deleted before the question is stored", async () => {
  await using app = new App();
  const log = app.ursula.stream(app.stream);
  await log.create();
  app.backend = app.start({
    admit: async () => await log.delete() ? undefined : new Response("Deleted", { status: 410 }),
  });
  const response = await app.post(question("A"));
  assert.deepEqual([response.status, await response.text()], [410, "Deleted"]);
  assert.ok(!await log.info());
});

Deno.test("a page shows a restored chat, and doesn't report its old answers again", async () => {
  await using app = new App({ silenceMs: 200 });
  const ends: string[] = [];
  const onFinish = ({ isError }: { isError: boolean }) => ends.push(isError ? "error" : "done");
  const page = await app.open({ onFinish });
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").end();
  page.sendMessage({ text: "B" });
  const call = await app.call(2);
  const restore = await app.backUp();
  call.say("b").end();
  await app.shows("A | a | B | b | ready", page);

  await app.ursula.stream(app.stream).delete();
  await app.shows("ready", page);
  await restore();
  await app.shows("A | a | B | (interrupted) | error", page);
  assert.deepEqual(ends, ["done", "done", "error"]);
});

Deno.test("a tool in the page runs again if a restore has lost its output", async () => {
  await using app = new App();
  let runs = 0;
  const page = await app.open({ onToolCall: () => void runs++ });
  page.sendMessage({ text: "A" });
  (await app.call(1)).use("locate").end("tool-calls");
  await eventually(() => runs === 1, "the tool runs");
  const restore = await app.backUp();
  page.addToolOutput({ tool: "locate", toolCallId: "locate", output: "here" });
  (await app.call(2)).say("a").end();
  await app.shows("A | tool-locate:output-available a | ready", page);
  await restore();
  await eventually(() => runs === 2, "the tool runs again");
});

Deno.test("a question that was stored and is lost shows an error, and can be sent again", async () => {
  await using app = new App();
  const chat = app.start();
  await chat.setMessages(app.stream, [messageOf("assistant", "Hi")]);
  const page = await app.open();
  // The page reads a standby, which this question has never reached.
  app.backend = () => Promise.resolve(Response.json({ result: "stored" }));
  page.sendMessage({ text: "A" });
  await eventually(() => page.view.status !== "submitted", "the page stops waiting");
  assert.equal(textOf(page), "Hi | A | error");
  assert.match(`${page.view.error}`, /not saved.*restored/);
  app.backend = chat;
  page.retry();
  (await app.call(1)).say("a").end();
  await app.shows("Hi | A | a | ready", page);
});

Deno.test("a refused question stays in its page, and can be sent again", async () => {
  let isFull = true;
  const admit = () => isFull ? new Response("Wait a minute.", { status: 429 }) : undefined;
  await using app = new App({ admit });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  assert.deepEqual([textOf(page), page.view.error?.message], ["A | error", "Wait a minute."]);
  assert.equal(await app.ursula.stream(app.stream).info(), undefined);
  isFull = false;
  page.regenerate();
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready", page);
});

Deno.test("the backend refuses the chats of others, and messages that aren't a user's", async () => {
  await using app = new App({ maxBytes: 1_000 });
  const tool = { type: "tool-pay", toolCallId: "1", state: "input-available", input: {} } as const;
  const refusals: [number, Promise<Response>][] = [
    [403, app.post(question("A"), { cookie: "sam" })],
    [403, app.post(question("A"), { cookie: "" })],
    [403, app.post(question("A"), {}, `${app.stream}/x`)],
    [400, app.post(question("A"), {}, "chats/kim/..")],
    [415, app.post(question("A"), { "content-type": "text/plain" })],
    [400, app.post(question("A", { role: "system" }))],
    [400, app.post(question("A", { parts: [tool] }))],
    [400, app.post(question("A", { parts: [{ type: "file", mediaType: "a/b", url: "x" }] }))],
    [413, app.post(question("A", { metadata: "x".repeat(1_000) }))],
    [400, app.post({ type: "question", id: "A", message: null })],
    [400, app.post({ type: "approval", id: "A", approvalId: "1", approved: "no" })],
    [400, app.post({ type: "toString", id: "A" })],
  ];
  const statuses = await Promise.all(refusals.map(async ([, sent]) => (await sent).status));
  assert.deepEqual(statuses, refusals.map(([status]) => status));
  assert.equal(await app.ursula.stream(app.stream).info(), undefined);
});

Deno.test("onFinish and onError are called in each open page, for new answers only", async () => {
  await using app = new App();
  async function open(): Promise<[ChatSession, string[]]> {
    const heard: string[] = [];
    const page = await app.open({
      onError: ({ message }) => heard.push(message),
      onFinish({ message, messages, finishReason, isAbort, isError }: Finish) {
        heard.push(`${messages.indexOf(message)} ${finishReason} ${isAbort} ${isError}`);
      },
    });
    return [page, heard];
  }
  const [page, heard] = await open();
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").end("length");
  await app.shows("A | a | ready", page);
  const [phone, heardByPhone] = await open();
  page.sendMessage({ text: "B" });
  (await app.call(2)).fail();
  await app.shows("A | a | B | (failed) | error", page, phone);
  phone.retry();
  await app.call(3);
  await phone.stop();
  await eventually(
    () => heard.length >= 4 && heardByPhone.length >= 3,
    "both pages have heard all",
  );
  const later = ["Something has gone wrong.", "3 undefined false true", "3 undefined true false"];
  assert.deepEqual([heard, heardByPhone], [["1 length false false", ...later], later]);
});

for (const transient of [false, true]) {
  const what = transient ? "transient data parts" : "data parts";
  Deno.test(`onData gets all ${what} before onFinish, even in a page that is behind`, async () => {
    const data = [1, 2].map((data) => ({ type: "data-step" as const, data, transient }));
    const goesOn = Promise.withResolvers<void>();
    const answer = async function* () {
      yield* data.slice(0, 1);
      await goesOn.promise;
      yield* [...TEA, ...data.slice(1)];
    };
    await using app = new App({ answer });
    let network = Promise.resolve();
    async function open(ursula: Ursula): Promise<unknown[]> {
      const heard: unknown[] = [];
      const onFinish = () => heard.push("end");
      await app.open({ ursula, onData: ({ data }) => heard.push(data), onFinish });
      return heard;
    }
    const [live, behind] = [await open(app.ursula), await open(gatedClient(() => network))];
    const back = Promise.withResolvers<void>();
    network = back.promise;
    await app.post(question("A"));
    await eventually(() => live.length > 0, "the first part arrives during the answer");
    goesOn.resolve();
    await app.shows("A | Tea | ready");
    back.resolve();
    await eventually(() => live.includes("end") && behind.includes("end"), "onFinish is called");
    assert.deepEqual([live, behind], [[1, 2, "end"], [1, 2, "end"]]);
    const { messages } = await readChat(app.ursula, app.stream);
    assert.equal(JSON.stringify(messages).includes("data-step"), !transient);
  });
}

Deno.test("waitUntil gets all work that outlasts the request", async () => {
  const work: Promise<unknown>[] = [];
  let isReported = false;
  await using app = new App({
    waitUntil: (promise) => work.push(promise),
    onEnd: () => pause(50).then(() => isReported = true),
  });
  await app.post(question("A"));
  const frozen = (async () => {
    for (const promise of work) await promise;
    return isReported;
  })();
  (await app.call(1)).say("a").end();
  assert.ok(await frozen, "onEnd() has returned");
  await app.shows("A | a | ready");
});

Deno.test("answer() can return the response of a route for useChat()", async () => {
  const finish: UIMessageChunk = { type: "finish", messageMetadata: { tokens: 3 } };
  const responses = [
    createUIMessageStreamResponse({ stream: ReadableStream.from([...TEA, finish]) }),
    new Response("Sold out", { status: 402 }),
    new Response("Tea"),
  ];
  await using app = new App({
    answer: () => responses.shift() ?? assert.fail("asked too often"),
    errorText: String,
  });
  const page = await app.open();
  await page.sendMessage({ text: "A" });
  assert.equal(textOf(page), "A | Tea | ready");
  assert.deepEqual(page.view.messages[1]?.metadata, { tokens: 3 });
  for (const problem of [/402: Sold out/, /text\/plain.*toUIMessageStreamResponse/]) {
    await page.regenerate();
    assert.match(`${page.view.error}`, problem);
  }
});

Deno.test("setMessages() imports, deletes and clears messages in all pages", async () => {
  const endings: unknown[] = [];
  await using app = new App();
  const chat = app.backend = app.start({ onEnd: ({ ending }) => endings.push(ending?.reason) });
  const page = await app.open();
  const old = [messageOf("user", "Old"), messageOf("assistant", "old")];
  const add = () => chat.setMessages(app.stream, (messages) => messages.length ? messages : old);
  await Promise.all([add(), add()]);
  await app.shows("Old | old | ready", page);
  page.regenerate();
  (await app.call(1)).say("new").end();
  page.sendMessage({ text: "A" });
  const call = (await app.call(2)).say("a");
  await add();
  await app.shows("Old | new | A | a | streaming", page);

  await chat.setMessages(app.stream, (messages) => messages.slice(2));
  await app.shows("A | a (stopped) | ready", page);
  assert.deepEqual([call.signal?.aborted, endings], [true, [undefined, "stopped"]]);
  page.retry();
  assert.doesNotMatch((await app.call(3)).prompt, /Old/);
  await chat.setMessages(app.stream, []);
  await app.shows("ready", page);

  const [first] = old;
  for (const wrong of [[first, first], [{ ...first, id: "" }], [{ id: "1", content: "Hi" }]]) {
    await assert.rejects(chat.setMessages(app.stream, wrong as UIMessage[]), /id of its own/);
  }
});

Deno.test("a page goes on with a new client when its old one is refused", async () => {
  await using app = new App();
  const errors: unknown[] = [];
  let isExpired = false;
  const refusal = { error: { code: "unauthorized", message: "The token has expired." } };
  const ursula = new Ursula(api.url, {
    fetch: (url, init) =>
      isExpired ? Promise.resolve(Response.json(refusal, { status: 401 })) : fetch(url, init),
  });
  const page = await app.open({ ursula });
  const leave = page.subscribe(() => page.view.error && errors.push(page.view.error));
  page.options = { ...page.options, ursula: app.ursula };
  isExpired = true;
  page.sendMessage({ text: "A" });
  (await app.call(1)).say("a").end();
  await app.shows("A | a | ready", page);
  leave();
  assert.deepEqual(errors, []);
});
