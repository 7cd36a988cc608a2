/** A shared chat whose framework keeps the current user in an async context. */

import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { mock } from "node:test";
import { jsonSchema, simulateReadableStream, streamText, type UIMessageChunk } from "ai";
import { MockLanguageModelV3 } from "ai/test";
import type { Answer, ChatHandler, ChatHandlerOptions, ChatSession } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { api, App, approve, clientOf, gatedClient, messageOf, question, TEA } from "./ai_app.ts";

const login = new AsyncLocalStorage<string>();

/** Records a place in the app's code, and the user that it sees. */
type Note = (place: string) => void;

/** Kim asks A and B, and then Lee asks C. The answer to A waits until the others are queued. */
class SharedChat implements AsyncDisposable {
  readonly app: App;
  /** What the code for Lee's question has noted. */
  readonly seen = new Set<string>();
  readonly #queued = Promise.withResolvers<void>();

  /** @param answerLee answers C */
  constructor(
    answerLee: (note: Note, signal: AbortSignal) => Answer,
    options: Partial<ChatHandlerOptions> = {},
  ) {
    this.app = new App({
      answer: async ({ messages, abortSignal }) => {
        if (messages.at(-1)?.id === "C") return answerLee(this.note, abortSignal);
        await this.#queued.promise;
        return ReadableStream.from(TEA);
      },
      ...options,
    });
  }

  readonly note: Note = (place) => void this.seen.add(`${place} ${login.getStore()}`);

  /** Returns Kim's page. */
  async ask(): Promise<ChatSession> {
    const [kim, lee] = [await open(this.app, "Kim"), await open(this.app, "Lee")];
    for (const [page, text] of [[kim, "A"], [kim, "B"], [lee, "C"]] as const) {
      await queue(page, text);
    }
    this.#queued.resolve();
    return kim;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.app[Symbol.asyncDispose]();
  }
}

function open(app: App, user: string): Promise<ChatSession> {
  return app.open({
    ursula: clientOf(user),
    fetch: (url, init) => login.run(user, app.backend, new Request(url, init)),
  });
}

async function queue(page: ChatSession, text: string): Promise<void> {
  page.sendMessage(messageOf("user", text));
  await eventually(() => page.view.pending.size === 0, `${text} is stored`);
}

function lazyStream<T>(note: Note, items: readonly T[]): ReadableStream<T> {
  const left = [...items];
  return new ReadableStream(
    {
      pull(controller): void {
        note("read");
        const item = left.shift();
        if (item === undefined) controller.close();
        else controller.enqueue(item);
      },
    },
    { highWaterMark: 0 },
  );
}

const ANSWERS: Record<string, (note: Note) => Answer> = {
  async *"a generator"(note): AsyncGenerator<UIMessageChunk> {
    for (const chunk of TEA) {
      note("read");
      yield chunk;
    }
    note("read");
  },
  "a lazy stream": (note) => lazyStream(note, TEA),
  "a response": (note) => {
    const events = TEA.map((one) => new TextEncoder().encode(`data: ${JSON.stringify(one)}\n\n`));
    const headers = { "content-type": "text/event-stream" };
    return new Response(lazyStream(note, events), { headers });
  },
  "a result": (note) => ({
    toUIMessageStream(): AsyncIterable<unknown> {
      note("read");
      return lazyStream(note, TEA);
    },
  }),
};

for (const [what, answerOf] of Object.entries(ANSWERS)) {
  Deno.test(`a queued question is answered in its own context, with ${what}`, async () => {
    await using chat = new SharedChat((note) => {
      note("answer");
      return answerOf(note);
    });
    await chat.app.shows("A | Tea | B | Tea | C | Tea | ready", await chat.ask());
    assert.deepEqual([...chat.seen], ["answer Lee", "read Lee"]);
  });
}

