/**
 * Looks through messages, in a thread of its own. Expressions can be anything, so the server sends
 * this file with a policy that allows no connections.
 *
 * @module
 */

import { isJson } from "../../client/encoding/content.ts";
import { splitJson } from "../../client/encoding/json_array.ts";
import type { Message } from "../messages/message.ts";
import { unescapeJson } from "../text/json.ts";
import { sliceText } from "../text/visible.ts";
import type { Filter } from "./filter.ts";
import { patternOf } from "./pattern.ts";

/** A part of a stream. */
export interface Part {
  /** Offsets of the first message, and after the last one. */
  readonly first: number;
  readonly next: number;
  /** A JSON array, as the server sends it, or separate messages. */
  readonly content: Uint8Array | readonly Message[];
  readonly contentType: string;
}

/** A message that matches, or in which the text begins. */
export interface Match extends Message {
  /** The text that was found, decoded, and what is around it. Expressions have none. */
  readonly excerpt?: readonly [before: string, found: string, after: string];
}

/** What is in a part. */
export interface Found {
  /** Undefined if offsets have gaps, so that the messages must come separately. */
  readonly messages: readonly Match[] | undefined;
  /** Why the expression fails for every message. */
  readonly problem?: string | undefined;
}

/** What was found, or why the expression is wrong. */
export type Answer = Found | { readonly mistake: string };

/** How many characters an excerpt has around the text that was found. */
const BEFORE_LENGTH = 24;
const AFTER_LENGTH = 200;

const decoder = new TextDecoder();

/** Looks through a JSON array. It is only split into messages if there is something in it. */
function searchArray(array: Uint8Array, filter: Filter, { first, next, contentType }: Part): Found {
  const text = decoder.decode(array);
  if ("expression" in filter) {
    const { matches, problem } = evaluate(filter.expression, JSON.parse(text));
    if (!matches.includes(true)) return { messages: [], problem };
    return { messages: split(array, first, next)?.filter((_, at) => matches[at]) };
  }
  const pattern = patternOf(filter.text, contentType);
  if (!pattern.test(unescapeJson(text))) return { messages: [] };
  // Slices are much faster, but only the same if each character is a byte.
  const isPlain = text.length === array.length;
  const textAt = ({ offset, bytes }: Message) => {
    const start = offset - first + 1;
    return isPlain ? text.slice(start, start + bytes.length) : decoder.decode(bytes);
  };
  const messages = split(array, first, next);
  return { messages: messages && findInJson(messages, pattern, textAt) };
}

function searchEach(messages: readonly Message[], filter: Filter, { contentType }: Part): Found {
  const textOf = ({ bytes }: Message) => decoder.decode(bytes);
  if ("expression" in filter) {
    const texts = messages.map(textOf);
    const values = isJson(contentType) ? texts.map((text) => JSON.parse(text)) : texts;
    const { matches, problem } = evaluate(filter.expression, values);
    return { messages: messages.filter((_, at) => matches[at]), problem };
  }
  const pattern = patternOf(filter.text, contentType);
  if (isJson(contentType)) return { messages: findInJson(messages, pattern, textOf) };
  return { messages: findInPieces(messages, pattern) };
}

function findInJson(
  messages: readonly Message[],
  pattern: RegExp,
  textOf: (message: Message) => string,
): Match[] {
  const matches: Match[] = [];
  for (const message of messages) {
    const match = pattern.exec(unescapeJson(textOf(message)));
    if (match !== null) matches.push({ ...message, excerpt: excerptOf(match, 0, Infinity) });
  }
  return matches;
}

/** Words, and even characters, can be divided among the messages of other streams. */
function findInPieces(messages: readonly Message[], pattern: RegExp): Match[] {
  const joiner = new TextDecoder("utf-8", { ignoreBOM: true });
  const texts = messages.map(({ bytes }) => joiner.decode(bytes, { stream: true }));
  const all = texts.join("");
  const scanner = new RegExp(pattern, `${pattern.flags}g`);
  const matches: Match[] = [];
  let match = scanner.exec(all);
  let end = 0;
  for (const [at, message] of messages.entries()) {
    const start = end;
    end += texts[at]?.length ?? 0;
    if (match === null || match.index >= end) continue;
    matches.push({ ...message, excerpt: excerptOf(match, start, end) });
    scanner.lastIndex = end;
    match = scanner.exec(all);
  }
  return matches;
}

/** Cuts out a match with its surroundings, as far as they are between `start` and `end`. */
function excerptOf({ 0: found, index, input }: RegExpExecArray, start: number, end: number) {
  const from = Math.max(start, index - BEFORE_LENGTH);
  const to = index + found.length;
  const before = (from > start ? "…" : "") + sliceText(input, from, index);
  return [before, found, sliceText(input, to, Math.min(end, to + AFTER_LENGTH))] as const;
}

/** Returns for which values an expression is true. Throws if it is wrong whatever they are. */
function evaluate(
  expression: string,
  values: readonly unknown[],
): { readonly matches: readonly boolean[]; readonly problem: string | undefined } {
  // Between parentheses, there can only be one complete expression.
  const isMatch = new Function("m", `"use strict"; return (${expression}\n);`);
  let problem: string | undefined;
  let failures = 0;
  const matches = values.map((value) => {
    try {
      return Boolean(isMatch(value));
    } catch (reason) {
      if (reason instanceof ReferenceError) throw reason;
      // Not all messages have the same fields.
      problem = String(reason);
      failures++;
      return false;
    }
  });
  return { matches, problem: failures === values.length ? problem : undefined };
}

/** Returns the messages of a JSON array with their offsets, or undefined if these have gaps. */
function split(array: Uint8Array, first: number, next: number): Message[] | undefined {
  let offset = first;
  const messages = splitJson(array).map((bytes) => {
    const message = { offset, bytes };
    // The server stores a comma after each message.
    offset += bytes.length + 1;
    return message;
  });
  return offset === next ? messages : undefined;
}

function search(part: Part, filter: Filter): Answer {
  const { content } = part;
  try {
    const found = content instanceof Uint8Array
      ? searchArray(content, filter, part)
      : searchEach(content, filter, part);
    // Without the rest of the part.
    const messages = found.messages?.map((match) => ({ ...match, bytes: match.bytes.slice() }));
    return { ...found, messages };
  } catch (reason) {
    return { mistake: String(reason) };
  }
}

addEventListener("message", ({ data }: MessageEvent<{ part: Part; filter: Filter }>) => {
  postMessage(search(data.part, data.filter));
});
