/**
 * Chooses the messages that the model gets. One that a provider refuses would make every later answer
 * fail.
 *
 * @module
 */

import { AISDKError, RetryError, type UIMessage } from "ai";
import { hasContent } from "./chunks.ts";
import type { Conversation } from "./log.ts";
import { settle, waitsForPage } from "./tools.ts";

/** With these, a provider refuses what a request contains. */
const REJECTIONS = [400, 413, 415, 422];
/** The SDK's errors for a file that it can't pass on. */
const UNUSABLE_CONTENT = /Download|InvalidDataContent|Unsupported/;

/** Returns the conversation without empty answers and rejected questions. */
export function promptOf({ messages, endings }: Conversation): UIMessage[] {
  const prompt: UIMessage[] = [];
  for (const message of messages) {
    const ending = endings.get(message.id);
    if (message.role === "user" || hasContent(message)) {
      // `setMessages()` can leave an open tool call in the middle.
      prompt.push(message !== messages.at(-1) && waitsForPage(message) ? settle(message) : message);
    } else if (ending?.reason === "failed" && !ending.isTemporary) {
      // Any question that the model hasn't answered yet can be the cause.
      while (prompt.at(-1)?.role === "user") prompt.pop();
    }
  }
  return prompt;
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
