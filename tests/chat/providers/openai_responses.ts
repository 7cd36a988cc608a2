/**
 * OpenAI's Responses API, with reasoning, web search and MCP approvals.
 *
 * @module
 */

import { createOpenAI } from "@ai-sdk/openai";
import type { Untyped } from "../../adapters/libraries.ts";
import { type Api, arePaired, deltasOf, type Reply } from "./api.ts";

const MCP_CALL = { server_label: "shop", name: "order", arguments: "{}" };

/** @param store the API's option. Without it, the package can't send MCP approvals */
export function openaiResponses(store: boolean): Api {
  /** The items of completed responses, each with the id of the reasoning right before it. */
  const stored = new Map<string, Untyped>();
  const itemsOf = ({ input }: Untyped): Untyped[] =>
    input.map((item: Untyped) => stored.get(item.id) ?? item);
  return {
    outage: {
      type: "error",
      sequence_number: 1,
      error: { type: "server_error", code: "server_error", message: "Overloaded" },
    },

    options(access) {
      const provider = createOpenAI(access);
      const mcp = provider.tools.mcp({
        serverLabel: "shop",
        serverUrl: access.baseURL,
        requireApproval: "always",
      });
      return {
        model: provider("gpt-5"),
        tools: { web_search: provider.tools.webSearch(), mcp },
        providerOptions: { openai: { store } },
      };
    },

    *violations(request) {
      const items = itemsOf(request), ids = items.flatMap(({ id }) => id ?? []);
      // https://github.com/vercel/ai/issues/7883
      if (new Set(ids).size < ids.length) yield "an item occurs twice";
      for (const [at, { type, reasoningId }] of items.entries()) {
        const next = items[at + 1];
        // https://github.com/vercel/ai/issues/8811
        if (type === "item_reference") yield "an item was never stored";
        // https://github.com/vercel/ai/issues/7099
        if (
          type === "reasoning" &&
          (!next || next.role === "user" || next.type === "function_call_output")
        ) {
          yield "reasoning lacks its following item";
        }
        // https://github.com/omnigent-ai/omnigent/issues/5066
        if (reasoningId && !ids.includes(reasoningId)) yield "an item lacks its reasoning";
      }
      // https://github.com/smallmain/vscode-unify-chat-provider/issues/40
      // https://github.com/continuedev/continue/issues/10092
      const callIds = (type: string) =>
        items.filter((item) => item.type === type).map((item) => item.call_id);
      if (!arePaired(callIds("function_call"), callIds("function_call_output"))) {
        yield "the outputs don't match the calls";
      }
    },

    *events({ blocks, finish }, request, run) {
      const response = { id: "resp", created_at: 1, model: "mock" }, items = itemsOf(request);
      const output = blocks.filter(({ kind }) => store || kind !== "mcp").map(outputOf);
      for (const { approval_request_id } of items.filter(({ approve }) => approve)) {
        const id = `mcp_${approval_request_id}`;
        if (items.some((item) => item.id === id)) continue;
        run(id);
        output.unshift([{
          type: "mcp_call",
          id,
          approval_request_id,
          ...MCP_CALL,
          output: "done",
        }]);
      }
      yield { type: "response.created", response };
      for (const [output_index, [fields, ...updates]] of output.entries()) {
        const item = { ...fields, status: "completed" };
        yield { type: "response.output_item.added", output_index, item };
        for (const update of updates) yield { ...update, output_index, item_id: item.id };
        yield { type: "response.output_item.done", output_index, item };
      }
      const usage = { input_tokens: 1, output_tokens: 1 };
      const incomplete_details = finish === "length" ? { reason: "max_output_tokens" } : undefined;
      const type = incomplete_details ? "response.incomplete" : "response.completed";
      yield { type, response: { ...response, usage, incomplete_details } };
    },

    complete(events) {
      if (!store) return;
      let reasoningId: string | undefined;
      for (const { item } of events.filter(({ type }) => type === "response.output_item.done")) {
        stored.set(item.id, { ...item, reasoningId });
        reasoningId = item.type === "reasoning" ? item.id : undefined;
      }
    },
  };
}

/** Returns an item, followed by its updates. */
function outputOf(block: Reply["blocks"][number]): Untyped[] {
  const { kind, id } = block;
  const deltas = (name: string) =>
    deltasOf(block).map((delta) => ({ type: `response.${name}.delta`, delta }));
  switch (kind) {
    case "text":
    case "blank":
      return [{ type: "message", id: `msg_${id}` }, ...deltas("output_text")];
    case "reasoning":
      return [
        { type: "reasoning", id: `rs_${id}`, encrypted_content: id },
        ...deltas("reasoning_summary_text").map((event) => ({ ...event, summary_index: 0 })),
      ];
    case "search":
      return [{
        type: "web_search_call",
        id: `ws_${id}`,
        action: { type: "search", query: "found.test" },
      }];
    case "mcp":
      return [{ type: "mcp_approval_request", id: `mcpr_${id}`, ...MCP_CALL }];
    default: {
      const call = { call_id: id, name: kind, arguments: deltasOf(block).join("") };
      return [
        { type: "function_call", id: `fc_${id}`, ...call },
        ...deltas("function_call_arguments"),
      ];
    }
  }
}
