// What the server and the page agree on.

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
