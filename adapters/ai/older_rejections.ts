/**
 * Reads the rejections that 0.6.0 and earlier have stored, which have no `omitted`. Those releases
 * left out all inputs since the model's last output.
 *
 * @module
 */

import { isToolUIPart } from "ai";
import { isPromptPart } from "./chunks.ts";
import type { Conversation, Ending } from "./log.ts";
import { lastStepWith } from "./steps.ts";
import { isAppTool } from "./tools.ts";

/** Returns the ids of the questions, and of the answers with tool results, that they left out. */
export function omittedByOlderReleases({ messages, endings }: Conversation): Set<string> {
  const omitted = new Set<string>();
  let inputs: string[] = [];
  for (const [at, message] of messages.entries()) {
    const { id, role, parts } = message, ending = endings.get(id);
    const isFromModel = ending
      ? parts.some((part) => part.type === "step-start" || isToolUIPart(part))
      : messages[at - 1]?.role !== "assistant";
    if (role === "user") inputs.push(id);
    else if (role === "assistant" && isFromModel && parts.some(isPromptPart)) {
      inputs = ending && lastStepWith(message, isPromptPart).some(isAppTool) ? [id] : [];
    }
    if (!ending?.isRejected) continue;
    for (const input of inputs.splice(0)) if (!ending.omitted) omitted.add(input);
  }
  return omitted;
}

/**
 * Returns endings with `omitted` for the failed answers before an index. A retry or an edit stores
 * them, because it may remove the rejection from which their marks are derived.
 */
export function olderMarksBefore(chat: Conversation, end: number): [string, Ending][] {
  const marked = omittedByOlderReleases(chat);
  return chat.messages.slice(0, end).flatMap(({ id }, at): [string, Ending][] => {
    const ending = chat.endings.get(id), before = chat.messages[at - 1];
    if (!ending || ending.isRejected || ending.omitted) return [];
    const omitted = [...before?.role === "user" ? [before.id] : [], id].filter((id) =>
      marked.has(id)
    );
    return omitted.length > 0 ? [[id, { ...ending, omitted }]] : [];
  });
}
