/**
 * Serves the mock of an API on loopback, and asks it through the provider's real package.
 *
 * @module
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { convertToModelMessages, jsonSchema, stepCountIs, streamText, type UIMessage } from "ai";
import type { Answer } from "../../../adapters/ai.ts";
import { anthropic } from "./anthropic.ts";
import { type Api, type Block, isAppTool } from "./api.ts";
import { google } from "./google.ts";
import { openaiChat } from "./openai_chat.ts";
import { openaiResponses } from "./openai_responses.ts";

Object.assign(globalThis, { AI_SDK_LOG_WARNINGS: false });

export const APIS = {
  "OpenAI Responses": () => openaiResponses(true),
  "OpenAI Responses without storage": () => openaiResponses(false),
  "OpenAI Chat": openaiChat,
  "Anthropic": anthropic,
  "Google": google,
};

/** What the service does with a valid request. */
export interface Plan {
  readonly blocks: readonly Block[];
  readonly hitsLimit?: boolean;
  /** A status, a failure within the stream, or something to wait for. */
  readonly fault?: number | "error" | "reset" | "end" | Promise<void>;
  /** Chooses how many of the events precede the fault. By default, all but the last do. */
  readonly cut?: (count: number) => number;
}

export class Service implements AsyncDisposable {
  /** The bodies of all requests. */
  readonly requests: string[] = [];
  /** The approved calls that the backend or the provider has run. */
  readonly runs: string[] = [];
  readonly #problems: string[] = [];
  readonly #api: Api;
  readonly #nextPlan: () => Plan;
  readonly #server = createServer((request, response) => {
    // Stop can abort a request before its body has arrived.
    text(request).then((body) => this.#respond(body, response), () => {});
  });
  readonly #listening = once(this.#server.listen(0, "127.0.0.1"), "listening");
  #ids = 0;

  constructor(api: Api, nextPlan: () => Plan) {
    this.#api = api;
    this.#nextPlan = nextPlan;
  }

  /** The `answer()` of an app. */
  async answer(
    { messages, abortSignal }: { messages: UIMessage[]; abortSignal: AbortSignal },
  ): Promise<Answer> {
    await this.#listening;
    const baseURL = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    const options = this.#api.options({ baseURL, apiKey: "none" });
    const inputSchema = jsonSchema({ type: "object", properties: { query: { type: "string" } } });
    const refund = ({ query }: { query: string }) => this.runs.push(query);
    return streamText({
      ...options,
      messages: await convertToModelMessages(messages),
      tools: {
        ...options.tools,
        lookup: { inputSchema, execute: () => "in stock" },
        refund: { inputSchema, needsApproval: true, execute: refund },
        locate: { inputSchema },
      },
      abortSignal,
      maxRetries: 0,
      stopWhen: stepCountIs(3),
      onError: ({ error }: { error: Error }) => {
        // The SDK rejects some prompts itself, and a mock could get its format wrong.
        if (/Invalid|Missing|NotFound|Validation|Zod/.test(error.name)) {
          this.#problems.push(String(error));
        }
      },
    });
  }

  /** Asserts that no prompt has broken a rule, and that no approval has run its tool twice. */
  check(): void {
    assert.ok(this.#problems.length === 0, this.#problems[0]);
    assert.deepEqual(this.runs, [...new Set(this.runs)], "an approval runs its tool at most once");
  }

  async #respond(body: string, response: ServerResponse): Promise<void> {
    const api = this.#api, request = JSON.parse(body);
    this.requests.push(body);
    const [message] = api.violations(request);
    if (message) {
      this.#problems.push(`${message}: ${body}`);
      return void response.writeHead(400).end(JSON.stringify({ error: { message } }));
    }
    const { blocks: kinds, hitsLimit, fault, cut = (count) => count - 1 } = this.#nextPlan();
    if (typeof fault === "number") {
      return void response.writeHead(fault).end(JSON.stringify(api.outage));
    }

    const blocks = kinds.map((kind) => ({ kind, id: `id${this.#ids++}` }));
    const finish = hitsLimit ? "length" : kinds.some(isAppTool) ? "tools" : "stop";
    const events = [...api.events({ blocks, finish }, request, (id) => this.runs.push(id))];
    const at = cut(events.length);
    response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(encode(events.slice(0, at)));
    if (fault === "end") return void response.end();
    if (fault === "error") return void response.end(encode([api.outage]));
    // A reset discards what the client hasn't read yet.
    if (fault === "reset") return await sleep(50).then(() => void response.destroy());
    const isAborted = await Promise.race([fault, once(response, "close")]);
    if (isAborted) return;
    api.complete?.(events);
    response.end(encode(events.slice(at)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#listening;
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

function encode(events: readonly object[]): string {
  return events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join("");
}
