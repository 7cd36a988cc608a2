/**
 * Asks the model for one attempt, and finds out why it has failed.
 *
 * An error without a status can be an outage or a rejection, so its question stays in the prompt. If a later
 * call fails before any output, it is repeated once without such questions. If that works, they were the cause.
 *
 * @module
 */

import { AISDKError, RetryError, type UIMessage, type UIMessageChunk } from "ai";
import { type Answer, chunksIn } from "./answers.ts";
import type { Item } from "./chunks.ts";
import { endingOf } from "./endings.ts";
import type { Conversation, Ending } from "./log.ts";
import { promptOf, suspectsIn } from "./prompt.ts";
import { isApproved } from "./tools.ts";

/** With these, a provider refuses what a request contains. */
const REJECTIONS = [400, 413, 415, 422];
/** The SDK's errors for a file that it can't pass on. */
const UNUSABLE_CONTENT = /Download|InvalidDataContent|Unsupported/;
/** Chunks that don't show that the model has accepted its prompt. */
const PRELUDE = /^(start|finish|data|source|message-metadata|abort)\b/;

/** The app's side of a {@linkcode ModelCall}. */
export interface ModelCallOptions {
  readonly answer: (prompt: UIMessage[]) => Answer | PromiseLike<Answer>;
  readonly errorText: (error: unknown) => string;
  readonly signal: AbortSignal;
}

/** The items of one attempt. */
export class ModelCall {
  /** Why the answer is incomplete, once the items have ended. */
  ending: Ending | undefined;
  readonly #chat: Conversation;
  readonly #options: ModelCallOptions;

  /** @param chat with the event that has begun the attempt */
  constructor(chat: Conversation, options: ModelCallOptions) {
    this.#chat = chat;
    this.#options = options;
  }

  async *items(): AsyncGenerator<Item> {
    const prompt = promptOf(this.#chat), prelude: string[] = [];
    // An answer that continues may have run a tool, so it is never repeated.
    let canRepeat = prompt.at(-1)?.role === "user";
    for await (const chunk of this.#ask(prompt)) {
      canRepeat &&= PRELUDE.test(chunk.type);
      if (canRepeat) prelude.push(chunk.type);
      yield chunk;
    }
    const { reason, isTemporary } = this.ending ?? {};
    if (canRepeat && reason === "failed" && !isTemporary && !this.#options.signal.aborted) {
      yield* this.#askWithoutSuspects(prelude);
    }
  }

  /** @param prelude the types of the first call's chunks, which the answer must not get twice */
  async *#askWithoutSuspects(prelude: string[]): AsyncGenerator<Item> {
    const suspects = suspectsIn(this.#chat), prompt = promptOf(this.#chat, suspects);
    if (JSON.stringify(prompt) === JSON.stringify(promptOf(this.#chat))) return;
    let isAccepted = false;
    for await (const chunk of this.#ask(prompt)) {
      if (!isAccepted && !PRELUDE.test(chunk.type)) {
        isAccepted = true;
        yield { type: "beat", rejected: [...suspects] };
      }
      // A chunk with an id replaces what the first call has written.
      const isNew = isAccepted || chunk.type === "start" || "id" in chunk;
      if (isNew || !prelude.includes(chunk.type)) yield chunk;
      else prelude.splice(prelude.indexOf(chunk.type), 1);
    }
  }

  async *#ask(prompt: UIMessage[]): AsyncGenerator<UIMessageChunk> {
    const { answer, errorText, signal } = this.#options;
    const last = prompt.at(-1);
    let cause: unknown, ending: Ending | undefined;
    const onError = (error: unknown) => {
      cause = error;
      return lacksPageOutput(error, last) ? "" : errorText(error);
    };
    try {
      for await (const chunk of chunksIn(await answer(prompt), onError)) {
        ending = endingOf(chunk);
        if (chunk.type !== "error") yield chunk;
        if (ending) break;
      }
    } catch (error) {
      if (signal.aborted) return;
      console.error(error);
      ending = { reason: "failed", text: onError(error) };
    }
    if (ending?.reason !== "failed") this.ending = ending;
    else this.ending = lacksPageOutput(cause, last) ? undefined : { ...ending, ...classify(cause) };
  }
}

/** Whether the SDK hasn't asked the model because only the page can run an approved tool. */
function lacksPageOutput(error: unknown, answer: UIMessage | undefined): boolean {
  const { name, toolCallIds } = Object(error);
  return name === "AI_MissingToolResultsError" &&
    !!answer?.parts.some((part) =>
      isApproved(part) && toolCallIds.includes(Object(part).toolCallId)
    );
}

function classify(error: unknown): Pick<Ending, "isRejected" | "isTemporary"> {
  const cause = RetryError.isInstance(error) ? error.lastError : error;
  const { name, statusCode, status = statusCode, isRetryable } = Object(cause);
  const isUnusable = AISDKError.isInstance(cause) && UNUSABLE_CONTENT.test(name);
  if (isUnusable || REJECTIONS.includes(status)) return { isRejected: true };
  return typeof status === "number" || isRetryable === true ? { isTemporary: true } : {};
}
