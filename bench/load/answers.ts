/**
 * Answers of a model in English, as the events that OpenAI's API sends for them.
 *
 * @module
 */

import { randomBytes } from "node:crypto";

const DOCS = new URL("../../docs/", import.meta.url);
const ANSWER_TOKENS = 500;

/** The events of an answer. */
function eventsOf(tokens: readonly string[]): object[] {
  const same = {
    id: `chatcmpl-${idOf(29)}`,
    object: "chat.completion.chunk",
    created: Math.floor(Date.now() / 1000),
    model: "gpt-4o-2024-08-06",
    service_tier: "default",
    system_fingerprint: "fp_cbf1785567",
  };
  return tokens.map((content) => ({
    ...same,
    choices: [{ index: 0, delta: { content }, logprobs: null, finish_reason: null }],
  }));
}

/** Yields answers, each as its events in ASCII JSON. Their text comes from the manual. */
export function* answers(): Generator<string[], never> {
  const pages = [...Deno.readDirSync(DOCS)].filter(({ name }) => name.endsWith(".md"));
  const text = pages.map(({ name }) => Deno.readTextFileSync(new URL(name, DOCS))).join(" ");
  const tokens = text.replace(/```[^]*?```/g, "").replace(/\s+/g, " ")
    .match(/ ?[A-Za-z]{1,8}|[.,:;]/g) ?? [];
  for (let at = 0;; at = (at + ANSWER_TOKENS) % (tokens.length - ANSWER_TOKENS)) {
    yield eventsOf(tokens.slice(at, at + ANSWER_TOKENS)).map((one) => JSON.stringify(one));
  }
}

function idOf(length: number): string {
  return randomBytes(length).toString("base64url").slice(0, length);
}
