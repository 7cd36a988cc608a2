/**
 * Takes JSON text apart without parsing it into values, so that a state has the exact numbers and
 * strings of its messages.
 *
 * @module
 */

// Imported directly, not through `mod.ts`, because the worker needs nothing else from `stream/`.
import { normalizedBytesMax, normalizeJson } from "../../stream/hot/json.ts";

const QUOTE = 0x22, COMMA = 0x2c, BACKSLASH = 0x5c;
const OPEN_ARRAY = 0x5b, CLOSE_ARRAY = 0x5d, OPEN_OBJECT = 0x7b, CLOSE_OBJECT = 0x7d;

const ONE_VALUE = { flatten: false, messagesMax: 1 };
/** Maximum size of the scratch buffer that is reused between calls. */
const KEPT_BYTES = 1024 * 1024;

/** The most memory that a character of a string takes. */
export const CHARACTER_BYTES = 2;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
let buffer = new Uint8Array(16 * 1024);

/** Returns the text without white space. Undefined if it isn't exactly one JSON value. */
export function jsonText(bytes: Uint8Array): string | undefined {
  const room = normalizedBytesMax(bytes.length);
  const output = room <= buffer.length ? buffer : new Uint8Array(room);
  if (output.length <= KEPT_BYTES) buffer = output;
  const result = normalizeJson(bytes, output, 0, ONE_VALUE);
  // `normalizeJson()` ends its output with a comma, so leave out the last byte.
  return "fault" in result ? undefined : decoder.decode(output.subarray(0, result.written - 1));
}

/** Whether the value at index `at` is an object. */
export function isObject(text: string, at: number): boolean {
  return text.charCodeAt(at) === OPEN_OBJECT;
}

/** Whether the value at index `at` is `null`. */
export function isNull(text: string, at: number): boolean {
  return text.charCodeAt(at) === 0x6e;
}

/**
 * Visits the members of the object at `at`.
 *
 * @param visit gets a key as JSON text, always in the same spelling, and where its value and the whole
 * member begin. It returns where the value ends.
 * @returns where the object ends
 */
export function eachMember(
  text: string,
  at: number,
  visit: (key: string, value: number, start: number) => number,
): number {
  let next = at + 1;
  if (text.charCodeAt(next) === CLOSE_OBJECT) return next + 1;
  for (;;) {
    const end = endOfString(text, next);
    next = visit(keyText(text.slice(next, end)), end + 1, next);
    if (text.charCodeAt(next++) !== COMMA) return next;
  }
}

/** Returns where the value at `at` ends. */
export function endOfValue(text: string, at: number): number {
  const first = text.charCodeAt(at);
  if (first === QUOTE) return endOfString(text, at);
  if (first !== OPEN_ARRAY && first !== OPEN_OBJECT) return endOfWord(text, at);
  let depth = 0;
  for (let next = at;;) {
    const code = text.charCodeAt(next);
    if (code === QUOTE) {
      next = endOfString(text, next);
      continue;
    }
    next++;
    if (code === OPEN_ARRAY || code === OPEN_OBJECT) depth++;
    else if ((code === CLOSE_ARRAY || code === CLOSE_OBJECT) && --depth === 0) return next;
  }
}

/** Returns where a number, `true`, `false` or `null` ends. */
function endOfWord(text: string, at: number): number {
  for (let next = at; next < text.length; next++) {
    const code = text.charCodeAt(next);
    if (code === COMMA || code === CLOSE_ARRAY || code === CLOSE_OBJECT) return next;
  }
  return text.length;
}

function endOfString(text: string, at: number): number {
  for (let quote = text.indexOf('"', at + 1);; quote = text.indexOf('"', quote + 1)) {
    let start = quote;
    while (text.charCodeAt(start - 1) === BACKSLASH) start--;
    if ((quote - start) % 2 === 0) return quote + 1;
  }
}

/** Returns the canonical form of a JSON string: `"a"` for `"\u0061"`. */
export function keyText(text: string): string {
  return text.includes("\\") ? JSON.stringify(JSON.parse(text)) : text;
}
