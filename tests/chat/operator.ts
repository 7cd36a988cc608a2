/**
 * What an operator does to the streams of a user.
 *
 * @module
 */

import type { Ursula } from "../../client/mod.ts";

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

  /** As in `ursulactl restore`, each copy is a new stream. */
  async restore(backup: Backup): Promise<void> {
    for (const [name, messages] of backup) {
      const stream = this.#ursula.stream(name);
      await stream.create();
      await Promise.all(messages.map((message) => stream.append(message)));
    }
  }

  async #streamsOf(user: string): Promise<string[]> {
    const streams = this.#ursula.bucket("users").streams({ prefix: `${user}/` });
    return (await Array.fromAsync(streams)).map(({ name }) => name);
  }
}
