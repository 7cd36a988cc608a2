/**
 * Anthropic's Messages API on loopback. The test writes each event, so it can look at a page in the
 * middle of an answer.
 *
 * @module
 */

import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { eventually } from "../http/expect.ts";

export class Claude implements AsyncDisposable {
  readonly #server = createServer((request, response) => {
    request.resume().on("end", () => this.#calls.push(response));
  });
  readonly #calls: ServerResponse[] = [];
  #response: ServerResponse | undefined;
  #index = -1;

  /** Returns the base URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Waits for the next call, and starts its answer. */
  async accept(): Promise<void> {
    await this.#nextCall();
    this.#response?.writeHead(200, { "content-type": "text/event-stream" });
    this.#index = -1;
    this.#send("message_start", { message: { id: "msg", usage: { input_tokens: 1 } } });
  }

  /** Waits for the next call, and fails it. */
  async fail(status: number): Promise<void> {
    await this.#nextCall();
    this.#response?.writeHead(status, { "retry-after-ms": "1" }).end();
  }

  /** Ends the current content block, and starts another. */
  block(content_block: object, ...deltas: object[]): void {
    if (this.#index >= 0) this.#send("content_block_stop");
    this.#index++;
    this.#send("content_block_start", { content_block });
    for (const delta of deltas) this.#send("content_block_delta", { delta });
  }

  say(text: string, ...deltas: object[]): void {
    this.block({ type: "text", text: "" }, ...deltas, { type: "text_delta", text });
  }

  think(thinking: string): void {
    this.block({ type: "thinking", thinking: "" }, { type: "thinking_delta", thinking });
  }

  refund(order: unknown): void {
    this.block(
      { type: "tool_use", id: crypto.randomUUID(), name: "refund", input: {} },
      { type: "input_json_delta", partial_json: JSON.stringify({ order }) },
    );
  }

  end(stop_reason = "end_turn"): void {
    this.#send("content_block_stop");
    this.#send("message_delta", { delta: { stop_reason }, usage: { output_tokens: 1 } });
    this.#send("message_stop");
    this.#response?.end();
  }

  async #nextCall(): Promise<void> {
    await eventually(() => Promise.resolve(this.#calls.length > 0), "the backend calls the model");
    this.#response = this.#calls.shift();
  }

  #send(type: string, fields: object = {}): void {
    const data = JSON.stringify({ type, index: this.#index, ...fields });
    this.#response?.write(`event: ${type}\ndata: ${data}\n\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