Deno.test("the tools and errorText of a queued question run in its context", async () => {
  const call = { type: "tool-call", toolCallId: "1", toolName: "pay", input: "{}" } as const;
  const usage = { inputTokens: {}, outputTokens: {} };
  const finish = { type: "finish", finishReason: { unified: "tool-calls" }, usage } as never;
  const model = new MockLanguageModelV3({
    doStream: () => Promise.resolve({ stream: simulateReadableStream({ chunks: [call, finish] }) }),
  });
  const execute = (): Promise<string> => {
    chat.note("tool");
    return Promise.reject(new Error("no money"));
  };
  const tools = { pay: { inputSchema: jsonSchema({ type: "object" }), execute } };
  const errorText = (): string => {
    chat.note("errorText");
    return "Failed.";
  };
  await using chat: SharedChat = new SharedChat(
    () => streamText({ model, tools, prompt: "Pay." }),
    { errorText },
  );
  await chat.ask();
  await eventually(() => chat.seen.size === 2, "the tool has failed");
  assert.deepEqual([...chat.seen], ["tool Lee", "errorText Lee"]);
});

Deno.test("an answer that another user stops cleans up in its own context", async () => {
  await using chat = new SharedChat(async function* (note, signal) {
    const aborted = Promise.withResolvers<void>();
    signal.addEventListener("abort", () => {
      note("abort");
      aborted.resolve();
    });
    try {
      note("answer");
      await aborted.promise;
      yield* TEA;
    } finally {
      note("finally");
    }
  });
  const kim = await chat.ask();
  await eventually(() => chat.seen.size === 1 && kim.view.queued.size === 0, "C is running");
  await kim.stop();
  await eventually(() => chat.seen.size === 3, "it has ended");
  assert.deepEqual([...chat.seen], ["answer Lee", "abort Lee", "finally Lee"]);
});

Deno.test("a question that has waited for an approval keeps its context", async () => {
  const users: (string | undefined)[] = [];
  await using app = new App();
  const push = app.calls.push.bind(app.calls);
  app.calls.push = (call) => {
    users.push(login.getStore());
    return push(call);
  };
  const [kim, lee] = [await open(app, "Kim"), await open(app, "Lee")];
  await queue(kim, "A");
  await queue(lee, "B");
  (await app.call(1)).use("pay").end("tool-calls");
  await app.shows("A | tool-pay:approval-requested | B | ready", kim);
  approve(kim);
  (await app.call(2)).say("a").end();
  (await app.call(3)).say("b").end();
  await app.shows("A | tool-pay:output-available a | B | b | ready", kim);
  kim.regenerate();
  await app.call(4);
  assert.deepEqual(users, ["Kim", "Kim", "Lee", "Kim"]);
});

Deno.test("waitUntil and the token function stay out of a request that has ended", async () => {
  const late = new Set<string | undefined>();
  const note = (): void => void (chat.seen.size > 0 && late.add(login.getStore()));
  let ends = 0;
  const token = (): string => {
    note();
    return "backend";
  };
  const onEnd = (): void => void ends++;
  await using chat: SharedChat = new SharedChat(
    (note) => lazyStream(note, TEA),
    { ursula: new Ursula(api.url, { token }), waitUntil: note, onEnd },
  );
  await chat.ask();
  await eventually(() => ends === 3, "all are answered");
  assert.deepEqual([...late], ["Kim"]);
});

/** Returns an `onEnd` that adds how each answer has ended, and the user that it sees. */
function reportingTo(ends: string[]): ChatHandlerOptions["onEnd"] {
  return ({ ending }) => ends.push(`${ending?.reason ?? "complete"} ${login.getStore()}`);
}

Deno.test("onEnd of a queued question runs in its context", async () => {
  const ends: string[] = [];
  await using chat = new SharedChat(() => ReadableStream.from(TEA), { onEnd: reportingTo(ends) });
  await chat.ask();
  await eventually(() => ends.length === 3, "all are answered");
  assert.deepEqual(ends, ["complete Kim", "complete Kim", "complete Lee"]);
});

