/**
 * Chooses the messages that the model gets. One that a provider refuses would make every later answer
 * fail.
 *
 * @module
 */

import { AISDKError, RetryError, type UIMessage } from "ai";
import { hasContent } from "./chunks.ts";
import type { Conversation } from "./log.ts";
import { isApproved, settle, waitsForPage } from "./tools.ts";

/** With these, a provider refuses what a request contains. */
const REJECTIONS = [400, 413, 415, 422];
/** The SDK's errors for a file that it can't pass on. */
const UNUSABLE_CONTENT = /Download|InvalidDataContent|Unsupported/;

/** Returns the conversation without empty answers and rejected questions. */
export function promptOf({ messages, endings }: Conversation): UIMessage[] {
  const prompt: UIMessage[] = [];
  for (const message of messages) {
    const ending = endings.get(message.id);
    if (ending?.reason === "failed" && !ending.isTemporary && !hasModelOutput(message)) {
      // Any question that the model hasn't answered yet can be the cause.
      while (prompt.at(-1)?.role === "user") prompt.pop();
    } else if (message.role === "user" || (ending ? hasModelOutput : hasContent)(message)) {
      // `setMessages()` and older releases can leave an open tool call in the middle.
      const isOpen = waitsForPage(message) || message.parts.some(isApproved);
      prompt.push(message !== messages.at(-1) && isOpen ? settle(message) : message);
    }
  }
  return prompt;
}

/** An app can add data and sources before it asks the model. */
function hasModelOutput(message: UIMessage): boolean {
  const parts = message.parts.filter(({ type }) => !/^(data|source)-/.test(type));
  return hasContent({ ...message, parts });
}

/** Whether the SDK hasn't asked the model because only the page can run an approved tool. */
export function lacksPageOutput(error: unknown, prompt: readonly UIMessage[]): boolean {
  const { name, toolCallIds } = Object(error);
  return name === "AI_MissingToolResultsError" && !!prompt.at(-1)?.parts
    .some((part) => isApproved(part) && toolCallIds.includes(Object(part).toolCallId));
}

/** Whether the model may accept this prompt another time. */
export function isTemporaryFailure(error: unknown, prompt: readonly UIMessage[]): boolean {
  const cause = RetryError.isInstance(error) ? error.lastError : error;
  if (AISDKError.isInstance(cause) && UNUSABLE_CONTENT.test(cause.name)) return false;
  const { statusCode, status = statusCode, isRetryable } = Object(cause);
  if (typeof status === "number") return !REJECTIONS.includes(status);
  // After an unknown error, a question gets one more chance, together with the next one.
  return isRetryable === true || prompt.at(-2)?.role !== "user";
}
