/**
 * Builds the prompt: the messages that the page shows, without those that a provider has rejected,
 * which would make every later answer fail.
 *
 * @module
 */

import type { UIMessage } from "ai";
import { hasContent, isPromptPart } from "./chunks.ts";
import { apply, type ChangeEvent, type Conversation } from "./log.ts";
import { omittedByOlderReleases } from "./older_rejections.ts";
import { replayOf } from "./replay.ts";
import { lastStepWith, markUnfinished } from "./steps.ts";
import {
  dismiss,
  isApproved,
  isAppTool,
  isSettled,
  settle,
  type ToolPart,
  waitsForPage,
} from "./tools.ts";
import { withUserTurns } from "./turns.ts";

const REJECTED_OUTPUT = "This tool has run, but its result can't be shown. Don't run it again.";
const REJECTED_ERROR = "This tool's error can't be shown. The tool may have run.";

/** Returns the conversation without empty answers, rejected questions and rejected tool results. */
export function promptOf(chat: Conversation): UIMessage[] {
  const { messages, endings } = chat, omitted = omittedIn(chat);
  return withUserTurns(messages.flatMap((message, at) => {
    const { id, role } = message, isLast = at === messages.length - 1;
    if (role === "user") return omitted.has(id) ? [] : [message];
    let answer = endings.has(id) ? markUnfinished(message) : message;
    if (omitted.has(id)) answer = withoutLastResults(answer);
    answer = replayOf(isLast ? answer : withoutOpenCalls(answer), isLast);
    return (endings.has(id) ? answer.parts.some(isPromptPart) : hasContent(answer)) ? [answer] : [];
  }));
}

/** `setMessages()` and older releases can leave an open tool call in the middle of a chat. */
function withoutOpenCalls(answer: UIMessage): UIMessage {
  if (waitsForPage(answer)) return dismiss(answer);
  return answer.parts.some(isApproved) ? settle(answer) : answer;
}

/** Returns the ids of the rejected questions, and of the answers with rejected tool results. */
export function omittedIn(chat: Conversation): Set<string> {
  const omitted = omittedByOlderReleases(chat), earlier = new Set<string>();
  for (const { id } of chat.messages) {
    earlier.add(id);
    // `setMessages()` can remove a question, and a later one can reuse its id.
    for (const input of chat.endings.get(id)?.omitted ?? []) {
      if (earlier.has(input)) omitted.add(input);
    }
  }
  return omitted;
}

/** Returns the ids of the rejected messages that a change sends again as they are, if any. */
export function resentBy(chat: Conversation, change: ChangeEvent): string[] | undefined {
  const after = apply(chat, change), stillOmitted = omittedIn(after);
  const isEdited = (id: string) =>
    change.messages.some((one) => one.id === id && one.role === "user");
  const resent = [...omittedIn(chat)].filter((id) =>
    !stillOmitted.has(id) && !isEdited(id) && after.messages.some((one) => one.id === id)
  );
  return resent.length > 0 ? resent : undefined;
}

/** Replaces the newest tool results with placeholders. */
function withoutLastResults(message: UIMessage): UIMessage {
  const step = lastStepWith(message, isAppTool);
  const parts = message.parts.map((part) =>
    isAppTool(part) && step.includes(part) ? withoutResult(part) : part
  );
  return { ...message, parts };
}

function withoutResult(part: ToolPart): ToolPart {
  const rest = {
    ...Object(part),
    approval: part.approval && { ...part.approval, reason: undefined },
  };
  if (part.state === "output-denied" || isSettled(part)) return rest;
  const errorText = part.state === "output-available" ? REJECTED_OUTPUT : REJECTED_ERROR;
  // As an output, the text would be passed to the tool's `toModelOutput()`.
  return { ...rest, state: "output-error", errorText, output: undefined };
}
