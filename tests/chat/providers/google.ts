/**
 * Google's Gemini API, with thought signatures, code execution and search.
 *
 * @module
 */

import { createGoogleGenerativeAI, VERSION } from "@ai-sdk/google";
import type { Untyped } from "../../adapters/libraries.ts";
import { type Api, arePaired, deltasOf, isAppTool } from "./api.ts";

/**
 * Version 3 sends executed code back as a function call without a response, even between the steps of
 * one `streamText()`, where no adapter can repair it. So that version searches instead.
 */
const RUNS_CODE = parseInt(VERSION) > 3;

export function google(): Api {
  return {
    outage: { error: { code: 503, message: "Overloaded", status: "UNAVAILABLE" } },

    options(access) {
      const provider = createGoogleGenerativeAI(access);
      return {
        model: provider("gemini-3-pro-preview"),
        tools: RUNS_CODE
          ? { code_execution: provider.tools.codeExecution({}) }
          : { google_search: provider.tools.googleSearch({}) },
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
        } else if (kind === "search" && RUNS_CODE) {
          yield eventOf({ executableCode: { language: "PYTHON", code: id } });
          yield eventOf({ codeExecutionResult: { outcome: "OUTCOME_OK", output: "found.test" } });
        } else if (kind === "search") {
          const call = { toolType: "GOOGLE_SEARCH_WEB", id }, thoughtSignature = "signed";
          yield eventOf({ toolCall: { ...call, args: { query: id } }, thoughtSignature });
          yield eventOf({
            toolResponse: { ...call, response: { url: "found.test" } },
            thoughtSignature,
          });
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
