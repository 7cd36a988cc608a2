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

function readText(text: string, offset = 0): string[] {
  return turnsOf([{ offset, bytes: encoder.encode(text) }], false).map(({ text }) => text);
}

Deno.test("a log stays whole if some of its lines look like events", () => {
  for (
    const log of [
      'start\ndata: {"a":1}\n\n',
      'data: {"message":"a","code":7}\n\nid: 7\nfailed\n',
      'data: {"message":"a","code":7}\n',
    ]
  ) assert.deepEqual(readText(log), [log]);
});

Deno.test("lines between events are shown, and don't divide an answer", () => {
  const events =
    'event: a\ndata: {"delta":"Hel"}\n\n: slow\ndata: oops\n\ndata: {"delta":"lo"}\n\n';
  assert.deepEqual(readText(`cut"}\n\n${events}Error: lost`, 5), [
    'cut"}',
    "Hello",
    ": slow",
    "data: oops",
    "Error: lost",
  ]);
});

Deno.test("errors, reasoning and the texts of structuring messages are shown once", () => {
  const long = { line: "a".repeat(1000) };
  assert.deepEqual(
    read(
      { type: "start", message: "Building" },
      { type: "content_block_delta", delta: { thinking: "Hm" } },
      { choices: [{ delta: { content: "", reasoning_content: "m" } }] },
      { type: "response.output_text.delta", delta: "Hi" },
      { type: "response.output_text.done", text: "Hi" },
      { choices: [{ message: { role: "assistant", content: "Whole" }, finish_reason: "stop" }] },
      { type: "RUN_ERROR", message: "No credit" },
      { type: "response.failed" },
      long,
    ),
    [
      ": Building",
      ": Hmm",
      ": Hi",
      "assistant: Whole",
      ": No credit",
      ': {"type":"response.failed"}',
      `: ${JSON.stringify(long)}`,
    ],
  );
});
