/**
 * Keeps the turns of a prompt in order. Claude and Gemini only respond to a user or to a tool's
 * result, and Gemini also requires one of those before each earlier tool call.
 *
 * @module
 */

import { isToolUIPart, type UIMessage } from "ai";
import { isReply } from "../chunks.ts";
import { isUnfinished, type Part, stepsIn } from "../steps.ts";
import { isAppTool } from "../tools.ts";

/** Adds a user's message wherever the model would otherwise have to respond to itself. */
export function withUserTurns(messages: readonly UIMessage[]): UIMessage[] {
  const prompt: UIMessage[] = [];
  let isModelsTurn = false;
  for (const message of messages.flatMap(splitAtRetries)) {
    if (message.role === "user") isModelsTurn = true;
    const steps = message.role === "assistant" ? stepsIn(message) : [];
    const replies = steps.filter((step) => step.some(isReply));
    if (!isModelsTurn && replies[0]?.some(isAppTool)) prompt.push(continuation(prompt));
    prompt.push(message);
    isModelsTurn = replies.at(-1)?.some(getsResponse) ?? isModelsTurn;
  }
  return isModelsTurn ? prompt : [...prompt, continuation(prompt)];
}

/** Splits an answer where a retry needed a user's turn. The last piece keeps the id. */
function splitAtRetries(message: UIMessage): UIMessage[] {
  const pieces: UIMessage[] = [], steps = stepsIn(message);
  const parts: Part[] = [];
  for (const [at, step] of steps.entries()) {
    for (const part of step) parts.push(part);
    if (at < steps.length - 1 && isUnfinished(step) && !step.some(getsResponse)) {
      pieces.push({ ...message, id: `${message.id}:${at}`, parts: parts.splice(0) });
    }
  }
  return [...pieces, { ...message, parts }];
}

/** Whether the SDK adds a tool message for this part. */
function getsResponse(part: Part): boolean {
  return isToolUIPart(part) && isReply(part) && (!part.providerExecuted || !!part.approval);
}

function continuation(before: readonly UIMessage[]): UIMessage {
  const id = `${before.at(-1)?.id ?? ""}:continue`;
  // Apps read settings, such as the model, from the last user message.
  const metadata = before.filter(({ role }) => role === "user").at(-1)?.metadata;
  return {
    id,
    role: "user",
    ...metadata !== undefined && { metadata },
    parts: [{ type: "text", text: "Continue." }],
  };
}
