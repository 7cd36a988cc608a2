/**
 * The tool calls in a message.
 *
 * @module
 */

import { type DynamicToolUIPart, isToolUIPart, type ToolUIPart, type UIMessage } from "ai";
import { lastStepWith, markUnfinished, type Part } from "./steps.ts";

/** A tool call, in any state. */
export type ToolPart = ToolUIPart | DynamicToolUIPart;

// These texts are stored, and identify such calls in older chats. Don't reword them.
const NOT_RUN = "This tool did not run, because the conversation moved on before it could start.";
const NO_RESULT = "The answer ended before this tool had a result. The tool may have run.";

/** Whether the app supplies the result of this call, rather than the provider. */
export function isAppTool(part: Part): part is ToolPart {
  return isToolUIPart(part) && !part.providerExecuted;
}

/** Whether the provider runs this call itself, like a web search. */
export function isProviderTool(part: Part): part is ToolPart {
  return isToolUIPart(part) && !!part.providerExecuted;
}

/** Whether the adapter has closed this call, because it had no result. */
export function isSettled({ errorText }: ToolPart): boolean {
  return errorText === NO_RESULT || errorText === NOT_RUN;
}

/** Whether this call waits for an output from a page, once its answer has ended. */
export function needsOutput(part: Part): part is ToolPart {
  if (!isAppTool(part)) return false;
  // After an approval by a policy, the backend would have run its own tool at once.
  return part.state === "input-available" ||
    (isApproved(part) && !!Object(part.approval).isAutomatic);
}

/** Whether this call is approved, and the app has yet to run it. */
export function isApproved(part: Part): boolean {
  return isAppTool(part) && part.state === "approval-responded" && part.approval.approved;
}

/** An approved call that a complete attempt hasn't run belongs to a tool in the page. */
export function leaveToPage(message: UIMessage): UIMessage {
  const parts = message.parts.map((part): Part =>
    isApproved(part) && !needsOutput(part) ? { ...Object(part), state: "input-available" } : part
  );
  return { ...message, parts };
}

/** Whether the model can't go on before a page has responded to a call in this message. */
export function waitsForPage({ parts }: UIMessage): boolean {
  return parts.some((part) =>
    isToolUIPart(part) && part.state === "approval-requested" || needsOutput(part)
  );
}

/**
 * Closes everything that is open in a message. Providers refuse a conversation with an empty text or
 * a call without a result, so it could never go on. And an approval must not run its tool again.
 */
export function settle(message: UIMessage): UIMessage {
  const parts = message.parts.flatMap((part): Part[] => {
    if (isToolUIPart(part)) return part.state === "input-streaming" ? [] : [withResult(part)];
    if (part.type !== "text" && part.type !== "reasoning") return [part];
    if (part.state !== "streaming") return [part];
    return part.text === "" ? [] : [{ ...part, state: "done" }];
  });
  return { ...message, parts };
}

/** Settles an answer that waits for a page. Its approved calls were waiting, too, so they never ran. */
export function dismiss(message: UIMessage): UIMessage {
  const step = lastStepWith(message, isToolUIPart);
  const parts = message.parts.map((part): Part => {
    const isWaiting = isToolUIPart(part) && part.state === "approval-responded" &&
      part.approval.approved && !needsOutput(part) && step.includes(part);
    return isWaiting ? { ...Object(part), state: "output-error", errorText: NOT_RUN } : part;
  });
  return settle({ ...message, parts });
}

/** Returns the steps of an incomplete answer up to its last tool call, which another attempt must not repeat. */
export function throughLastTool(message: UIMessage): UIMessage {
  const { parts } = markUnfinished(message);
  const end = parts.map((part) => isToolUIPart(part)).lastIndexOf(true) + 1;
  return { ...message, parts: parts.slice(0, end) };
}

function withResult(part: ToolPart): ToolPart {
  const isFinal = part.state === "output-available"
    ? !part.preliminary
    : part.state === "output-error" || part.state === "output-denied";
  if (isFinal) return part;
  const { approval } = part;
  const result = approval && !approval.approved
    ? { state: "output-denied", approval: { ...approval, approved: false } }
    : { state: "output-error", errorText: NO_RESULT, output: undefined, preliminary: undefined };
  return { ...part, ...result } as ToolPart;
}
