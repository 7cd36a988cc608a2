/**
 * Google's Gemini API, with thought signatures. The provider's tool is code execution.
 *
 * @module
 */

import { createGoogleGenerativeAI } from "@ai-sdk/google";
import type { Untyped } from "../../adapters/libraries.ts";
import { type Api, arePaired, deltasOf, isAppTool } from "./api.ts";

export function google(): Api {
  return {
    outage: { error: { code: 503, message: "Overloaded", status: "UNAVAILABLE" } },

    options(access) {
      const provider = createGoogleGenerativeAI(access);
      return {
        model: provider("gemini-3-pro-preview"),
        tools: { code_execution: provider.tools.codeExecution({}) },
      };
    },

    *violations({ contents }) {
      // https://github.com/crewAIInc/crewAI/pull/6973
      if (contents.at(-1)?.role !== "user") yield "the last turn isn't the user's";
      for (const [at, turn] of contents.entries()) {
        const before = contents[at - 1];
        // https://github.com/langchain-ai/langchain-google/issues/691
        if (turn.parts.length === 0) yield "a turn is empty";
        // https://github.com/google-gemini/gemini-cli/issues/3814
        if (!arePaired(namesIn(before, "functionCall"), namesIn(turn, "functionResponse"))) {
          yield "the responses don't match the calls before them";
        }
        const call = turn.parts.find((part: Untyped) => part.functionCall);
        if (!call) continue;
        // https://github.com/google-gemini/gemini-cli/issues/26486
        if (before?.role !== "user") yield "a call follows neither the user nor a response";
        // https://github.com/windmill-labs/windmill/issues/7679
        // This is stricter: it also rejects the placeholder with which the package hides a loss.
        if (call.thoughtSignature !== "signed") yield "a call has lost its thought signature";
      }
    },

    *events({ blocks, finish }) {
      const firstCall = blocks.find(({ kind }) => isAppTool(kind));
      for (const block of blocks) {
        const { kind, id } = block;
        if (isAppTool(kind)) {
          const thoughtSignature = block === firstCall ? "signed" : undefined;
          yield eventOf({ functionCall: { name: kind, args: { query: id } }, thoughtSignature });
        } else if (kind === "search") {
          yield eventOf({ executableCode: { language: "PYTHON", code: id } });
          yield eventOf({ codeExecutionResult: { outcome: "OUTCOME_OK", output: "found.test" } });
        } else if (kind !== "mcp") {
          for (const text of deltasOf(block)) {
            yield eventOf({ text, thought: kind === "reasoning" });
          }
        }
      }
      const last = { text: "", thoughtSignature: firstCall ? undefined : "signed" };
      yield eventOf(last, finish === "length" ? "MAX_TOKENS" : "STOP");
    },
  };
}

function eventOf(part: object, finishReason?: string): object {
  return { candidates: [{ content: { role: "model", parts: [part] }, finishReason }] };
}

function namesIn(turn: Untyped, field: string): string[] {
  return turn?.parts.flatMap((part: Untyped) => part[field]?.name ?? []) ?? [];
}
