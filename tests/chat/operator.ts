/**
 * What an operator does to the streams of a user.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createChatHandler } from "../../adapters/ai.ts";
import type { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";

/** The messages of streams, by their names. */
export type Backup = ReadonlyMap<string, readonly unknown[]>;

export class Operator {
  readonly #ursula: Ursula;

  /** @param ursula may do anything */
  constructor(ursula: Ursula) {
    this.#ursula = ursula;
  }

  /** Call this while no answer begins or ends. */
  async backUp(user: string): Promise<Backup> {
    const backup = new Map<string, unknown[]>();
    for (const name of await this.#streamsOf(user)) {
      try {
        backup.set(name, await Array.fromAsync(this.#ursula.stream(name).open({ live: false })));
      } catch (error) {
        // The stream of an answer is deleted a moment after its end.
        if (Object(error).code !== "stream_not_found") throw error;
      }
    }
    return backup;
  }

  async remove(user: string): Promise<void> {
    for (const name of await this.#streamsOf(user)) await this.#ursula.stream(name).delete();
  }

  async setQuota(user: string, bytes: number): Promise<void> {
    await this.#ursula.bucket("users").setQuota(user, bytes);
  }

  /** As in `ursulactl restore`, each copy is a new stream. */
  async restore(backup: Backup): Promise<void> {
    for (const [name, messages] of backup) {
      const stream = this.#ursula.stream(name);
      await stream.create();
      await Promise.all(messages.map((message) => stream.append(message)));
    }
  }

  /**
   * Has retention delete the oldest events of a chat, and then lifts the limit.
   *
   * @param choose gets all events as text, and returns how many expire
   * @returns the events that are left, as text
   */
  async expire(name: string, choose: (events: readonly string[]) => number): Promise<string> {
    const stream = this.#ursula.stream<string>(name, { json: "text" });
    const { messages, offsets, offset } = await stream.last(1_000);
    const count = choose(messages);
    await stream.retain({ maxBytes: Number(offset) - Number(offsets[count]) });
    await eventually(
      async () => (await stream.last(1_000)).start === offsets[count],
      "events expire",
    );
    await stream.retain({ maxBytes: 0 });
    return messages.slice(count).join();
  }

  /** Adds a message to a chat like a job that runs twice, in a process that then exits. */
  async remind(stream: string, text: string): Promise<void> {
    const unused = () => assert.fail("a reminder needs neither a request nor the model");
    const handler = createChatHandler({ ursula: this.#ursula, streamOf: unused, answer: unused });
    for (let run = 0; run < 2; run++) {
      await handler.addMessage(stream, {
        id: text,
        role: "assistant",
        parts: [{ type: "text", text }],
      });
    }
    await handler.close();
  }

  async #streamsOf(user: string): Promise<string[]> {
    const streams = this.#ursula.bucket("users").streams({ prefix: `${user}/` });
    return (await Array.fromAsync(streams)).map(({ name }) => name);
  }
}
