/**
 * Reads messages as a conversation. It knows whole messages with a role or an author, and the pieces
 * in which the AI SDK, OpenAI, Anthropic and AG-UI send an answer.
 *
 * @module
 */

import { compactJson, unescapeJson } from "../text/json.ts";
import type { Message } from "./message.ts";

/** What somebody has said in one go. */
export interface Turn {
  /** Where its first message is. */
  readonly offset: number;
  /** Undefined if the messages don't say. */
  readonly speaker: string | undefined;
  text: string;
  /**
   * `pieces` and `reasoning`: joined from several messages. `output`: all text of a stream that has
   * no structure. `other`: what isn't part of the conversation, such as JSON without a text.
   */
  readonly kind: "whole" | "pieces" | "reasoning" | "output" | "other";
}

/** A JSON value, or a line between server-sent events that has none. */
interface Entry {
  readonly offset: number;
  /** The line, or the JSON of the value, in which numbers have all their digits. */
  readonly source: string;
  readonly value?: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

const SPEAKERS = ["role", "author", "sender", "from", "user", "name"];
const TEXTS = ["content", "text", "parts", "message", "body"];
/** Types of pieces that only structure an answer, and of those that end it. */
const STRUCTURE =
  /^(start|finish|(text|reasoning|tool-input)-(start|end)|tool-input-delta|(start|finish)-step|ping|message_(start|delta|stop)|content_block_|response\.|(TEXT_MESSAGE|RUN|STEP)_|done$|end$)/;
const END = /^(finish|message_stop|response\.completed|TEXT_MESSAGE_END|done|end)$/;
const FAILURE = /error|failed/i;
/** Lines of server-sent events that only frame their data. */
const FRAMING = /^(:?|(event|id|retry): ?\S*|data: ?\[DONE\])$/;

/** Joins messages into turns. Texts are joined as they are, unless they are server-sent events. */
export function turnsOf(messages: readonly Message[], isJson: boolean): Turn[] {
  const decoder = new TextDecoder();
  if (isJson) {
    return join(messages.map(({ offset, bytes }) => entryOf(offset, decoder.decode(bytes))));
  }
  // Characters and events can be divided among messages.
  const text = messages.map(({ bytes }) => decoder.decode(bytes, { stream: true })).join("");
  const offset = messages[0]?.offset ?? 0;
  const events = eventsOf(text, offset);
  if (events !== undefined) return join(events);
  return text === "" ? [] : [{ offset, speaker: undefined, text, kind: "output" }];
}

function join(entries: readonly Entry[]): Turn[] {
  const turns: Turn[] = [];
  let running: Turn | undefined;
  for (const { offset, source, value } of entries) {
    if (value === undefined) {
      turns.push({ offset, speaker: undefined, text: source, kind: "other" });
      continue;
    }
    const fields: Fields = Object(value);
    const thought = thoughtOf(fields);
    const piece = thought ?? pieceOf(value);
    const answer = running?.text ?? "";
    if (piece) {
      const kind = thought === undefined ? "pieces" : "reasoning";
      if (running?.kind !== kind) {
        turns.push(running = { offset, speaker: speakerOf(fields), text: "", kind });
      }
      running.text += piece;
    }
    const type = typeof fields.type === "string" ? fields.type : "";
    const choice = firstChoice(fields);
    if (END.test(type) || choice.finish_reason) running = undefined;
    if (piece !== undefined) continue;
    // Rows of the state protocol have the message as their value.
    const isRow = "key" in fields && "value" in fields;
    const said: Fields = Object(isRow ? fields.value : choice.message ?? fields);
    const text = TEXTS.map((name) => textOf(said[name])).find((text) => text !== "");
    const isStructure = STRUCTURE.test(type) || Array.isArray(fields.choices);
    // The end of an answer can repeat its text.
    if (isStructure && !FAILURE.test(type) && !fields.error && answer.endsWith(text ?? "")) {
      continue;
    }
    running = undefined;
    turns.push(
      text === undefined
        ? { offset, speaker: undefined, text: unescapeJson(compactJson(source)), kind: "other" }
        : { offset, speaker: speakerOf(said), text, kind: "whole" },
    );
  }
  return turns;
}

/** Returns undefined unless the whole text is server-sent events. A log can have similar lines. */
function eventsOf(text: string, offset: number): Entry[] | undefined {
  if (!/^data: ?\{.*\}\r?\n\r?\n/m.test(text)) return undefined;
  const lines = text.split(/\r?\n/);
  // The loaded messages can begin and end within a line.
  const whole = lines.slice(offset > 0 ? 1 : 0, -1);
  if (!whole.every((line) => /^($|(data|event|id|retry)?:)/.test(line))) return undefined;
  return lines.filter((line) => !FRAMING.test(line)).map((line) => {
    const data = line.startsWith("data:") ? entryOf(offset, line.slice("data:".length)) : undefined;
    return typeof data?.value === "object" ? data : { offset, source: line };
  });
}

function entryOf(offset: number, source: string): Entry {
  try {
    return { offset, source, value: JSON.parse(source) };
  } catch {
    return { offset, source, value: source };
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

/** The text of a piece of a model's reasoning; undefined for other messages. */
function thoughtOf(fields: Fields): string | undefined {
  const delta = firstChoice(fields).delta ?? fields.delta;
  const { thinking, reasoning, reasoning_content }: Fields = Object(delta);
  const isReasoning = /reasoning/i.test(String(fields.type));
  return [thinking, reasoning, reasoning_content, isReasoning ? delta : undefined]
    .find((piece): piece is string => typeof piece === "string" && piece !== "");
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
