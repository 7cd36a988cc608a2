/**
 * Turns the items of an attempt into its message, and decides whether that is complete.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import { MessageBuilder } from "./builder.ts";
import { chunksOf, hasContent, INTERRUPTED, isData, type Item } from "./chunks.ts";
import type { Ended, Ending } from "./log.ts";
import { leaveToPage, settle } from "./tools.ts";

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
  const chunks = chunksOf(items);
  const builder = new MessageBuilder(start);
  await builder.add(chunks);
  const message = builder.snapshot();
  const finishReason = chunks.filter((chunk) => chunk.type === "finish").at(-1)?.finishReason;
  const hasData = items.some(isData) || undefined;
  const isEmpty = !hasContent(message) && !hasData && message.metadata === undefined;
  const isCutOff = finishReason !== "stop" &&
    message.parts.some((part) => "state" in part && /streaming/.test(part.state ?? ""));

  const end = items.find((item) => item.type === "end");
  let ending = end ? end.ending : INTERRUPTED;
  if (builder.error) console.error(builder.error);
  if (isEmpty && finishReason === "content-filter") ending ??= { ...FAILED, isRejected: true };
  if (builder.error || isEmpty) ending ??= FAILED;
  if (isCutOff) ending ??= INTERRUPTED;
  return {
    message: ending ? settle(message) : leaveToPage(message),
    ending,
    finishReason,
    hasData,
    rejected: items.filter((item) => item.type === "beat").find((beat) => beat.rejected)?.rejected,
  };
}
