/**
 * A model behind the API of OpenAI, which only responds to the calls that a test has planned.
 *
 * @module
 */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

/** What the model does in one call. */
export interface Plan {
  /**
   * - `slow` waits before its last word until it is released. With one word, it sends no headers.
   * - `refuses` responds with 400.
   * - `breaks` resets its connection after its words, and `ends` closes it without a reason.
   * - `refund` and `localTime` call these tools of the starter.
   */
  readonly kind: "answers" | "slow" | "refuses" | "breaks" | "ends" | "refund" | "localTime";
  /** No other plan has these. For `refund`, the order. */
  readonly words: readonly string[];
}

/** The calls that may come for a question. */
interface Expected {
  readonly plans: Plan[];
  /** Returns what is wrong with a prompt. */
  readonly check: (prompt: string) => string | undefined;
}

const WORD_MS = 15;

export class Provider implements AsyncDisposable {
  /** Calls that weren't planned, or had the wrong conversation. */
  readonly problems: string[] = [];
  calls = 0;
  readonly #expected = new Map<string, Expected>();
  /** Lets a slow answer go on, by its question. */
  readonly #held = new Map<string, () => void>();
  readonly #server = createServer((request, response) => {
    // The backend can be killed while it sends its request.
    text(request).then((body) => this.#respond(body, response), () => {});
  });

  /** Returns the base URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Allows one call for each plan, instead of those that were allowed for this question. */
  expect(question: string, plans: readonly Plan[], check: Expected["check"]): void {
    this.#expected.set(question, { plans: [...plans], check });
  }

  /** How many of the planned calls for a question haven't come. */
  callsLeft(question: string): number {
    return this.#expected.get(question)?.plans.length ?? 0;
  }

  /** Whether a slow answer waits, and the backend still wants it. */
  isHeld(question: string): boolean {
    return this.#held.has(question);
  }

  release(question: string): void {
    this.#held.get(question)?.();
  }

  async #respond(body: string, response: ServerResponse): Promise<void> {
    const messages: { role: string; content: string | null }[] = JSON.parse(body).messages;
    const prompt = messages.filter(({ role }) => role === "user" || role === "assistant");
    const question = prompt.findLast(({ role }) => role === "user")?.content ?? "";
    const expected = this.#expected.get(question);
    const plan = expected?.plans.shift();
    const problem = plan
      ? expected?.check(prompt.map(({ content }) => content).join(" "))
      : "the model was asked once too often";
    if (problem) this.problems.push(`${question}: ${problem}`);
    this.calls++;
    if (!plan || plan.kind === "refuses") {
      response.writeHead(400).end(JSON.stringify({ error: { message: "refused" } }));
      return;
    }

    const send = (delta: object, finish_reason: string | null = null) => {
      if (!response.headersSent) response.writeHead(200, { "content-type": "text/event-stream" });
      response.write(
        `data: ${JSON.stringify({ choices: [{ index: 0, delta, finish_reason }] })}\n\n`,
      );
    };
    const { kind, words } = plan;
    if (kind === "refund" || kind === "localTime") {
      const input = JSON.stringify(kind === "refund" ? { order: words[0] } : {});
      const call = { id: `call${this.calls}`, function: { name: kind, arguments: input } };
      send({ tool_calls: [{ index: 0, type: "function", ...call }] }, "tool_calls");
      response.end("data: [DONE]\n\n");
      return;
    }
    for (const word of words) {
      if (kind === "slow" && word === words.at(-1)) await this.#hold(question, response);
      if (response.destroyed) return;
      send({ content: `${word} ` });
      await setTimeout(WORD_MS);
    }
    if (kind === "breaks") return void response.destroy();
    if (kind !== "ends") send({}, "stop");
    response.end(kind === "ends" ? "" : "data: [DONE]\n\n");
  }

  async #hold(question: string, response: ServerResponse): Promise<void> {
    if (response.destroyed || response.socket?.destroyed !== false) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#held.set(question, resolve);
    response.once("close", resolve);
    await promise;
    if (this.#held.get(question) === resolve) this.#held.delete(question);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
