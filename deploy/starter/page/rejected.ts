// The text of a question or an edit that the backend has rejected goes back into a field.

import type { DurableChat } from "@ursula/adapters/ai-react";
import { useEffect } from "react";
import type { Message } from "../server/assistant.ts";
import { addToDraft, getDraft, setDraft } from "./drafts.ts";
import { textOf } from "./parts.ts";
import { confirmRemoval } from "./removal.ts";

type Chat = DurableChat<Message>;

/** The chat doesn't show a rejected edit, so this opens it again. */
export function useRejectedEdits(chat: Chat): void {
  const edits = editsIn(chat);
  useEffect(() => {
    for (const edit of edits) {
      const draft = `${chat.id}/edit/${edit.id}`;
      setDraft(draft, getDraft(draft) ?? textOf(edit));
    }
  }, [JSON.stringify(edits)]);
}

/** Sends what was rejected again, or else retries the last answer. */
export function tryAgain(chat: Chat): void {
  const edits = editsIn(chat);
  // The chat may have grown since the user agreed to an edit.
  if (!edits.every((edit) => confirmRemoval(chat, edit))) return;
  for (const edit of edits) {
    const draft = `${chat.id}/edit/${edit.id}`;
    if (getDraft(draft) === textOf(edit)) setDraft(draft, undefined);
  }
  chat.retry();
}

/** Clears the error, and moves the rejected questions to the beginning of this draft. */
export function takeBack(chat: Chat, draft: string): void {
  const texts = chat.rejected?.filter(({ id }) => chat.pending.has(id)).map(textOf) ?? [];
  if (texts.length > 0) {
    addToDraft(draft, texts.join("\n\n"));
    setDraft(`${chat.id}/first`, undefined);
  }
  chat.clearError();
}

function editsIn({ rejected = [], pending }: Chat): Message[] {
  return rejected.filter(({ id }) => !pending.has(id));
}
