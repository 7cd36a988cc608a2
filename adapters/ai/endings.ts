/**
 * Turns the items of an attempt into its message, and decides whether that is complete.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import { MessageBuilder } from "./builder.ts";
import { chunksOf, INTERRUPTED, isData, isPromptPart, isVisible, type Item } from "./chunks.ts";
import { type Conversation, type Ended, type Ending, withVerdict } from "./log.ts";
import { mayBeReference } from "./replay.ts";
import { markUnfinished } from "./steps.ts";
import { isAppTool, leaveToPage, settle } from "./tools.ts";

const FAILED: Ending = { reason: "failed", text: "The model has failed to answer." };
const ADVICE = "This chat keeps failing. If a message is the cause, editing it helps.";

/** Returns the ending for a chunk after which the SDK ends its stream normally. */
export function endingOf(chunk: UIMessageChunk): Ending | undefined {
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
  const isEmpty = !isVisible(message) && !hasData && message.metadata === undefined;
  const isCutOff = finishReason !== "stop" &&
    message.parts.some((part) => "state" in part && /streaming/.test(part.state ?? ""));

  const end = items.find((item) => item.type === "end");
  let ending = end ? end.ending : INTERRUPTED;
  if (builder.error) console.error(builder.error);
  // A filter that cuts off an answer has let its prompt pass.
  if (finishReason === "content-filter" && isLastStepEmpty(chunks)) {
    ending ??= { ...FAILED, isRejected: true };
  }
  if (builder.error || isEmpty) ending ??= FAILED;
  if (isCutOff) ending ??= INTERRUPTED;
  // A response that just ends between two parts looks complete, but may not have been stored.
  const isDoubtful = finishReason === "other" && message.parts.some(mayBeReference);
  const marked = isDoubtful ? markUnfinished(message) : message;
  return { message: (ending ? settle : leaveToPage)(marked), ending, finishReason, hasData };
}

/** Completes an ending for the log: with what prompts leave out, and with advice if failures repeat. */
export function endingInChat(chat: Conversation, answer: UIMessage, ending: Ending): Ending {
  const omitted = omittedAfter(chat, answer, ending);
  const isRepeated = chat.isFailing && ending.reason === "failed";
  // A model that has begun to respond has accepted the messages.
  const mayBeMessage = ending.isRejected || !(ending.isTemporary || hasOutput(chat, answer));
  return {
    ...withVerdict(ending, false),
    ...omitted && { omitted },
    ...isRepeated && mayBeMessage && { text: `${ending.text} ${ADVICE}` },
  };
}

function omittedAfter(
  chat: Conversation,
  answer: UIMessage,
  { isRejected }: Ending,
): readonly string[] | undefined {
  const before = chat.messages.at(-2);
  if (isRejected && answer.parts.some(isAppTool)) return [answer.id];
  if (isRejected) return before?.role === "user" ? [before.id] : [];
  return hasOutput(chat, answer) ? undefined : chat.attempt?.resent;
}

/** Whether the model has added anything in the running attempt. */
function hasOutput({ messages }: Conversation, answer: UIMessage): boolean {
  const start = messages.at(-1) ?? answer;
  return answer.parts.slice(start.parts.length).some(isPromptPart);
}

function isLastStepEmpty(chunks: readonly UIMessageChunk[]): boolean {
  const step = chunks.slice(chunks.map(({ type }) => type).lastIndexOf("start-step") + 1);
  return !step.some((chunk) =>
    "delta" in chunk ? chunk.delta !== "" : /^(tool-input|file)/.test(chunk.type)
  );
}
