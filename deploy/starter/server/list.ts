import { readChat } from "@ursula/adapters/ai";
import type { Ursula } from "@ursula/client";
import type { UIMessage } from "ai";
import { chatOf, chatsOf, isChatId, type ListEvent, listOf } from "../shared.ts";

const TITLE_LENGTH_MAX = 80;

/** Adds to a user's list. If somebody has deleted the list, only a chat begins a new one. */
export async function note(ursula: Ursula, user: string, event: ListEvent): Promise<void> {
  const list = ursula.stream(listOf(user));
  if (event.type === "asked") await list.create();
  await list.append(event).catch(ignoreMissing);
}

export function titleOf(messages: readonly UIMessage[]): string {
  const text = messages[0]?.parts.find((part) => part.type === "text")?.text ?? "Chat";
  return text.slice(0, TITLE_LENGTH_MAX);
}

/** Adds the chats that a user's list lacks. After a restore, it can be older or newer than they are. */
export async function repairList(ursula: Ursula, user: string): Promise<void> {
  const streams = await all(ursula.bucket("users").streams({ prefix: `${user}/chats/` }));
  const events = await all(ursula.stream<ListEvent>(listOf(user)).open({ live: false }));
  const listed = new Set(chatsOf(events).map(({ id }) => id));
  for (const { name } of streams) {
    const id = name.slice(chatOf(user, "").length);
    // Running answers have streams below their chats.
    if (!isChatId(id) || listed.has(id)) continue;
    const { messages } = await readChat(ursula, name);
    if (messages.length > 0) {
      await note(ursula, user, { type: "asked", id, title: titleOf(messages) });
    }
  }
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  return await Array.fromAsync(items).catch(ignoreMissing) ?? [];
}

function ignoreMissing(error: { status?: number }): undefined {
  if (error.status !== 404) throw error;
}
