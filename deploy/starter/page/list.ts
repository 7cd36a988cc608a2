import { useStream } from "@ursula/adapters/react";
import { useEffect, useMemo, useSyncExternalStore } from "react";
import { chatsOf, type ListedChat, type ListEvent, listOf } from "../shared.ts";
import type { Account } from "./account.ts";
import { repairList } from "./repair.ts";

/** Returns the user's chats, the newest first, and marks the open one as read while it is visible. */
export function useChatList(
  account: Account,
  openId: string,
): ListedChat[] {
  const { user, ursula } = account;
  const list = useMemo(() => ursula.stream<ListEvent>(listOf(user)), [
    ursula,
    user,
  ]);
  // While the list is deleted, this has no messages.
  const { messages } = useStream(list);
  const chats = useMemo(() => chatsOf(messages), [messages]);
  useEffect(() => {
    repairList(account).catch(console.error);
  }, [account]);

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

function onVisibilityChange(listener: () => void): () => void {
  document.addEventListener("visibilitychange", listener);
  return () => document.removeEventListener("visibilitychange", listener);
}
