/**
 * A chat route whose model, tools and extra chunks follow from a seed.
 *
 * @module
 */

import * as ai from "ai";
import { SimRandom } from "../../sim/random.ts";
import type { Untyped } from "../libraries.ts";

export const VERSION = "isCustomContentUIPart" in ai ? 7 : 6;

const inputSchema = ai.jsonSchema({ type: "object" });
const execute = () => ({ ok: true });
const TOOLS = {
  server: { inputSchema, execute, title: "Server" },
  failing: { inputSchema, execute: () => Promise.reject(new Error("broken")) },
  preliminary: {
    inputSchema,
    async *execute() {
      yield* [1, 2, 3];
    },
  },
  dynamic: { type: "dynamic", inputSchema, execute },
  guarded: { inputSchema, execute, needsApproval: true },
  // `onToolCall` responds to tools that begin with "page", and the user to those with "form".
  page: { inputSchema, title: "Page", metadata: { icon: "map" } },
  pageDynamic: { type: "dynamic", inputSchema },
  pageFailing: { inputSchema },
  form: { inputSchema },
  ...VERSION === 7 && {
    approved: { inputSchema, execute },
    denied: { inputSchema, execute },
    formApproved: { inputSchema },
  },
};
const POLICY = { approved: "approved", denied: "denied", formApproved: "approved" };

/** Seeded choices. */
export class Chooser extends SimRandom {
  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)] as T;
  }
}

/** One backend. Two with the same seed respond alike to the same requests. */
export class Route {
  /** The bodies of requests, and the prompts of the model. */
  readonly inputs: unknown[] = [];
  requests = 0;
  readonly #random: Chooser;
  #ids = 0;

  constructor(seed: number) {
    this.#random = new Chooser(seed);
  }

  async answer(messages: ai.UIMessage[], body: object): Promise<ReadableStream<ai.UIMessageChunk>> {
    this.requests++;
    this.inputs.push(body);
    const random = this.#random, id = this.#id();
    const isNew = messages.at(-1)?.role === "user";
    const before = this.#times(3, () => this.#extraChunk());
    const after = this.#times(3, () => this.#extraChunk());
    if (isNew && random.chance(0.2)) {
      const start = random.pick([[], [{ type: "start" }], [{ type: "start", messageId: id }]]);
      const notice = { type: "data-notice", data: id, transient: true };
      return ReadableStream.from([...start, notice, ...random.pick([[], before])]);
    }
    const options = {
      sendSources: true,
      ...random.chance(0.5) && { originalMessages: messages, generateMessageId: () => id },
      ...random.chance(0.3) && { messageMetadata: ({ part }: Untyped) => ({ [part.type]: id }) },
    };
    if (VERSION === 7 && random.chance(0.2)) {
      const [start, end] = [{ type: "start-step" }, { type: "reset-step" }];
      if (isNew) before.push(start, ...this.#text("text").slice(0, -1), end);
    }
    const result = this.#ask(await ai.convertToModelMessages(messages));
    const [start, ...chunks] = await Array.fromAsync(result.toUIMessageStream(options));
    return ReadableStream.from([start, ...before, ...chunks, ...after]);
  }

  #ask(messages: ai.ModelMessage[]): ReturnType<typeof ai.streamText> {
    const doStream = ({ prompt }: Untyped) => {
      this.inputs.push(prompt);
      return Promise.resolve({ stream: ReadableStream.from(this.#step()) });
    };
    return ai.streamText({
      model: {
        specificationVersion: VERSION === 7 ? "v4" : "v3",
        provider: "test",
        modelId: "test",
        supportedUrls: {},
        doStream,
      },
      messages,
      tools: TOOLS,
      toolApproval: POLICY,
      stopWhen: () => false,
    } as Untyped);
  }

  /** Returns the chunks of a few parts, interleaved. */
  #step(): Untyped[] {
    const calls = this.#random.chance(0.5) ? this.#times(3, () => this.#toolCall()) : [];
    let parts = [this.#text("text"), ...this.#times(3, () => this.#content()), ...calls];
    const chunks = [];
    while (parts.length > 0) {
      chunks.push(this.#random.pick(parts).shift());
      parts = parts.filter((part) => part.length > 0);
    }
    const unified = calls.length > 0 ? "tool-calls" : this.#random.pick(["stop", "length"]);
    const usage = { inputTokens: {}, outputTokens: {} };
    return [...chunks, { type: "finish", finishReason: { unified }, usage }];
  }

  #content(): Untyped[] {
    const id = this.#id(), mediaType = "image/png";
    const data = VERSION === 7 ? { type: "data", data: "AAAA" } : "AAAA";
    const search = { toolCallId: id, toolName: "search", providerExecuted: true, dynamic: true };
    return this.#random.pick<Untyped[]>([
      this.#text("text"),
      this.#text("reasoning"),
      [{ type: "source", sourceType: "url", id, url: "https://example.com" }],
      [{ type: "source", sourceType: "document", id, mediaType, title: id }],
      [{ type: "file", mediaType, data }],
      [
        { type: "tool-call", ...search, input: "{}" },
        { type: "tool-result", ...search, result: 1 },
      ],
      ...VERSION === 7
        ? [[{ type: "custom", kind: "test.note" }], [{ type: "reasoning-file", mediaType, data }]]
        : [],
    ]);
  }

  #text(kind: string): Untyped[] {
    const id = this.#id();
    const deltas = ["ä", ...this.#times(4, () => this.#random.pick(["", "🐻", this.#id()]))];
    return [
      { type: `${kind}-start` },
      ...deltas.map((delta) => ({ type: `${kind}-delta`, delta })),
      { type: `${kind}-end` },
    ].map((chunk) => ({ ...chunk, id, ...this.#providerMetadata() }));
  }

  #toolCall(): Untyped[] {
    const id = this.#id(), toolName = this.#random.pick([...Object.keys(TOOLS), "unknown"]);
    const input = JSON.stringify({ id }).slice(0, this.#random.chance(0.1) ? -1 : undefined);
    const call = {
      type: "tool-call",
      toolCallId: id,
      toolName,
      input,
      ...this.#providerMetadata(),
    };
    return this.#random.chance(0.5) ? [call] : [
      { type: "tool-input-start", id, toolName },
      ...[...input].map((delta) => ({ type: "tool-input-delta", id, delta })),
      { type: "tool-input-end", id },
      call,
    ];
  }

  #extraChunk(): Untyped {
    const data = this.#id();
    return this.#random.pick<Untyped>([
      { type: "data-row", data },
      { type: this.#random.pick(["data-a", "data-b"]), id: this.#random.pick(["1", "2"]), data },
      { type: "data-a", id: "1", data, transient: true },
      { type: "message-metadata", messageMetadata: { nested: { [data]: [data] } } },
    ]);
  }

  #providerMetadata(): object {
    return this.#random.chance(0.2) ? { providerMetadata: { test: { id: this.#id() } } } : {};
  }

  #times<T>(most: number, create: () => T): T[] {
    return Array.from({ length: this.#random.below(most + 1) }, create);
  }

  #id(): string {
    return `id${this.#ids++}`;
  }
}
