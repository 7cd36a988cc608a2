// What the user has typed and not sent. All tabs share these drafts:
//
//   CHAT/next        the next question
//   CHAT/first       the first question, until the backend has it
//   CHAT/cancelled   marks a first question that no tab may send any more
//   CHAT/unsent/ID   a later question or an edit, until the backend has it
//   CHAT/edit/ID     an unfinished edit of a question
//
// CHAT is the id of a chat, or `new` for the one that has yet to begin.

import { useMemo, useSyncExternalStore } from "react";
import { keysWith, onWrite, read, write } from "./storage.ts";

const ALL_USERS = "draft:";
let prefix = ALL_USERS;

/** Chooses the user whose drafts the page shows, and deletes those of all others. */
export function openDrafts(user: string): void {
  prefix = `${ALL_USERS}${user}/`;
  for (const key of keysWith(ALL_USERS)) if (!key.startsWith(prefix)) write(key, undefined);
}

export function getDraft(name: string): string | undefined {
  return read(prefix + name);
}

/** Without a text, this deletes the draft. */
export function setDraft(name: string, text: string | undefined): void {
  write(prefix + name, text);
}

/** Puts a text before what a draft already has. */
export function addToDraft(name: string, text: string): void {
  setDraft(name, [text, getDraft(name)].filter(Boolean).join("\n\n"));
}

/** Moves the text of a draft to the beginning of another. */
export function moveDraft(from: string, to: string): void {
  const text = getDraft(from);
  if (text) addToDraft(to, text);
  setDraft(from, undefined);
}

/** Deletes the drafts of one chat, or else of all. */
export function deleteDrafts(chat?: string): void {
  for (const key of keysWith(chat ? `${prefix}${chat}/` : prefix)) write(key, undefined);
}

export function useDraft(name: string): string | undefined {
  return useSyncExternalStore(onWrite, () => getDraft(name));
}

/** Returns the names of all drafts. */
export function useDraftNames(): string[] {
  // As a string, the list only causes a render when it changes.
  const json = useSyncExternalStore(onWrite, () => JSON.stringify(keysWith(prefix)));
  return useMemo(() => JSON.parse(json).map((key: string) => key.slice(prefix.length)), [json]);
}
