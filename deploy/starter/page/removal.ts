import type { DurableChat } from "@ursula/adapters/ai-react";
import { isToolUIPart } from "ai";
import type { Message } from "../server/assistant.ts";
import { titleOf } from "./Tool.tsx";

/** Before an edit or a regeneration: asks the user if later turns or the results of tools would go. */
export function confirmRemoval(chat: DurableChat<Message>, message: Message): boolean {
  const removed = removedWith(chat, message);
  const later = removed[0]?.role === "assistant" ? removed.slice(1) : removed;
  const questions = later.filter(({ role }) => role === "user").length;
  // An approved call may have run, even if it has no result yet.
  const calls = removed.flatMap(({ parts }) => parts.filter(isToolUIPart)).filter((call) =>
    call.state === "output-available" || call.state === "output-error" || call.approval?.approved
  );
  if (later.length === 0 && calls.length === 0) return true;

  const lines = [
    questions === 1 && "• 1 later question and its answer",
    questions > 1 && `• ${questions} later questions and their answers`,
    questions === 0 && later.length > 0 && "• the messages after the answer",
    ...calls.map((call) => `• the result of the tool call: ${titleOf(call).join(" ")}`),
    calls.length > 0 && "\nWhat a tool has done is not undone.",
  ];
  return confirm(["Remove this from the chat?\n", ...lines.filter(Boolean)].join("\n"));
}

/** Returns the answer that would be replaced, and the messages that would go with it. */
function removedWith(chat: DurableChat<Message>, { id, role }: Message): Message[] {
  // Queued and rejected questions stay.
  const messages = chat.messages.filter(({ id }) =>
    !chat.queued.has(id) && !(chat.pending.has(id) && chat.rejected?.some((one) => one.id === id))
  );
  const at = messages.findIndex((message) => message.id === id);
  if (at < 0) return [];
  if (role === "user") return messages.slice(at + 1);
  // So do the reminders after the last answer.
  const isLast = at === messages.findLastIndex(({ role }) => role === "user") + 1;
  return messages.slice(at, isLast ? at + 1 : undefined);
}
