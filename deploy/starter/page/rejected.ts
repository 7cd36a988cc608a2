// The text of a question or an edit that the backend has rejected goes back into a field.

import type { DurableChat } from "@ursula/adapters/ai-react";
import { useLayoutEffect, useState } from "react";
import type { Message } from "../server/assistant.ts";
import { addToDraft, getDraft, setDraft, useDraft } from "./drafts.ts";
import { textOf } from "./parts.ts";
import { confirmRemoval } from "./removal.ts";
import { unsentDraft } from "./unsent.ts";

type Chat = DurableChat<Message>;

/** An error, and what its buttons do. */
export interface Problem {
  error: Error;
  retry(): void;
  dismiss(): void;
}

/**
 * Opens a rejected edit again, and takes it from the chat, which would send it after a reload.
 * Rejected questions then move to `draft`. Returns the problem for as long as the edit is open.
 */
export function useRejectedEdit(chat: Chat, draft: string): Problem | undefined {
  const [last, setLast] = useState<{ edit: Message; error: Error }>();
  const draftOf = (edit?: Message) => `${chat.id}/edit/${edit?.id}`;
  // In a later effect, `takeBack()` could discard a rejection that this render doesn't have.
  useLayoutEffect(() => {
    const edits = chat.rejected?.filter(({ id }) => !chat.pending.has(id)) ?? [];
    if (!edits[0] || !chat.error) return;
    for (const edit of edits) setDraft(draftOf(edit), getDraft(draftOf(edit)) ?? textOf(edit));
    setLast({ edit: edits[0], error: chat.error });
    takeBack(chat, draft);
  }, [chat.rejected]);

  const text = useDraft(draftOf(last?.edit));
  if (!last) return;
  const { edit, error } = last;
  const dismiss = () => setLast(undefined);
  if (text === undefined) dismiss();

  function retry() {
    // The chat may have grown since the user agreed to the edit.
    if (!confirmRemoval(chat, edit)) return;
    if (text === textOf(edit)) setDraft(draftOf(edit), undefined);
    dismiss();
    chat.sendMessage({ text: textOf(edit), messageId: edit.id });
  }
  return { error, retry, dismiss };
}

/** Clears the error, and moves the rejected questions to the beginning of this draft. */
export function takeBack(chat: Chat, draft: string, exceptId?: string): void {
  const texts = (chat.rejected ?? [])
    .filter(({ id }) => chat.pending.has(id) && id !== exceptId).map(textOf);
  if (texts.length > 0) {
    addToDraft(draft, texts.join("\n\n"));
    setDraft(`${chat.id}/first`, undefined);
  }
  for (const { id } of chat.rejected ?? []) setDraft(unsentDraft(chat.id, id), undefined);
  chat.clearError();
}
