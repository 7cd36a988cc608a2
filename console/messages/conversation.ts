/**
 * Reads messages as a conversation. It knows whole messages with a role or an author, and the pieces
 * in which the AI SDK, OpenAI, Anthropic and AG-UI send an answer.
 *
 * @module
 */

import { unescapeJson } from "../text/json.ts";
import { sliceText } from "../text/visible.ts";
import type { Message } from "./message.ts";

/** What somebody has said in one go. */
export interface Turn {
  /** Where its first message is. */
  readonly offset: number;
  /** Undefined if the messages don't say. */
  readonly speaker: string | undefined;
  text: string;
  /** `pieces`: joined from several messages. `other`: no text, but JSON. */
  readonly kind: "whole" | "pieces" | "other";
}

type Fields = Readonly<Record<string, unknown>>;

const SPEAKERS = ["role", "author", "sender", "from", "user", "name"];
const TEXTS = ["content", "text", "parts", "message", "body"];
/** Types of pieces that only structure an answer, and of those that end it. */
const STRUCTURE =
  /^(start|finish|(text|reasoning|tool-input)-(start|end)|tool-input-delta|(start|finish)-step|ping|message_(start|delta|stop)|content_block_|response\.|(TEXT_MESSAGE|RUN|STEP)_|done$|end$)/;
const END = /^(finish|message_stop|response\.completed|TEXT_MESSAGE_END|done|end)$/;
const OTHER_LENGTH_MAX = 300;

/** Joins messages into turns. Texts are joined as they are, unless they are server-sent events. */
export function turnsOf(messages: readonly Message[], isJson: boolean): Turn[] {
  const turns: Turn[] = [];
  let running: Turn | undefined;
  for (const { offset, value } of isJson ? jsonOf(messages) : eventsOf(messages)) {
    const fields: Fields = Object(value);
    const piece = pieceOf(value);
    if (piece !== undefined) {
      if (running === undefined) {
        turns.push(running = { offset, speaker: speakerOf(fields), text: "", kind: "pieces" });
      }
      running.text += piece;
    }
    const type = typeof fields.type === "string" ? fields.type : "";
    if (END.test(type) || firstChoice(fields).finish_reason) running = undefined;
    if (piece !== undefined || STRUCTURE.test(type) || Array.isArray(fields.choices)) continue;
    // Rows of the state protocol have the message as their value.
    const said: Fields = "key" in fields && "value" in fields ? Object(fields.value) : fields;
    const text = TEXTS.map((name) => textOf(said[name])).find((text) => text !== "");
    running = undefined;
    turns.push(
      text === undefined
        ? { offset, speaker: undefined, text: shortJson(value), kind: "other" }
        : { offset, speaker: speakerOf(said), text, kind: "whole" },
    );
  }
  return turns.filter(({ text }) => text !== "");
}

function* jsonOf(messages: readonly Message[]): Generator<{ offset: number; value: unknown }> {
  const decoder = new TextDecoder();
  for (const { offset, bytes } of messages) yield { offset, value: parsed(decoder.decode(bytes)) };
}

/** Characters and events can be divided among messages. */
function* eventsOf(messages: readonly Message[]): Generator<{ offset: number; value: unknown }> {
  const decoder = new TextDecoder();
  const text = messages.map(({ bytes }) => decoder.decode(bytes, { stream: true })).join("");
  const offset = messages[0]?.offset ?? 0;
  const events = [...text.matchAll(/^data: ?(\{.*\})\r?$/gm)];
  if (events.length === 0) yield { offset, value: text };
  for (const [, data = ""] of events) yield { offset, value: parsed(data) };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** The text of a piece of an answer; undefined for other messages. */
function pieceOf(value: unknown): string | undefined {
  if (typeof value === "string") return value;
  const fields: Fields = Object(value);
  const { type, delta, textDelta, token, text, content } = fields;
  if (/tool|function|reasoning/i.test(String(type))) return undefined;
  const isPiece = /token|delta|chunk/i.test(String(type));
  return [
    delta,
    Object(delta).text,
    Object(firstChoice(fields).delta).content,
    textDelta,
    token,
    isPiece ? text ?? content : undefined,
  ].find((piece) => typeof piece === "string");
}

function firstChoice({ choices }: Fields): Fields {
  return Object(Array.isArray(choices) ? choices[0] : undefined);
}

function speakerOf(fields: Fields): string | undefined {
  return SPEAKERS.map((name) => Object(fields[name]).name ?? fields[name])
    .find((speaker) => typeof speaker === "string" && speaker !== "");
}

/** The text of a message's content, which can be a list of parts. */
function textOf(content: unknown): string {
  if (typeof content === "string") return content;
  if (!Array.isArray(content)) return "";
  return content.map((part) => {
    const { type, text } = Object(part);
    if (typeof part === "string" || typeof text === "string") return text ?? part;
    return typeof type === "string" && !type.startsWith("step-") ? `[${type}]` : "";
  }).filter((text) => text !== "").join("\n");
}

function shortJson(value: unknown): string {
  const text = unescapeJson(JSON.stringify(value));
  return text.length > OTHER_LENGTH_MAX ? `${sliceText(text, 0, OTHER_LENGTH_MAX)}…` : text;
}
