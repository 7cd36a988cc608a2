// What the server and the page agree on.

import type { UIMessage } from "ai";

const TITLE_LENGTH_MAX = 80;
/** The page refuses to send a question with more characters. */
export const QUESTION_LENGTH_MAX = 8_000;

/** What a page gets for its cookie. */
export interface Session {
  readonly user: string;
  /** Where the page reaches the nodes of Ursula. */
  readonly ursulaUrls: readonly string[];
  /** Lets the page read the user's streams for at least six minutes. */
  readonly token: string;
}

/** A message of a user's list of chats. */
export type ListEvent =
  | { readonly type: "asked"; readonly id: string; readonly title: string }
  | { readonly type: "answered"; readonly id: string }
  /** The user has seen this many answers of the chat. */
  | { readonly type: "read"; readonly id: string; readonly answers: number }
  | { readonly type: "deleted"; readonly id: string };

export interface ListedChat {
  readonly id: string;
  title: string;
  answers: number;
  /** How many of the answers the user has seen, on any device. */
  read: number;
}

/** Returns the chats of a list, the newest first. */
export function chatsOf(events: readonly ListEvent[]): ListedChat[] {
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

/** The first question. Retention can leave an answer before it. */
export function titleOf(messages: readonly UIMessage[]): string {
  const question = messages.find(({ role }) => role === "user");
  return shorten(question?.parts.find((part) => part.type === "text")?.text ?? "");
}

/** Makes a title of a text. The cut never splits an emoji, or a letter from its accents. */
export function shorten(text: string): string {
  const cut = new Intl.Segmenter().segment(text).containing(TITLE_LENGTH_MAX);
  return text.slice(0, cut?.index) || "Chat";
}

/** The ID of the user with this name, in which `ü` is `.fc_`. It is safe in names of streams. */
export function idOf(name: string): string {
  return name.replace(/[^a-z0-9-]/gu, (letter) => `.${letter.codePointAt(0)?.toString(16)}_`);
}

/** The opposite of `idOf()`. */
export function nameOf(user: string): string {
  return user.replace(/\.([0-9a-f]+)_/g, (_, code) => String.fromCodePoint(parseInt(code, 16)));
}

/** The name of the stream with a user's list of chats. */
export function listOf(user: string): string {
  return `users/${user}/list`;
}

/** The name of a chat's stream. */
export function chatOf(user: string, id: string): string {
  return `users/${user}/chats/${id}`;
}

/** Whether this can be the id of a chat. */
export function isChatId(id: string): boolean {
  return /^[\w-]{1,64}$/.test(id);
}
