/**
 * Shows a running answer in a page. An update costs more as the answer grows, so large answers get fewer.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import { pause } from "../../pause.ts";
import { MessageBuilder } from "../builder.ts";

/** Each of these adds a millisecond between updates. An update parses all unfinished tool inputs. */
const INPUT_LENGTH_PER_MS = 500;
const PARTS_PER_MS = 100;
/** Shorter pauses aren't worth a timer. */
const PAUSE_MS_MIN = 4;
/** The SDK has its own errors for chunks. These mean that the platform lacks a function. */
const PLATFORM_ERRORS = ["TypeError", "ReferenceError"];

/** Gets the message so far, and an error if this page is unable to build it. */
type Show = (message: UIMessage, error: Error | undefined) => void;

/** Collects the chunks that arrive between two updates. */
export class LiveAnswer {
  readonly #builder: MessageBuilder;
  readonly #show: Show;
  readonly #signal: AbortSignal;
  readonly #waiting: (readonly UIMessageChunk[])[] = [];
  /** The lengths of the unfinished tool inputs, by the ids of their calls. */
  readonly #inputs = new Map<string, number>();
  #isUpdating = false;

  /** @param start the message before the first chunk */
  constructor(start: UIMessage, show: Show, signal: AbortSignal) {
    this.#builder = new MessageBuilder(start);
    this.#show = show;
    this.#signal = signal;
  }

  /** After a chunk that doesn't fit, the answer stays as it is, and the backend ends it as failed. */
  add(chunks: readonly UIMessageChunk[]): void {
    if (chunks.length === 0) return;
    this.#waiting.push(chunks);
    for (const chunk of chunks) {
      if (chunk.type === "tool-input-delta") {
        const before = this.#inputs.get(chunk.toolCallId) ?? 0;
        this.#inputs.set(chunk.toolCallId, before + String(chunk.inputTextDelta).length);
      } else if ("toolCallId" in chunk) this.#inputs.delete(chunk.toolCallId);
    }
    if (!this.#isUpdating) this.#update();
  }

  async #update(): Promise<void> {
    this.#isUpdating = true;
    while (this.#waiting.length > 0 && !this.#signal.aborted) {
      await this.#builder.add(this.#waiting.splice(0).flat());
      const message = this.#builder.snapshot();
      const { error } = this.#builder;
      this.#show(message, error && PLATFORM_ERRORS.includes(error.name) ? error : undefined);
      const inputLength = [...this.#inputs.values()].reduce((sum, length) => sum + length, 0);
      const pauseMs = inputLength / INPUT_LENGTH_PER_MS + message.parts.length / PARTS_PER_MS;
      if (pauseMs >= PAUSE_MS_MIN) await pause(pauseMs, this.#signal);
    }
    this.#isUpdating = false;
  }
}
