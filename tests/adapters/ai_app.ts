/**
 * A chat with its backends, pages and a scripted model.
 *
 * @module
 */

import assert from "node:assert/strict";
import {
  convertToModelMessages,
  jsonSchema,
  stepCountIs,
  streamText,
  type UIMessage,
  type UIMessageChunk,
} from "ai";
import {
  type ChatHandler,
  type ChatHandlerOptions,
  ChatSession,
  type ChatSessionOptions,
  createChatHandler,
} from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { sharedServer } from "../client/server.ts";
import { eventually } from "../http/expect.ts";

export const api = await sharedServer();
const USAGE = { inputTokens: {}, outputTokens: {} };

export type ToolCall = { toolName: string; toolCallId: string };
export type Finish = { message: UIMessage; messages: UIMessage[]; [field: string]: unknown };

/** One call of the model, which says what the test tells it to. */
class Call {
  readonly stream: ReadableStream;
  readonly prompt: string;
  readonly signal: AbortSignal | undefined;
  #controller: ReadableStreamDefaultController | undefined;
  #hasText = false;

  constructor(prompt: unknown, signal: AbortSignal | undefined) {
    this.prompt = JSON.stringify(prompt);
    this.signal = signal;
    this.stream = new ReadableStream({
      start: (controller) => void (this.#controller = controller),
    });
  }

  say(delta: string): this {
    if (!this.#hasText) this.#controller?.enqueue({ type: "text-start", id: "t" });
    this.#hasText = true;
    this.#controller?.enqueue({ type: "text-delta", id: "t", delta });
    return this;
  }

  use(toolName: string): this {
    this.#controller?.enqueue({ type: "tool-call", toolCallId: toolName, toolName, input: "{}" });
    return this;
  }

  end(unified = "stop"): void {
    if (this.#hasText) this.#controller?.enqueue({ type: "text-end", id: "t" });
    this.#controller?.enqueue({ type: "finish", finishReason: { unified }, usage: USAGE });
    this.#controller?.close();
  }

  fail(error: unknown = new Error("key sk-123 is wrong")): void {
    this.#controller?.enqueue({ type: "error", error });
    this.#controller?.close();
  }

  breakOff(): void {
    this.#controller?.close();
  }
}

/** A chat with its backends and pages. */
export class App implements AsyncDisposable {
  readonly ursula = new Ursula(api.url);
  readonly user: string;
  readonly stream: string;
  readonly calls: Call[] = [];
  payments = 0;
  /** What the tool `pay` waits for. */
  bank: Promise<unknown> = Promise.resolve();
  /** Gets the requests of pages. */
  backend: (request: Request) => Promise<Response>;
  readonly #handlers: ChatHandler[] = [];
  readonly #leaves = new Map<ChatSession, () => void>();

  constructor(options: Partial<ChatHandlerOptions> = {}, user = "kim") {
    this.user = user;
    this.stream = `chats/${user}/${crypto.randomUUID()}`;
    this.backend = this.start(options);
  }

  start(options: Partial<ChatHandlerOptions> = {}): ChatHandler {
    const model = {
      ...{ specificationVersion: "v3", provider: "test", modelId: "test" } as const,
      supportedUrls: {},
      doGenerate: () => Promise.reject(new Error("a chat only streams")),
      doStream: ({ prompt, abortSignal }: { prompt: unknown; abortSignal?: AbortSignal }) => {
        const call = new Call(prompt, abortSignal);
        this.calls.push(call);
        return Promise.resolve({ stream: call.stream });
      },
    };
    const inputSchema = jsonSchema({ type: "object" });
    const execute = () => {
      this.payments++;
      return this.bank.then(() => "paid");
    };
    const tools = {
      pay: { inputSchema, needsApproval: true, execute },
      locate: { inputSchema },
      camera: { inputSchema, needsApproval: true },
    };
    const handler = createChatHandler({
      ursula: this.ursula,
      streamOf: ({ request, id }) => {
        const user = request.headers.get("cookie");
        return user ? `chats/${user}/${id}` : undefined;
      },
      answer: async ({ messages, abortSignal }) =>
        streamText({
          ...{ model, tools, abortSignal, stopWhen: stepCountIs(5), onError: () => {} },
          // The SDK would call the model again after an outage, and no test would answer that.
          maxRetries: 0,
          messages: await convertToModelMessages(messages),
        }),
      ...options,
    });
    this.#handlers.push(handler);
    return handler;
  }

  async open(options: Partial<ChatSessionOptions> = {}): Promise<ChatSession> {
    const page = new ChatSession({
      ursula: this.ursula,
      stream: this.stream,
      api: "http://app.test/api/chat",
      headers: { cookie: this.user },
      fetch: (url, init) => this.backend(new Request(url, init)),
      ...options,
    });
    this.#leaves.set(page, page.subscribe(() => {}));
    await eventually(() => !page.view.isLoading, "the page has loaded");
    return page;
  }

  leave(page: ChatSession): void {
    this.#leaves.get(page)?.();
  }

  /** Waits for a call of the model. The first one is 1. */
  async call(number: number): Promise<Call> {
    await eventually(() => this.calls.length >= number, `call ${number} of the model`);
    return this.calls[number - 1] as Call;
  }

  /** Waits until these pages, and one that is opened now, show this. */
  async shows(expected: string, ...pages: ChatSession[]): Promise<void> {
    const reloaded = await this.open();
    for (const page of [...pages, reloaded]) {
      await eventually(() => textOf(page) === expected, expected)
        .catch(() => assert.equal(textOf(page), expected));
    }
    this.leave(reloaded);
  }

  /** Returns a function that replaces the chat's log with what it has now, as a restore does. */
  async backUp(): Promise<() => Promise<void>> {
    const log = this.ursula.stream(this.stream);
    const events = await Array.fromAsync(log.open({ live: false }));
    return async () => {
      await log.delete();
      await log.create();
      await log.appendBatch(events);
    };
  }

  post(change: object, headers = {}, stream = this.stream): Promise<Response> {
    return this.backend(
      new Request("http://app.test/api/chat", {
        method: "POST",
        headers: { "content-type": "application/json", cookie: this.user, ...headers },
        body: JSON.stringify({ stream, change }),
      }),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const leave of this.#leaves.values()) leave();
    for (const handler of this.#handlers) await handler.close();
  }
}

export function textOf({ view: { messages, endings, status } }: ChatSession): string {
  const lines = messages.map(({ id, parts }) => {
    const words = parts.flatMap((part) =>
      part.type === "text"
        ? [part.text]
        : "toolCallId" in part
        ? [`${part.type}:${part.state}`]
        : []
    );
    const ending = endings.get(id);
    return [...words, ...ending ? [`(${ending.reason})`] : []].join(" ");
  });
  return [...lines, status].join(" | ");
}

export function question(id: string, fields: Partial<UIMessage> = {}): object {
  const message = { id: `m${id}`, role: "user", parts: [{ type: "text", text: id }], ...fields };
  return { type: "question", id, message };
}

export function messageOf(role: UIMessage["role"], text: string): UIMessage {
  return { id: text, role, parts: [{ type: "text", text }] };
}

export const TEA: UIMessageChunk[] = [
  { type: "text-start", id: "t" },
  { type: "text-delta", id: "t", delta: "Tea" },
  { type: "text-end", id: "t" },
];

/** A client whose token names this subject, and is renewed for each request. */
export function clientOf(sub: string): Ursula {
  const token = () => `x.${btoa(JSON.stringify({ sub, jti: crypto.randomUUID() }))}.x`;
  return new Ursula(api.url, { token });
}

/** A client whose requests, and the parts of their responses, wait for the result of `gate`. */
export function gatedClient(gate: () => Promise<void>): Ursula {
  return new Ursula(api.url, {
    async fetch(url, init) {
      await gate();
      const response = await fetch(url, init);
      const held = new TransformStream({
        transform: (part, controller) => gate().then(() => controller.enqueue(part)),
      });
      return new Response(response.body?.pipeThrough(held), response);
    },
  });
}

export function approve(page: ChatSession, approved = true): void {
  const part = page.view.messages.flatMap(({ parts }) => parts).findLast((part) =>
    "approval" in part
  );
  page.addToolApprovalResponse({ id: Object(part).approval.id, approved });
}
