import assert from "node:assert/strict";
import { turnsOf } from "./conversation.ts";

const encoder = new TextEncoder();

function read(...values: unknown[]): string[] {
  const messages = values.map((value, offset) => ({
    offset,
    bytes: encoder.encode(JSON.stringify(value)),
  }));
  return turnsOf(messages, true).map(({ speaker, text }) => `${speaker ?? ""}: ${text}`);
}

Deno.test("whole messages have their speaker and their text", () => {
  assert.deepEqual(
    read(
      { role: "user", content: "Hi" },
      { role: "assistant", parts: [{ type: "step-start" }, { type: "text", text: "Hello" }] },
      { author: { name: "Kim" }, text: "مرحبا" },
      { type: "message", key: "1", value: { user: "Lee", body: "Bye" } },
      { temperature: 21 },
      null,
    ),
    ["user: Hi", "assistant: Hello", "Kim: مرحبا", "Lee: Bye", ': {"temperature":21}', ": null"],
  );
});

Deno.test("the pieces of an answer become one turn, whoever has made them", () => {
  const formats: [piece: (text: string) => unknown, end: unknown][] = [
    [(delta) => ({ type: "text-delta", id: "0", delta }), { type: "finish" }],
    [(content) => ({ choices: [{ delta: { content } }] }), {
      choices: [{ finish_reason: "stop" }],
    }],
    [(text) => ({ type: "content_block_delta", delta: { text } }), { type: "message_stop" }],
    [(delta) => ({ type: "response.output_text.delta", delta }), { type: "response.completed" }],
    [(delta) => ({ type: "TEXT_MESSAGE_CONTENT", delta }), { type: "TEXT_MESSAGE_END" }],
    [(text) => ({ type: "token", text }), { type: "done" }],
    [(text) => text, { type: "end" }],
  ];
  for (const [piece, end] of formats) {
    const values = [{ type: "start" }, piece("Hel"), piece("lo"), end, piece("Next")];
    assert.deepEqual(read(...values), [": Hello", ": Next"]);
  }
});

Deno.test("characters and events can be divided among the messages of a text", () => {
  for (
    const text of ["Grüße", 'data: {"delta":"Grü"}\n\ndata: {"delta":"ße"}\n\ndata: [DONE]\n\n']
  ) {
    const messages = Array.from(encoder.encode(text), (byte, offset) => ({
      offset,
      bytes: Uint8Array.of(byte),
    }));
    assert.deepEqual(turnsOf(messages, false).map(({ text }) => text), ["Grüße"]);
  }
});
