/**
 * What both a page and its backend need for a request. Older browsers can't run the backend's code.
 *
 * @module
 */

import type { Change } from "./changes.ts";

/** The body of a request. */
export interface ChangeRequest {
  /** The name of the stream that the page reads. Its last part is the id of the chat. */
  readonly stream: string;
  readonly change: Change;
  /** What the app has added. */
  readonly body: Record<string, unknown>;
  /** In a check, the bodies with which the page has sent the questions that are queued. */
  readonly bodies?: readonly Record<string, unknown>[] | undefined;
  /** Identifies the page's user or tab; see `page/sender.ts`. */
  readonly sender?: string | undefined;
  /** The ids in `Conversation.lost` that the page's user has seen and may clear. */
  readonly lost?: readonly string[] | undefined;
}

/** Returns the id of the chat in a stream. */
export function idOf(stream: string): string {
  return stream.slice(stream.lastIndexOf("/") + 1);
}

/** Returns undefined for a text that isn't JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
