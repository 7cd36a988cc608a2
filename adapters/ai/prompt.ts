/**
 * Chooses the messages that the model gets. One that a provider rejects would make every later answer
 * fail.
 *
 * @module
 */

import { isToolUIPart, type UIMessage } from "ai";
import { hasContent } from "./chunks.ts";
import type { Conversation } from "./log.ts";
import { isApproved, settle, type ToolPart, waitsForPage } from "./tools.ts";

const REJECTED_OUTPUT = "This tool has run, but its result can't be shown. Don't run it again.";
const REJECTED_ERROR = "This tool's error can't be shown. The tool may have run.";

/**
 * Returns the conversation without empty answers, and without the inputs of rejected ones.
 *
 * @param suspects further answers that count as rejected
 */
export function promptOf(
  chat: Conversation,
  suspects: ReadonlySet<string> = new Set(),
): UIMessage[] {
  const { messages, endings } = chat, prompt = new Map<string, UIMessage>();
  /** The inputs since the model's last output. Any of them can be the cause of a rejection. */
  let unanswered: UIMessage[] = [];
  for (const [at, message] of messages.entries()) {
    const { id, role } = message, ending = endings.get(id);
    if (role === "user") {
      prompt.set(id, message);
      unanswered.push(message);
    } else if (ending ? hasModelOutput(message) : hasContent(message)) {
      // `setMessages()` and older releases can leave an open tool call in the middle.
      const isOpen = waitsForPage(message) || message.parts.some(isApproved);
      prompt.set(id, isOpen && at < messages.length - 1 ? settle(message) : message);
      if (isAcceptance(chat, at)) unanswered = ending ? [message] : [];
    }
    if (!ending?.isRejected && !suspects.has(id)) continue;
    for (const input of unanswered.splice(0)) {
      if (input.role === "user") prompt.delete(input.id);
      else prompt.set(input.id, withoutLastOutputs(input));
    }
  }
  return [...prompt.values()];
}

/** Returns the answers that have failed for an unknown reason since a prompt was last accepted. */
export function suspectsIn(chat: Conversation): Set<string> {
  const suspects = new Set<string>();
  for (const message of chat.messages) {
    const { id } = message;
    if (hasModelStep(message)) suspects.clear();
    const { reason, isRejected, isTemporary } = chat.endings.get(id) ?? {};
    if (reason === "failed" && !isRejected && !isTemporary) suspects.add(id);
  }
  return suspects;
}

/** Whether the message at an index shows that the provider has accepted those before it. */
function isAcceptance({ messages, endings }: Conversation, at: number): boolean {
  const message = messages[at];
  if (message?.role !== "assistant" || !hasModelOutput(message)) return false;
  // A message behind an answer, such as a reminder, isn't from the model.
  return endings.has(message.id) ? hasModelStep(message) : messages[at - 1]?.role !== "assistant";
}

/** Text outside of a step can be the app's own, such as its reply to a command. */
function hasModelStep(message: UIMessage): boolean {
  return hasModelOutput(message) &&
    message.parts.some((part) => part.type === "step-start" || isToolUIPart(part));
}

/** An app can add data and sources before it asks the model. */
function hasModelOutput(message: UIMessage): boolean {
  const parts = message.parts.filter(({ type }) => !/^(data|source)-/.test(type));
  return hasContent({ ...message, parts });
}

/** Replaces the tool outputs of the last step with content, to which the model never responded. */
function withoutLastOutputs(message: UIMessage): UIMessage {
  const parts = [...message.parts];
  let isInStep = false;
  for (const [at, part] of [...parts.entries()].reverse()) {
    if (isInStep && part.type === "step-start") break;
    isInStep ||= hasModelOutput({ ...message, parts: [part] });
    if (isToolUIPart(part) && !part.providerExecuted) parts[at] = withoutResult(part);
  }
  return { ...message, parts };
}

function withoutResult(part: ToolPart): ToolPart {
  const rest = {
    ...Object(part),
    approval: part.approval && { ...part.approval, reason: undefined },
  };
  if (part.state === "output-denied") return rest;
  const errorText = part.state === "output-available" ? REJECTED_OUTPUT : REJECTED_ERROR;
  // As an output, the text would be passed to the tool's `toModelOutput()`.
  return { ...rest, state: "output-error", errorText, output: undefined };
}
