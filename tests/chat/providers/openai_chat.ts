/**
 * OpenAI's Chat Completions API, which streams neither reasoning nor tools of its own.
 *
 * @module
 */

import { createOpenAI } from "@ai-sdk/openai";
import type { Untyped } from "../../adapters/libraries.ts";
import { type Api, deltasOf, isAppTool } from "./api.ts";

export function openaiChat(): Api {
  return {
    outage: { error: { type: "server_error", message: "Overloaded" } },

    options: (access) => ({ model: createOpenAI(access).chat("gpt-5") }),

    // https://github.com/agno-agi/agno/issues/3105
    *violations({ messages }) {
      let open = new Set<string>();
      for (const { role, tool_calls = [], tool_call_id } of [...messages, {}]) {
        if (role === "tool" && open.delete(tool_call_id)) continue;
        if (role === "tool" || open.size > 0) yield "the results don't match the calls before them";
        open = new Set(tool_calls.map(({ id }: Untyped) => id));
      }
    },

    *events({ blocks, finish }) {
      yield eventOf({ role: "assistant", content: "" });
      for (const block of blocks.filter(({ kind }) => kind === "text" || kind === "blank")) {
        for (const content of deltasOf(block)) yield eventOf({ content });
      }
      for (const [index, block] of blocks.filter(({ kind }) => isAppTool(kind)).entries()) {
        const call = { name: block.kind, arguments: "" };
        yield eventOf({ tool_calls: [{ index, type: "function", id: block.id, function: call }] });
        for (const delta of deltasOf(block)) {
          yield eventOf({ tool_calls: [{ index, function: { arguments: delta } }] });
        }
      }
      yield eventOf({}, finish === "tools" ? "tool_calls" : finish);
    },
  };
}

function eventOf(delta: object, finish_reason?: string): object {
  return { choices: [{ index: 0, delta, finish_reason }] };
}
