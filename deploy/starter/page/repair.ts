import { readChat } from "@ursula/adapters/ai";
import { chatOf, chatsOf, isChatId, type ListEvent, listOf, titleOf } from "../shared.ts";
import type { Account } from "./account.ts";

/**
 * Adds the chats that the list lacks. After a restore, it can be older or newer than they are.
 * This runs in the page, so that a huge list only slows down its own user.
 */
export async function repairList({ user, ursula, fetch }: Account): Promise<void> {
  const streams = await all(ursula.bucket("users").streams({ prefix: `${user}/chats/` }));
  const events = await all(ursula.stream<ListEvent>(listOf(user)).open({ live: false }));
  const listed = new Set(chatsOf(events).map(({ id }) => id));
  for (const { name } of streams) {
    const id = name.slice(chatOf(user, "").length);
    // Running answers have streams below their chats.
    if (!isChatId(id) || listed.has(id)) continue;
    const { messages } = await readChat(ursula, name);
    if (messages.length > 0) {
      await fetch(`/api/list/${id}`, { method: "PUT", body: titleOf(messages) });
    }
  }
}

function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  return Array.fromAsync(items).catch((error) => {
    if (error.status !== 404) throw error;
    return [];
  });
}
