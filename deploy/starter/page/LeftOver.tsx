import type { DurableChat } from "@ursula/adapters/ai-react";
import type { Message } from "../server/assistant.ts";
import { setDraft, useDraft } from "./drafts.ts";
import { passFocus } from "./focus.ts";
import { confirmRemoval } from "./removal.ts";
import { unsentDraft } from "./unsent.ts";

interface Props {
  chat: DurableChat<Message>;
  /** The id of the question. */
  id: string;
  onDismiss: (text: string) => void;
}

/** A question or an edit that another tab hasn't sent. That tab may be closed. */
export function LeftOver({ chat, id, onDismiss }: Props) {
  const draft = unsentDraft(chat.id, id);
  const text = useDraft(draft) ?? "";
  const edited = chat.messages.find((message) => message.id === id);

  function send() {
    // With the same id, a question is stored once, whichever tabs send it.
    if (!edited) chat.sendMessage({ id, parts: [{ type: "text", text }] });
    else if (confirmRemoval(chat, edited)) chat.sendMessage({ text, messageId: id });
  }

  function dismiss() {
    setDraft(draft, undefined);
    onDismiss(text);
  }

  return (
    <article className="question">
      <p className="text" dir="auto">{text}</p>
      <small>{edited ? "Edit not sent yet" : "Not sent yet"}</small>
      <div ref={passFocus}>
        <button type="button" onClick={send}>Send now</button>{" "}
        <button type="button" onClick={dismiss}>Dismiss</button>
      </div>
    </article>
  );
}