const ENDERS: Record<string, (kim: ChatSession, chat: ChatHandler, stream: string) => unknown> = {
  "another user": (kim) => kim.stop(),
  "setMessages()": (_, chat, stream) => login.run("Kim", () => chat.setMessages(stream, [])),
};

for (const [who, end] of Object.entries(ENDERS)) {
  Deno.test(`onEnd runs as the asker when ${who} stores the end before its writer`, async () => {
    const ends: string[] = [], stored = Promise.withResolvers<void>();
    let isHeld = false;
    const ursula = gatedClient(() =>
      isHeld && login.getStore() === "Lee" ? stored.promise : Promise.resolve()
    );
    await using app = new App();
    const chat = app.backend = app.start({ ursula, onEnd: reportingTo(ends) });
    const [kim, lee] = [await open(app, "Kim"), await open(app, "Lee")];
    await queue(lee, "A");
    (await app.call(1)).say("a");
    await app.shows("A | a | streaming", kim);
    isHeld = true;
    await end(kim, chat, app.stream);
    await eventually(() => ends.length > 0, "it has ended").finally(stored.resolve);
    assert.deepEqual(ends, ["stopped Lee"]);
  });
}

Deno.test("onEnd runs as the asker when another user's check stores what its writer couldn't", async () => {
  using cleanup = new DisposableStack();
  cleanup.defer(() => mock.restoreAll());
  const ends: string[] = [], logged = mock.method(console, "error", () => {});
  let isRefused = false;
  const ursula = new Ursula(api.url, {
    fetch: (url, init) =>
      isRefused && new URL(String(url)).pathname.endsWith(app.stream) && init?.method === "POST"
        ? Promise.resolve(new Response(null, { status: 403 }))
        : fetch(url, init),
  });
  await using app: App = new App({ ursula, onEnd: reportingTo(ends) });
  await login.run("Lee", () => app.post(question("A")));
  isRefused = true;
  (await app.call(1)).say("a").end();
  await eventually(() => logged.mock.callCount() > 0, "the writer has given up");
  isRefused = false;
  await login.run("Kim", () => app.post({ type: "check", id: "c", seen: "A" }));
  await eventually(() => ends.length > 0, "it has ended");
  assert.deepEqual(ends, ["complete Lee"]);
});

Deno.test("on Cloudflare, a queued question stays in the invocation that runs the queue", async () => {
  using cleanup = new DisposableStack();
  Object.defineProperty(navigator, "userAgent", {
    value: "Cloudflare-Workers",
    configurable: true,
  });
  cleanup.defer(() => Reflect.deleteProperty(navigator, "userAgent"));
  // The platform ends an invocation's heartbeats, which would otherwise run for another second.
  const real = setInterval, intervals: ReturnType<typeof setInterval>[] = [];
  const noting = (call: () => void, ms: number) => {
    intervals.push(real(call, ms));
    return intervals.at(-1);
  };
  Object.assign(globalThis, { setInterval: noting });
  cleanup.defer(() => {
    Object.assign(globalThis, { setInterval: real });
    for (const interval of intervals) clearInterval(interval);
  });
  await using chat = new SharedChat((note) => lazyStream(note, TEA));
  await chat.app.shows("A | Tea | B | Tea | C | Tea | ready", await chat.ask());
  assert.deepEqual([...chat.seen], ["read Kim"]);
});

Deno.test("the app's functions only get the documented fields of a question", async () => {
  const fields: string[] = [];
  await using app = new App({
    admit: (question) => void fields.push(Object.keys(question).sort().join()),
    answer(question): Answer {
      fields.push(Object.keys(question).sort().join());
      return ReadableStream.from(TEA);
    },
  });
  await (await app.open()).sendMessage({ text: "A" });
  assert.deepEqual(fields, [
    "body,changeId,id,messages,request,stream",
    "abortSignal,body,id,messages,request,stream",
  ]);
});
