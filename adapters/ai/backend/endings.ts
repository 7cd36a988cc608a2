/**
 * Turns the items of an attempt into its message, and decides whether that is complete.
 *
 * @module
 */

import type { UIMessage, UIMessageChunk } from "ai";
import { MessageBuilder } from "../builder.ts";
import { chunksOf, INTERRUPTED, isData, isPromptPart, isVisible, type Item } from "../chunks.ts";
import { type Conversation, type Ended, type Ending, withVerdict } from "../log.ts";
import { mayBeReference } from "../replay.ts";
import { markUnfinished } from "../steps.ts";
import { isAppTool, leaveToPage, settle } from "../tools.ts";
import { lengthOf } from "./window.ts";

const FAILED: Ending = { reason: "failed", text: "The model has failed to answer." };
const ADVICE = "This chat keeps failing. If a message is the cause, editing it helps.";
const CHAT_TOO_LONG = "This chat is too long for the model. Start a new chat.";
const MESSAGE_TOO_LONG = "The last message is too long for the model in this chat. " +
  "Shorten it, or start a new chat.";
const RESULT_TOO_LONG = "A tool's result is too long for the model in this chat.";
/** Leaving out an input within both bounds would free too little of the model's context window. */
const SHORT_LENGTH_MAX = 2_000;
const SHORT_SHARE_MAX = 1 / 10;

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
  if (ending.isTooLong) return overflowInChat(chat, answer, ending);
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

/** A long question or tool result is left out like a rejected one, so that it can't block the chat. */
function overflowInChat(chat: Conversation, answer: UIMessage, ending: Ending): Ending {
  const messages = [...chat.messages.slice(0, -1), answer];
  const inputs = omittedAfter(chat, answer, ending) ?? [];
  const inputLength = lengthOf(messages.filter(({ id }) => inputs.includes(id)));
  const isRejected = inputLength > Math.min(SHORT_LENGTH_MAX, lengthOf(messages) * SHORT_SHARE_MAX);
  const ofInput = inputs.includes(answer.id) ? RESULT_TOO_LONG : MESSAGE_TOO_LONG;
  const text = `${ending.text} ${isRejected ? ofInput : CHAT_TOO_LONG}`;
  const omitted = omittedAfter(chat, answer, { ...ending, isRejected });
  return { ...ending, text, isRejected, ...omitted && { omitted } };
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
