/**
 * Records the history of one stream while its clients run.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Append, Operation } from "./history/history.ts";

/** What a client learns from the response to an append. */
export type AppendResult = Pick<Append, "outcome" | "tail">;

/** The history of a stream so far. */
export class Recorder {
  /** `bucket/stream` */
  readonly key: string;
  /** Operations in the order of their ends. */
  readonly operations: Operation[] = [];
  /** The messages that each reader has got. */
  readonly received = new Map<string, string[]>();
  readonly #messageBytes: number;
  #messages = 0;

  /** @param messageBytes messages are padded to this length */
  constructor(key: string, messageBytes: number) {
    this.key = key;
    this.#messageBytes = messageBytes;
  }

  /** Records the append of a new message, which `send` performs. */
  async append(
    client: string,
    send: (message: string) => Promise<AppendResult>,
    ifTail?: number,
  ): Promise<Append> {
    const message = `m${++this.#messages}`.padEnd(this.#messageBytes, ".");
    const startMs = performance.now();
    const result = await send(message);
    const endMs = performance.now();
    const append: Append = { type: "append", client, message, ifTail, startMs, endMs, ...result };
    this.operations.push(append);
    return append;
  }

  /** Records a read. `send` returns the stream's tail, or undefined if the read has failed. */
  async read(client: string, send: () => Promise<number | undefined>): Promise<number | undefined> {
    const startMs = performance.now();
    const tail = await send();
    if (tail === undefined) return undefined;
    this.operations.push({ type: "read", client, tail, startMs, endMs: performance.now() });
    return tail;
  }

  /** Returns the list to which a new reader adds its messages. */
  reader(client: string): string[] {
    assert.ok(!this.received.has(client), `${client} is there twice`);
    const messages: string[] = [];
    this.received.set(client, messages);
    return messages;
  }

  /** Returns the appends that began after a time, and were acknowledged. */
  acknowledgedSince(ms: number): Append[] {
    return this.operations.filter((operation) => operation.type === "append")
      .filter(({ startMs, outcome }) => startMs > ms && outcome === "acknowledged");
  }

  /** Returns the operations that began after a time, and got a result from the stream's group. */
  completedSince(ms: number): Operation[] {
    return this.operations.filter((operation) =>
      operation.startMs > ms &&
      (operation.type === "read" || ["acknowledged", "mismatch"].includes(operation.outcome))
    );
  }
}
