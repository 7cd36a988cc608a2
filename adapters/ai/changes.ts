/**
 * What a page can ask for, and what that does to a conversation. The backend stores the result, and
 * the page shows it until then.
 *
 * @module
 */

import { isToolUIPart, type UIMessage } from "ai";
import type { Conversation, Splice } from "./log.ts";
import { needsOutput, settle, throughLastTool, type ToolPart, waitsForPage } from "./tools.ts";

/**
 * What a page wants. `seen` is the newest attempt that it knew, so that a page that is out of date
 * never removes, stops or responds to something that its user hasn't seen. Pages of release 0.5.0
 * don't send it with approvals and outputs.
 */
export type Intent =
  | { readonly type: "question"; readonly message: UIMessage }
  | { readonly type: "edit"; readonly message: UIMessage; readonly seen: string }
  | { readonly type: "regenerate"; readonly messageId: string; readonly seen: string }
  | { readonly type: "retry"; readonly seen: string }
  | { readonly type: "stop"; readonly seen: string }
  /** The attempt is silent. Has its writer died? */
  | { readonly type: "check"; readonly seen: string }
  | {
    readonly type: "approval";
    readonly seen?: string;
    readonly approvalId: string;
    readonly approved: boolean;
    readonly reason?: string | undefined;
  }
  | {
    readonly type: "output";
    readonly seen?: string;
    readonly toolCallId: string;
    readonly output?: unknown;
    readonly errorText?: string | undefined;
  };

/** An intent with an id from the page. However often it is sent, it is stored once. */
export type Change = Intent & { readonly id: string };

/** The effect of a change. */
export interface Effect extends Splice {
  /** Whether the model is asked. */
  readonly asks: boolean;
}

/** What the backend responds, unless it refuses a change. */
export interface Receipt {
  /**
   * - `stored`: the log has it, or gets the end of the attempt that it names.
   * - `outdated`: the chat has changed, so that it has no effect.
   * - `busy`: it has to wait for the end of an answer.
   */
  readonly result: "stored" | "outdated" | "busy";
}

/** Whether a change has to wait while an answer is written. The others replace or end that answer. */
export function waitsForAnswer({ type }: Intent): boolean {
  return type === "question" || type === "approval" || type === "output";
}

/** Whether a change has to wait now. One that is out of date doesn't, or it would hold up others. */
export function hasToWait(chat: Conversation, change: Change): boolean {
  return chat.isRunning && waitsForAnswer(change) && !isOutdated(chat, change);
}

function isOutdated({ attempt }: Conversation, change: Change): boolean {
  return "seen" in change && change.seen !== (attempt?.id ?? "");
}

/** Returns what a change does to the messages, or undefined if it does nothing. */
export function effectOf(chat: Conversation, change: Change): Effect | undefined {
  if (isOutdated(chat, change)) return;
  const { messages } = chat;
  const last = messages.at(-1);
  const indexOf = (id: string) => messages.findIndex((message) => message.id === id);
  const answer: UIMessage = { id: change.id, role: "assistant", parts: [] };
  if (indexOf(answer.id) >= 0) return;

  switch (change.type) {
    case "question": {
      if (indexOf(change.message.id) >= 0) return;
      const ignored = last && !chat.isRunning && waitsForPage(last) ? [settle(last)] : [];
      return { from: ignored[0]?.id, messages: [...ignored, change.message, answer], asks: true };
    }
    case "edit": {
      const { message } = change;
      if (messages[indexOf(message.id)]?.role !== "user") return;
      return { from: message.id, messages: [message, answer], asks: true };
    }
    case "regenerate": {
      const at = indexOf(change.messageId);
      if (at < 0) return;
      const from = messages[messages[at]?.role === "user" ? at + 1 : at]?.id;
      return { from, messages: [answer], asks: true };
    }
    case "retry":
      if (!last || !chat.endings.has(last.id)) return;
      return { from: last.id, messages: [throughLastTool(last)], asks: true };
    case "approval": {
      const { approvalId, approved, reason } = change;
      return respond(last, (part) => {
        if (part.state !== "approval-requested" || part.approval.id !== approvalId) return;
        return { state: "approval-responded", approval: { ...part.approval, approved, reason } };
      });
    }
    case "output": {
      const { toolCallId, output = null, errorText } = change;
      return respond(last, (part) => {
        if (part.toolCallId !== toolCallId || !needsOutput(part)) return;
        return errorText === undefined
          ? { state: "output-available", output }
          : { state: "output-error", errorText };
      });
    }
  }
}

/**
 * Returns what turns the messages into those that an app wants, or undefined if they are equal.
 *
 * @throws {TypeError} for messages that would break all pages of the chat
 */
export function spliceBetween(
  messages: readonly UIMessage[],
  wanted: readonly UIMessage[],
): Splice | undefined {
  const ids = new Set(wanted.map(({ id }) => id));
  const isValid = ({ id, parts }: UIMessage) =>
    id && typeof id === "string" && Array.isArray(parts);
  if (ids.size < wanted.length || !wanted.every(isValid)) {
    throw new TypeError("Each message needs parts, and an id of its own.");
  }
  const at = (wanted.length > messages.length ? wanted : messages)
    .findIndex((_, at) => JSON.stringify(messages[at]) !== JSON.stringify(wanted[at]));
  return at < 0 ? undefined : { from: messages[at]?.id, messages: wanted.slice(at) };
}

/**
 * Changes the tool call for which `fieldsFor` returns something. The last response that was missing
 * also asks the model, in the same event, so no reload can come between the two.
 */
function respond(
  last: UIMessage | undefined,
  fieldsFor: (part: ToolPart) => object | undefined,
): Effect | undefined {
  if (!last) return;
  for (const [at, part] of last.parts.entries()) {
    const fields = isToolUIPart(part) && fieldsFor(part);
    if (!fields) continue;
    const parts = [...last.parts];
    parts[at] = { ...part, ...fields };
    const message = { ...last, parts };
    return { from: last.id, messages: [message], asks: !waitsForPage(message) };
  }
}
