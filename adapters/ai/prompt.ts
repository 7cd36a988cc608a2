/**
 * Chooses the messages that the model gets. One that a provider rejects would make every later answer
 * fail.
 *
 * @module
 */

import { isToolUIPart, type UIMessage } from "ai";
import { hasContent } from "./chunks.ts";
import type { Conversation } from "./log.ts";
import { isApproved, settle, waitsForPage } from "./tools.ts";

const REJECTED_OUTPUT = "This tool has run, but its result can't be shown. Don't run it again.";

/**
 * Returns the conversation without empty answers, and without the inputs of rejected ones.
 *
 * @param suspects further answers that count as rejected
 */
export function promptOf(
  { messages, endings }: Conversation,
  suspects: ReadonlySet<string> = new Set(),
): UIMessage[] {
  const prompt = new Map<string, UIMessage>();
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
      // A message behind an answer, such as a reminder, isn't from the model.
      if (ending) unanswered = [message];
      else if (messages[at - 1]?.role !== "assistant") unanswered = [];
    }
    if (!ending?.isRejected && !suspects.has(id)) continue;
    for (const input of unanswered.splice(0)) {
      if (input.role === "user") prompt.delete(input.id);
      else prompt.set(input.id, withoutLastOutputs(input));
    }
  }
  return [...prompt.values()];
}

/** Returns the ids of the answers that have failed for an unknown reason. */
export function suspectsIn({ endings }: Conversation): Set<string> {
  const unexplained = [...endings].filter(([, { reason, isRejected, isTemporary }]) =>
    reason === "failed" && !isRejected && !isTemporary
  );
  return new Set(unexplained.map(([id]) => id));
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
    if (!isToolUIPart(part) || part.state !== "output-available" || part.providerExecuted) continue;
    // As an output, the text would be passed to the tool's `toModelOutput()`.
    parts[at] = {
      ...Object(part),
      state: "output-error",
      errorText: REJECTED_OUTPUT,
      output: undefined,
    };
  }
  return { ...message, parts };
}
