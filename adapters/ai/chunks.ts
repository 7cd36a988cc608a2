/**
 * The stream of an attempt: the chunks of the AI SDK, signs of life, and an end. The first end
 * counts, whoever has appended it, so everybody makes the same message of the stream.
 *
 * @module
 */

import { readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";
import type { Attempt, Ending } from "./log.ts";

/** A message of an attempt's stream. */
export type Item =
  | UIMessageChunk
  | { readonly type: "beat" }
  | { readonly type: "end"; readonly ending?: Ending | undefined };

/** The ending after _Stop_. */
export const STOPPED: Ending = { reason: "stopped", text: "The answer was stopped." };
/** The ending of an answer whose writer or connection has gone. */
export const INTERRUPTED: Ending = { reason: "interrupted", text: "The answer was interrupted." };

/** Returns the name of an attempt's stream. */
export function streamOfAttempt(chat: string, { key }: Attempt): string {
  return `${chat}/${key}`;
}

/** Returns the chunks before the first end. Joins texts, because each chunk copies the message. */
export function chunksOf(items: readonly Item[]): UIMessageChunk[] {
  const chunks: UIMessageChunk[] = [];
  for (const item of items) {
    if (item.type === "end") break;
    if (item.type === "beat") continue;
    const last = chunks.at(-1);
    const isText = item.type === "text-delta" || item.type === "reasoning-delta";
    if (isText && last?.type === item.type && last.id === item.id) {
      chunks[chunks.length - 1] = { ...last, ...item, delta: last.delta + item.delta };
    } else {
      // The message has had its id since it was asked for.
      chunks.push(item.type === "start" ? { ...item, messageId: undefined } : item);
    }
  }
  return chunks;
}

/**
 * Returns the message after each chunk that changes it.
 *
 * @param start the message before the first chunk
 * @param onError called for a chunk that doesn't fit, which is the last one
 */
export function messagesOf(
  start: UIMessage,
  chunks: Iterable<UIMessageChunk> | AsyncIterable<UIMessageChunk>,
  onError: (error: unknown) => void,
): AsyncIterable<UIMessage> {
  const source = (async function* () {
    yield* chunks;
  })();
  const stream = new ReadableStream<UIMessageChunk>({
    async pull(controller) {
      const { done, value } = await source.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
  });
  return readUIMessageStream({ message: structuredClone(start), stream, onError });
}

/** Whether this is a data part, transient or not. */
export function isData({ type }: Item): boolean {
  return type.startsWith("data-");
}

/** Whether a message has something to show. */
export function hasContent({ parts }: UIMessage): boolean {
  return parts.some((part) => part.type !== "step-start" && !("text" in part && part.text === ""));
}
