/**
 * Measures messages, and cuts a chat down to a model's context window.
 *
 * @module
 */

import { isToolUIPart, type UIMessage } from "ai";

/** What a file counts as, about the tokens of an image. Its URL says nothing about its tokens. */
const FILE_LENGTH = 4_000;

/**
 * Returns the newest messages of a chat that have at most `maxLength` characters together, so that a
 * long chat stays within the model's context window. A token has about four characters in English,
 * and as few as one in other scripts. Leave room for your instructions, tools and the answer.
 *
 * It cuts before a question, so tool calls stay with their results. System messages and the last
 * question with its answer are always kept. A file counts as 4,000 characters.
 *
 * @throws RangeError if `maxLength` is negative or not a number
 */
export function newestMessages<M extends UIMessage>(
  messages: readonly M[],
  maxLength: number,
): M[] {
  if (!(maxLength >= 0)) {
    throw new RangeError(`maxLength is not a number of characters: ${maxLength}`);
  }
  const isSystem = ({ role }: M) => role === "system";
  let length = lengthOf(messages);
  let start = 0;
  for (const [at, message] of messages.entries()) {
    if (message.role !== "user") continue;
    if (length <= maxLength) break;
    length -= lengthOf(messages.slice(start, at).filter((one) => !isSystem(one)));
    start = at;
  }
  return messages.filter((message, at) => at >= start || isSystem(message));
}

/** Returns the number of characters that a model gets for these messages. */
export function lengthOf(messages: readonly UIMessage[]): number {
  return messages.flatMap(({ parts }) => parts).reduce((sum, part) => sum + partLength(part), 0);
}

function partLength(part: UIMessage["parts"][number]): number {
  if (part.type === "text" || part.type === "reasoning") return part.text.length;
  if (part.type === "file") return FILE_LENGTH;
  return isToolUIPart(part) ? JSON.stringify([part.input, part.output, part.errorText]).length : 0;
}
