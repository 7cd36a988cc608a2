/**
 * Identifies who sends a page's requests, so that the backend never runs a queued question with
 * another user's request.
 *
 * @module
 */

import { type Access, platform } from "@ursula/client";
import { generateId } from "ai";
import { pause } from "../../pause.ts";
import { tabId } from "./saved.ts";

const USER = "user-";
/** A token function that hangs must not keep a question from being sent. */
const TOKEN_MS_MAX = 3_000;

/**
 * Returns an id for the subject of a JWT, or else for the tab and its token. Without a subject, a
 * token may be shared by many users.
 *
 * @param sessionId stands for the tab outside of a browser
 */
export async function senderOf({ token }: Access, sessionId: string): Promise<string> {
  return senderWith(await currentToken(token), sessionId);
}

/** Like {@linkcode senderOf}, for a result of {@linkcode currentToken}. */
export function senderWith(value: string | undefined, sessionId: string): string {
  // The user is unknown, so this request gets an id that no other has.
  if (value === undefined) return `request-${generateId()}`;
  // Chats store these ids with their queued questions, so they must not change.
  const holder = platform.latin1HolderOf(value);
  if (platform.userOf(value)) return USER + hashOf(holder);
  return `tab-${hashOf(`${tabId() ?? sessionId} ${holder}`)}`;
}

/** Returns undefined if the token function fails or hangs. */
export async function currentToken(token: Access["token"]): Promise<string | undefined> {
  if (typeof token !== "function") return token ?? "";
  const done = new AbortController();
  const late = pause(TOKEN_MS_MAX, done.signal).then(() => undefined);
  const current = async () => String(await token() ?? "");
  try {
    return await Promise.race([current(), late]);
  } catch {
    return undefined;
  } finally {
    done.abort();
  }
}

/** Whether a sender is the same in all of a user's tabs. */
export function isUser(sender: string | undefined): boolean {
  return sender?.startsWith(USER) ?? false;
}

/** Whether a message belongs to a user other than this sender. */
export function isOthers(owner: string | undefined, sender: string | undefined): boolean {
  return isUser(owner) && owner !== sender;
}

/** FNV-1a with 64 bits. `crypto.subtle` is missing in pages without HTTPS. */
function hashOf(text: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(text)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash.toString(36);
}
