/**
 * The stream of an attempt: the chunks of the AI SDK, signs of life, and an end. The first end
 * counts, whoever has appended it, so everybody makes the same message of the stream.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import type { Attempt, Ending } from "./log.ts";
import type { Part } from "./steps.ts";

/** A message of an attempt's stream. */
export type Item =
  | UIMessageChunk
  | { readonly type: "beat" }
  | { readonly type: "end"; readonly ending?: Ending | undefined };

/** The ending after _Stop_. */
export const STOPPED: Ending = { reason: "stopped", text: "The answer was stopped." };
/** The ending of an answer whose writer or connection has gone. */
export const INTERRUPTED: Ending = { reason: "interrupted", text: "The answer was interrupted." };

/** The ending of an answer that has reached a quota. */
export const NO_SPACE: Ending = {
  reason: "interrupted",
  text: "There is no space left. Delete some chats.",
};

/** Returns the name of an attempt's stream. */
export function streamOfAttempt(chat: string, { key }: Attempt): string {
  return `${chat}/${key}`;
}

/** Returns the chunks before the first end. */
export function chunksOf(items: readonly Item[]): UIMessageChunk[] {
  const chunks: UIMessageChunk[] = [];
  for (const item of items) {
    if (item.type === "end") break;
    if (item.type !== "beat") chunks.push(item);
  }
  return chunks;
}

/** Whether this is a data part, transient or not. */
export function isData({ type }: Item): boolean {
  return type.startsWith("data-");
}

/** Whether a message has something to show. */
export function isVisible({ parts }: UIMessage): boolean {
  return parts.some(isVisiblePart);
}

/** Whether this part is something that the model has said or done, rather than thought. */
export function isReply(part: Part): boolean {
  return isVisiblePart(part) && !/^(data-|source-|reasoning)/.test(part.type) &&
    Object(part).state !== "input-streaming";
}

/** Whether a message has any content, visible or not. */
export function hasContent({ parts }: UIMessage): boolean {
  return parts.some(isContent);
}

/** Whether the SDK passes this part of an answer to the model. */
export function isPromptPart(part: Part): boolean {
  return isContent(part) && !/^(data|source)-/.test(part.type);
}

/** Provider packages keep their own bookkeeping in `custom` parts. */
function isVisiblePart(part: Part): boolean {
  return "text" in part ? /\S/.test(part.text) : !["step-start", "custom"].includes(part.type);
}

function isContent(part: Part): boolean {
  return part.type !== "step-start" && !("text" in part && part.text === "");
}
