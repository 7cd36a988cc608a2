/**
 * Decides when a page runs the tool calls that an answer has left to it.
 *
 * @module
 */

import { getToolName } from "ai";
import { pause } from "../../pause.ts";
import type { Conversation } from "../log.ts";
import { needsOutput, type ToolPart } from "../tools.ts";

/** The page that has asked runs a tool at once. Others wait this long, in case it was closed. */
const TAKEOVER_MS = 5_000;

/** What `onToolCall` gets. */
export type ToolCall = Readonly<Record<string, unknown> & { toolCallId: string }>;

/** Runs each call once. */
export class PageTools {
  readonly #current: () => Conversation;
  readonly #run: (toolCall: ToolCall, attemptId: string) => void;
  /** The calls that this page has run or is about to. */
  readonly #calls = new Map<string, ToolCall>();

  /** @param current returns the chat with the changes of this page */
  constructor(current: () => Conversation, run: (toolCall: ToolCall, attemptId: string) => void) {
    this.#current = current;
    this.#run = run;
  }

  /** Lets calls run again, because their outputs were lost. */
  reset(): void {
    this.#calls.clear();
  }

  /** Runs the open calls of a finished answer. @param isOwn whether this page has asked for it */
  schedule(chat: Conversation, isOwn: boolean, signal: AbortSignal): void {
    for (const [key, part] of openCalls(chat)) {
      if (this.#calls.has(key)) continue;
      const toolCall = toolCallOf(part);
      this.#calls.set(key, toolCall);
      pause(isOwn ? 0 : TAKEOVER_MS, signal).then(() => {
        const isOpen = this.#calls.get(key) === toolCall && openCalls(this.#current()).has(key);
        if (isOpen && !signal.aborted) this.#run(toolCall, chat.attempt?.id ?? "");
      });
    }
  }
}

/** The keys include the attempt, because some providers use the same ids in every answer. */
function openCalls({ messages, attempt }: Conversation): Map<string, ToolPart> {
  const parts = messages.at(-1)?.parts.filter(needsOutput) ?? [];
  return new Map(parts.map((part) => [`${attempt?.id} ${part.toolCallId}`, part]));
}

/** Returns the chunk that has created a part, which is what the SDK passes to `onToolCall`. */
function toolCallOf(part: ToolPart): ToolCall {
  const { toolCallId, input, title, toolMetadata, callProviderMetadata } = part;
  return {
    type: "tool-input-available",
    toolCallId,
    toolName: getToolName(part),
    input,
    dynamic: part.type === "dynamic-tool",
    ...title !== undefined && { title },
    ...toolMetadata && { toolMetadata },
    ...callProviderMetadata && { providerMetadata: callProviderMetadata },
  };
}
