import type { Stretch } from "../../group/mod.ts";
import { joinBytes } from "../../stream/mod.ts";

/** How many messages to split off between two chances to yield to the event loop. */
const MESSAGES_PER_STEP = 1_024;

/** Messages, and how many bytes of the stream each takes. */
export interface Messages {
  readonly messages: readonly Uint8Array[];
  readonly lengths: readonly number[];
}

/** Splits a stream's bytes, which arrive in chunks ("stretches"), into messages. */
export class MessageReader {
  /** The length of the comma after each stored message: 1 for JSON, otherwise 0. */
  readonly #commaBytes: number;
  #messages: Uint8Array[] = [];
  #lengths: number[] = [];
  /** The bytes so far of an incomplete message, which ends in a later chunk. */
  #parts: Uint8Array[] = [];
  /** Total bytes of the complete messages that `take()` would return. */
  bytes = 0;

  /** @param isJson whether a comma follows each message */
  constructor(isJson: boolean) {
    this.#commaBytes = isJson ? 1 : 0;
  }

  /** Number of complete messages that `take()` would return. */
  get count(): number {
    return this.#messages.length;
  }

  /** Adds the next chunk of the stream in steps, because it can have 250,000 messages. */
  *add({ bytes, ends }: Pick<Stretch, "bytes" | "ends">): Generator<void, void, void> {
    let from = 0;
    for (const end of ends) {
      const message = this.#complete(bytes.subarray(from, end - this.#commaBytes));
      const storedBytes = message.length + this.#commaBytes;
      from = end;
      this.bytes += storedBytes;
      this.#lengths.push(storedBytes);
      this.#messages.push(message);
      if (this.count % MESSAGES_PER_STEP === 0) yield;
    }
    if (from < bytes.length) this.#parts.push(bytes.subarray(from));
  }

  /** Returns the messages that were completed since the last call. */
  take(): Messages {
    const taken = { messages: this.#messages, lengths: this.#lengths };
    this.#messages = [];
    this.#lengths = [];
    this.bytes = 0;
    return taken;
  }

  #complete(last: Uint8Array): Uint8Array {
    if (this.#parts.length === 0) return last;
    const parts = [...this.#parts, last];
    this.#parts = [];
    return joinBytes(parts);
  }
}
