import type { Body } from "../../client/encoding/content.ts";
import { mayBeApplied } from "../../client/errors.ts";
import type { Stream, Ursula } from "../../client/mod.ts";
import { connectionOf } from "../../client/resources/stream.ts";
import { streamRef } from "../../client/resources/stream_ref.ts";
import type { Connection } from "../../client/transport/connection.ts";
import { BATCH_ITEMS_MAX } from "../../client/writing/batch.ts";
import { Producer } from "../../client/writing/producer.ts";
import { type SizeLimits, Transfer } from "../../client/writing/transfer.ts";
import { CliError } from "../errors.ts";
import { whyFailed } from "../streams.ts";

/** Why {@linkcode Writer.send} has stopped. */
export interface Failure {
  readonly error: unknown;
  /** How many of the messages are stored. */
  readonly stored: number;
  /** How many after those may or may not be stored. No later one is. */
  readonly unsure: number;
}

/**
 * Appends the input of one command exactly once, in order and without holes. It is one transfer of
 * the client, because separate calls of `Stream.append()` would go on after a refused one.
 */
export class Writer {
  readonly contentType: string;
  /** The same stream, for requests that store no input at once. */
  readonly stream: Stream<Uint8Array>;
  /** How many messages are stored. */
  messages = 0;
  readonly #ursula: Ursula;
  readonly #limits: SizeLimits = { itemsMax: BATCH_ITEMS_MAX, bytesMax: Infinity };
  readonly #transfer: Transfer;

  /** @param isWhole whether a message that is too large fails, instead of being split */
  constructor(ursula: Ursula, key: string, contentType: string, isWhole: boolean) {
    this.contentType = contentType;
    this.stream = ursula.stream(key, { contentType, whole: true });
    this.#ursula = ursula;
    const target = { ...streamRef(connectionOf(this.stream) as Connection, key), isWhole };
    const producer = new Producer(target);
    const limits = this.#limits;
    this.#transfer = new Transfer({ target, producer, limits, contentType, isSource: true });
  }

  /** The offset after the last message that is stored. */
  get offset(): string | undefined {
    return this.#transfer.offset;
  }

  /** The largest message that the server accepts, as far as its refusals have shown. */
  get bytesMax(): number {
    return this.#limits.bytesMax;
  }

  /** Appends messages that are all JSON texts or all bytes. Don't call this again after a failure. */
  async send(messages: readonly Body[]): Promise<Failure | undefined> {
    for (let stored = 0; stored < messages.length;) {
      const some = messages.slice(stored, stored + this.#limits.itemsMax);
      for (const [at, outcome] of (await this.#transfer.sendMessages(some)).entries()) {
        if ("error" in outcome) {
          const { error } = outcome;
          return { error, stored, unsure: mayBeApplied(error) ? some.length - at : 0 };
        }
        stored++;
        this.messages++;
      }
    }
  }

  /** Closes the stream that has the messages, and not a new one with its name. Returns its end. */
  async close(): Promise<string> {
    const { incarnation } = this.#transfer;
    try {
      return (await this.#ursula.stream(this.stream.name, { incarnation }).close()).offset;
    } catch (error) {
      const stored = this.messages > 0 ? "all input was appended, but " : "";
      throw new CliError(`${stored}closing the stream failed: ${whyFailed(error)}`);
    }
  }
}
