/**
 * Looks through messages, in a thread of its own. Expressions can be anything, so the server sends
 * this file with a policy that allows no connections.
 *
 * @module
 */

import { splitJson } from "../../client/encoding/json_array.ts";
import type { Message } from "../messages/message.ts";
import type { Filter } from "./filter.ts";

/** A part of a stream. */
export interface Part {
  readonly filter: Filter;
  /** Offsets of the first message, and after the last one. */
  readonly first: number;
  readonly next: number;
  /** A JSON array, as the server sends it, or separate messages. */
  readonly content: Uint8Array | readonly Message[];
  readonly isJson: boolean;
}

/** What is in a part. */
export interface Found {
  /** Undefined if offsets have gaps, so that the messages must come separately. */
  readonly messages: readonly Message[] | undefined;
  /** Why the expression fails for every message. */
  readonly problem?: string | undefined;
  /** Whether it is no expression at all. */
  readonly isInvalid?: boolean;
}

const decoder = new TextDecoder();

/** Looks through a JSON array. It is only split into messages if there is something in it. */
function searchArray(array: Uint8Array, { filter, first, next }: Part): Found {
  const text = decoder.decode(array);
  if ("expression" in filter) {
    const { matches, problem } = evaluate(filter.expression, JSON.parse(text));
    if (!matches.includes(true)) return { messages: [], problem };
    return { messages: split(array, first, next)?.filter((_, at) => matches[at]) };
  }
  const part = filter.text.toLowerCase();
  const all = text.toLowerCase();
  if (!all.includes(part)) return { messages: [] };
  // Slices are much faster, but only the same if each character is a byte.
  const isPlain = all.length === array.length;
  const textAt = ({ offset, bytes }: Message) => {
    const start = offset - first + 1;
    return isPlain ? all.slice(start, start + bytes.length) : decoder.decode(bytes).toLowerCase();
  };
  const messages = split(array, first, next);
  return { messages: messages?.filter((message) => textAt(message).includes(part)) };
}

function searchEach(messages: readonly Message[], { filter, isJson }: Part): Found {
  const texts = messages.map(({ bytes }) => decoder.decode(bytes));
  if ("expression" in filter) {
    const values = isJson ? texts.map((text) => JSON.parse(text)) : texts;
    const { matches, problem } = evaluate(filter.expression, values);
    return { messages: messages.filter((_, at) => matches[at]), problem };
  }
  const part = filter.text.toLowerCase();
  return { messages: messages.filter((_, at) => texts[at]?.toLowerCase().includes(part)) };
}

/** Returns for which values an expression is true. */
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

function search(part: Part): Found {
  const { content } = part;
  try {
    return content instanceof Uint8Array ? searchArray(content, part) : searchEach(content, part);
  } catch (reason) {
    return { messages: [], problem: String(reason), isInvalid: true };
  }
}

addEventListener("message", ({ data }: MessageEvent<Part>) => {
  const found = search(data);
  // Without the rest of the part.
  const messages = found.messages?.map(({ offset, bytes }) => ({ offset, bytes: bytes.slice() }));
  postMessage({ ...found, messages } satisfies Found);
});
