/**
 * Asks the model for one attempt, and finds out why it has failed.
 *
 * An error without a status can be an outage or a rejection, so its question stays in the prompt. If a later
 * call fails before any output, it is repeated once without such questions. If that works, they were the cause.
 *
 * @module
 */

import { AISDKError, isToolUIPart, RetryError, type UIMessage, type UIMessageChunk } from "ai";
import { type Answer, chunksIn } from "./answers.ts";
import { isData, type Item } from "./chunks.ts";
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
    const prompt = promptOf(this.#chat), prelude = new Set<string>();
    // An answer that continues may have run a tool, so it is never repeated.
    let canRepeat = prompt.at(-1)?.role === "user", hasStarted = false, isInText = false;
    for await (const chunk of this.#ask(prompt)) {
      // A complete text before the model's first step is the app's own.
      if (chunk.type.startsWith("text-") && !hasStarted) isInText = chunk.type !== "text-end";
      else canRepeat &&= PRELUDE.test(chunk.type);
      hasStarted ||= chunk.type === "start-step";
      if (canRepeat) prelude.add(chunk.type);
      yield chunk;
    }
    canRepeat &&= !isInText;
    const { reason, isTemporary } = this.ending ?? {};
    if (canRepeat && reason === "failed" && !isTemporary && !this.#options.signal.aborted) {
      yield* this.#askWithoutSuspects(prelude);
    }
  }

  /** @param prelude the types of the first call's chunks, which the answer must not get twice */
  async *#askWithoutSuspects(prelude: ReadonlySet<string>): AsyncGenerator<Item> {
    const suspects = suspectsIn(this.#chat), prompt = promptOf(this.#chat, suspects);
    if (JSON.stringify(prompt) === JSON.stringify(promptOf(this.#chat))) return;
    let isAccepted = false, hasStarted = false;
    for await (const chunk of this.#ask(prompt)) {
      const { type } = chunk;
      hasStarted ||= type === "start-step";
      const isPrelude = PRELUDE.test(type) || (!hasStarted && prelude.has(type));
      if (!isAccepted && !isPrelude) {
        isAccepted = true;
        yield { type: "beat", rejected: [...suspects] };
      }
      // These replace what the first call has written.
      const replaces = /^(start|finish|message-metadata)$/.test(type) ||
        (isData(chunk) && "id" in chunk);
      if (isAccepted || replaces || !prelude.has(type)) yield chunk;
    }
  }

  async *#ask(prompt: UIMessage[]): AsyncGenerator<UIMessageChunk> {
    const { answer, errorText, signal } = this.#options;
    const approved = prompt.at(-1)?.parts.filter(isToolUIPart).filter(isApproved) ?? [];
    const notRun = new Set(approved.map(({ toolCallId }) => toolCallId));
    let cause: unknown, ending: Ending | undefined;
    const onError = (error: unknown) => errorText(cause = error);
    try {
      for await (const chunk of chunksIn(await answer(prompt), onError)) {
        if ("toolCallId" in chunk) notRun.delete(chunk.toolCallId);
        if (chunk.type !== "error") yield chunk;
        // The backend runs approved tools before it asks the model, so these are in the page.
        else if (notRun.size > 0 && missesResults(cause)) break;
        ending = endingOf(chunk);
        if (ending) break;
      }
    } catch (error) {
      if (signal.aborted) return;
      console.error(error);
      ending = { reason: "failed", text: onError(error) };
    }
    this.ending = ending?.reason === "failed" ? { ...ending, ...classify(cause) } : ending;
  }
}

/** The SDK refuses a prompt with a tool call that has no result. Early versions leave that to the provider. */
function missesResults(error: unknown): boolean {
  const { name, statusCode } = Object(error);
  return name === "AI_MissingToolResultsError" || statusCode === 400;
}

function classify(error: unknown): Pick<Ending, "isRejected" | "isTemporary"> {
  const cause = RetryError.isInstance(error) ? error.lastError : error;
  const { name, statusCode, status = statusCode, isRetryable } = Object(cause);
  const isUnusable = AISDKError.isInstance(cause) && UNUSABLE_CONTENT.test(name);
  if (isUnusable || REJECTIONS.includes(status)) return { isRejected: true };
  return typeof status === "number" || isRetryable === true ? { isTemporary: true } : {};
}
