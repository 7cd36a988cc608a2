import { useStream } from "@ursula/adapters/react";
import { useEffect, useMemo, useSyncExternalStore } from "react";
import { chatsOf, type ListedChat, type ListEvent, listOf } from "../shared.ts";
import type { Account } from "./account.ts";
import { deleteDrafts, getDraft, setDraft, useDraftNames } from "./drafts.ts";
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

  // Another device may have deleted a chat. The user can still be typing in the open one.
  useEffect(() => {
    const kept = new Set([openId, ...chats.map(({ id }) => id)]);
    for (const { type, id } of messages) if (type === "deleted" && !kept.has(id)) deleteDrafts(id);
  }, [messages, chats, openId]);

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

/** Returns the text of an unsent message for each chat that has one, by the id of the chat. */
export function useUnsentChats(listed: ListedChat[]): Map<string, string> {
  const names = useDraftNames().filter((name) => /^[^/]+\/(first$|unsent\/)/.test(name));
  useEffect(() => {
    for (const { id } of listed) {
      if (names.includes(`${id}/first`)) setDraft(`${id}/first`, undefined);
    }
  });
  // The oldest message of a chat comes last, and wins.
  return new Map(names.reverse().map((name) => [name.split("/")[0], getDraft(name) ?? ""]));
}

function onVisibilityChange(listener: () => void): () => void {
  document.addEventListener("visibilitychange", listener);
  return () => document.removeEventListener("visibilitychange", listener);
}
