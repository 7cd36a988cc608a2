/**
 * Anthropic's Messages API, with extended thinking and web search.
 *
 * @module
 */

import { createAnthropic } from "@ai-sdk/anthropic";
import type { Untyped } from "../../adapters/libraries.ts";
import { type Api, arePaired, deltasOf, type Reply } from "./api.ts";

const usage = { input_tokens: 1, output_tokens: 1 };
const STOP_REASONS = { stop: "end_turn", tools: "tool_use", length: "max_tokens" };

export function anthropic(): Api {
  /** The calls of the responses that began with thinking. */
  const reasoned = new Set<string>();
  return {
    outage: { type: "error", error: { type: "overloaded_error", message: "Overloaded" } },

    options(access) {
      const provider = createAnthropic(access);
      return {
        model: provider("claude-sonnet-4-6"),
        tools: { web_search: provider.tools.webSearch_20250305() },
      };
    },

    *violations({ messages }) {
      const paused = pausedSearchIn(messages);
      // https://github.com/cortexkit/magic-context/issues/511
      if (messages.at(-1)?.role !== "user" && !paused) yield "the last message isn't the user's";
      for (const [at, message] of messages.entries()) {
        const { content } = message;
        // https://github.com/glowingjade/obsidian-smart-composer/pull/156
        if (content.length === 0) yield "a message is empty";
        // https://github.com/home-assistant/core/issues/175637
        if (content.some(({ text }: Untyped) => text?.trim() === "")) yield "a text is blank";
        // https://github.com/tailcallhq/forgecode/issues/2107
        if (content.at(-1)?.type === "thinking") yield "a message ends with thinking";
        // https://github.com/anthropics/claude-code/issues/1237
        if (!arePaired(idsIn(messages[at - 1], "tool_use"), idsIn(message, "tool_result"))) {
          yield "a call has no result in the next message";
        }
        // https://github.com/open-gsd/gsd-pi/issues/1330
        const searches = idsIn(message, "server_tool_use").filter((id) => id !== paused);
        if (
          !arePaired(searches, idsIn(message, "web_search_tool_result"))
        ) {
          yield "a search has no result";
        }
      }
      // https://github.com/pydantic/pydantic-ai/issues/2075
      const last = messages.at(-2);
      if (idsIn(last, "tool_use").some((id) => reasoned.has(id)) && !last.content[0].signature) {
        yield "the last message with calls doesn't begin with its thinking";
      }
    },

    *events({ blocks, finish }, { messages }) {
      const paused = pausedSearchIn(messages);
      const content = [...paused ? [[resultOf(paused)]] : [], ...blocks.flatMap(contentOf)];
      if (!paused && blocks[0]?.kind === "reasoning") {
        for (const { id } of blocks) reasoned.add(`toolu_${id}`);
      }
      yield {
        type: "message_start",
        message: { id: "msg", model: "mock", role: "assistant", content: [], usage },
      };
      for (const [index, [content_block, ...deltas]] of content.entries()) {
        yield { type: "content_block_start", index, content_block };
        for (const delta of deltas) yield { type: "content_block_delta", index, delta };
        yield { type: "content_block_stop", index };
      }
      yield { type: "message_delta", delta: { stop_reason: STOP_REASONS[finish] }, usage };
      yield { type: "message_stop" };
    },
  };
}

/** Returns content blocks, each followed by its deltas. */
function contentOf(block: Reply["blocks"][number]): object[][] {
  const { kind, id } = block;
  const deltas = (type: string, field: string) =>
    deltasOf(block).map((delta) => ({ type, [field]: delta }));
  const input = deltas("input_json_delta", "partial_json");
  switch (kind) {
    case "mcp":
      return [];
    case "text":
    case "blank":
      return [[{ type: "text", text: "" }, ...deltas("text_delta", "text")]];
    case "reasoning": {
      const signature = { type: "signature_delta", signature: id };
      return [[
        { type: "thinking", thinking: "" },
        ...deltas("thinking_delta", "thinking"),
        signature,
      ]];
    }
    case "search": {
      return [
        [
          { type: "server_tool_use", id: `srvtoolu_${id}`, name: "web_search", input: {} },
          ...input,
        ],
        [resultOf(`srvtoolu_${id}`)],
      ];
    }
    default:
      return [[{ type: "tool_use", id: `toolu_${id}`, name: kind, input: {} }, ...input]];
  }
}

function resultOf(tool_use_id: string): object {
  const page = { url: "https://found.test/", title: "Tea", encrypted_content: "x", page_age: null };
  const content = [{ type: "web_search_result", ...page }];
  return { type: "web_search_tool_result", tool_use_id, content };
}

/**
 * A paused turn is sent back as it is; see `pause_turn` in the reference of `@anthropic-ai/sdk`. The AI
 * SDK does that by itself whenever a response ends before the result of a search.
 */
function pausedSearchIn(messages: readonly Untyped[]): string | undefined {
  const last = messages.at(-1)?.content.at(-1);
  return last?.type === "server_tool_use" ? last.id : undefined;
}

function idsIn(message: Untyped, type: string): string[] {
  const blocks: Untyped[] = message?.content ?? [];
  return blocks.filter((block) => block.type === type).map((one) => one.id ?? one.tool_use_id);
}
