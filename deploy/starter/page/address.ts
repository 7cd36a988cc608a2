import { generateId } from "ai";
import { useEffect, useState } from "react";
import { isChatId } from "../shared.ts";
import { setDraft } from "./drafts.ts";

/** What stands for a chat until its first question. No stream ever has this id. */
export function newChat(): string {
  return `new-${generateId()}`;
}

export function isNewChat(id: string): boolean {
  return id.startsWith("new-");
}

/**
 * Keeps the id of the open chat in the address. Its functions don't wait for `hashchange`, because
 * what the user types until then would go to the previous chat.
 */
export function useOpenChat() {
  const [open, setOpen] = useState<{ id: string; question?: string }>(inAddress);
  useEffect(() => {
    const follow = () => setOpen(inAddress());
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);

  function goTo(id: string) {
    location.hash = id;
    setOpen({ id });
  }

  /** Opens a chat with its first question. Returns a new id, which never blocks a restore. */
  function begin(question: string): string {
    const id = generateId();
    setDraft(`${id}/first`, question);
    history.replaceState(null, "", `#${id}`);
    setOpen({ id, question });
    return id;
  }
  return { ...open, goTo, begin };
}

function inAddress(): { id: string } {
  if (!isChatId(location.hash.slice(1))) history.replaceState(null, "", `#${newChat()}`);
  return { id: location.hash.slice(1) };
}
