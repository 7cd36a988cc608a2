/**
 * Calls the app's `answer()` once for an attempt, and classifies its failure.
 *
 * @module
 */

import { AISDKError, isToolUIPart, RetryError, type UIMessageChunk } from "ai";
import { chunksIn } from "./answers.ts";
import { endingOf } from "./endings.ts";
import type { Ending } from "../log.ts";
import type { ChatHandlerOptions } from "./options.ts";
import { isOverflow } from "./overflow.ts";
import { readIn, type RequestContext, signalIn } from "./request_context.ts";
import { isApproved } from "../tools.ts";

/** The statuses with which a provider rejects the content of a request. */
const REJECTIONS = [400, 413, 415, 422];
/** The SDK's errors for a file that it can't pass on. */
const UNUSABLE_CONTENT = /Download|InvalidDataContent|UnsupportedFunctionality/;
/** The types and codes of Anthropic and OpenAI for an outage within a stream, which has no status. */
const OUTAGES = [
  "overloaded_error",
  "api_error",
  "rate_limit_error",
  "server_error",
  "rate_limit_exceeded",
];

type Question = Parameters<ChatHandlerOptions["answer"]>[0];

/** The chunks of one attempt. */
export class ModelCall {
  /** Why the answer is incomplete, once the chunks have ended. */
  ending: Ending | undefined;
  readonly #app: ChatHandlerOptions;
  readonly #question: Question;
  readonly #inContext: RequestContext;

  /** @param inContext that of the question's request */
  constructor(app: ChatHandlerOptions, question: Question, inContext: RequestContext) {
    this.#app = app;
    this.#question = question;
    this.#inContext = inContext;
  }

  chunks(): AsyncIterable<UIMessageChunk, void> {
    return readIn(this.#inContext, this.#generate());
  }

  async *#generate(): AsyncGenerator<UIMessageChunk, void> {
    const { errorText = () => "Something has gone wrong." } = this.#app;
    const { messages, abortSignal } = this.#question;
    const approved = messages.at(-1)?.parts.filter(isToolUIPart).filter(isApproved) ?? [];
    const notRun = new Set(approved.map(({ toolCallId }) => toolCallId));
    // The SDK also reports the errors of tools here, so this only explains an `error` chunk.
    let cause: unknown;
    const onError = (error: unknown) => {
      cause = error;
      return errorText(error);
    };
    const question = { ...this.#question, abortSignal: signalIn(this.#inContext, abortSignal) };
    try {
      for await (const chunk of chunksIn(await this.#app.answer(question), onError)) {
        if ("toolCallId" in chunk) notRun.delete(chunk.toolCallId);
        if (chunk.type === "error") {
          // The backend runs approved tools before it asks the model, so these are in the page.
          const isLeftToPage = notRun.size > 0 && missesResults(cause);
          if (!isLeftToPage) this.ending = failureOf(cause, chunk.errorText);
          return;
        }
        yield chunk;
        this.ending = endingOf(chunk);
        if (this.ending) return;
      }
    } catch (error) {
      if (abortSignal.aborted) return;
      console.error(error);
      this.ending = failureOf(error, errorText(error));
    }
  }
}

/** The SDK refuses a prompt with a tool call that has no result. Early versions leave that to the provider. */
function missesResults(error: unknown): boolean {
  const { name, statusCode } = Object(error);
  return name === "AI_MissingToolResultsError" || statusCode === 400;
}

function isOutage(event: unknown): boolean {
  const { error, response } = Object(event);
  const { type, code } = Object(error ?? response?.error ?? event);
  return OUTAGES.includes(type) || OUTAGES.includes(code);
}

function failureOf(error: unknown, text: string): Ending {
  const failure: Ending = { reason: "failed", text };
  const cause = RetryError.isInstance(error) ? error.lastError : error;
  if (isOverflow(cause)) return { ...failure, isRejected: true, isTooLong: true };
  const { name, statusCode, status = statusCode, isRetryable } = Object(cause);
  const isUnusable = AISDKError.isInstance(cause) && UNUSABLE_CONTENT.test(name);
  if (isUnusable || REJECTIONS.includes(status)) return { ...failure, isRejected: true };
  const isTemporary = typeof status === "number" || isRetryable === true || isOutage(cause);
  return isTemporary ? { ...failure, isTemporary } : failure;
}
