/**
 * Turns the items of an attempt into its message, and decides whether that is complete.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import { chunksOf, hasContent, INTERRUPTED, isData, type Item, messagesOf } from "./chunks.ts";
import type { Ended, Ending } from "./log.ts";
import { settle } from "./tools.ts";

const FAILED: Ending = { reason: "failed", text: "The model has failed to answer." };

/** The SDK reports a failure as a chunk, and then ends its stream normally. */
export function endingOf(chunk: UIMessageChunk): Ending | undefined {
  if (chunk.type === "error") return { reason: "failed", text: chunk.errorText };
  if (chunk.type === "abort") return INTERRUPTED;
  const reason: string | undefined = chunk.type === "finish" ? chunk.finishReason : undefined;
  return reason === "error" ? FAILED : reason === "interrupted" ? INTERRUPTED : undefined;
}

/** @param start the message before the first item */
export async function endedOf(start: UIMessage, items: readonly Item[]): Promise<Ended> {
  const end = items.find((item) => item.type === "end");
  let ending = end ? end.ending : INTERRUPTED;
  let message = start;
  const fail = (error: unknown) => {
    console.error(error);
    ending ??= FAILED;
  };
  for await (message of messagesOf(start, chunksOf(items), fail));
  if (!hasContent(message)) ending ??= FAILED;
  const isCutOff = message.parts.some((part) =>
    "state" in part && /streaming/.test(part.state ?? "")
  );
  if (isCutOff) ending ??= INTERRUPTED;
  return {
    message: ending ? settle(message) : message,
    ending,
    finishReason: items.filter((item) => item.type === "finish").at(-1)?.finishReason,
    hasData: items.some(isData) || undefined,
  };
}
