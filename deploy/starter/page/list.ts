import { useStream } from "@ursula/adapters/react";
import { useEffect, useMemo, useSyncExternalStore } from "react";
import { type ListEvent, listOf } from "../shared.ts";
import type { Account } from "./account.ts";

export interface ListedChat {
  readonly id: string;
  title: string;
  answers: number;
  /** How many of the answers the user has seen, on any device. */
  read: number;
}

/** Returns the user's chats, the newest first, and marks the open one as read while it is visible. */
export function useChatList(
  { user, ursula }: Account,
  openId: string,
): ListedChat[] {
  const list = useMemo(() => ursula.stream<ListEvent>(listOf(user)), [
    ursula,
    user,
  ]);
  // While the list is deleted, this has no messages.
  const { messages } = useStream(list);
  const chats = useMemo(() => chatsOf(messages), [messages]);

  const isVisible = useSyncExternalStore(
    onVisibilityChange,
    () => !document.hidden,
  );
  const { answers = 0, read = 0 } = chats.find(({ id }) => id === openId) ?? {};
  useEffect(() => {
    if (!isVisible || read >= answers) return;
    list.append({ type: "read", id: openId, answers }).catch(console.error);
  }, [list, openId, isVisible, answers, read]);
  return chats;
}

function chatsOf(events: readonly ListEvent[]): ListedChat[] {
  const chats = new Map<string, ListedChat>();
  for (const event of events) {
    const { id } = event;
    const chat = chats.get(id);
    if (event.type === "asked" || event.type === "deleted") chats.delete(id);
    if (event.type === "asked") {
      chats.set(id, { id, answers: 0, read: 0, ...chat, title: event.title });
    }
    if (event.type === "answered" && chat) chat.answers++;
    if (event.type === "read" && chat) {
      // A tab may have seen more answers than a restored list has.
      chat.read = Math.max(chat.read, Math.min(event.answers, chat.answers));
    }
  }
  return [...chats.values()].reverse();
}

function onVisibilityChange(listener: () => void): () => void {
  document.addEventListener("visibilitychange", listener);
  return () => document.removeEventListener("visibilitychange", listener);
}
