/**
 * Checks a JSON text that arrives in blocks, by the rules of `json.ts`. It only keeps one block at a
 * time, however long the text or one of its tokens is.
 *
 * @module
 */

import {
  AFTER,
  END,
  expectation,
  isSpace,
  JSON_DEPTH_MAX,
  type JsonFault,
  KEY,
  KEY_OR_END,
  NO_COLON,
  TOO_DEEP,
  VALUE,
  VALUE_OR_END,
} from "./json.ts";
import { numberEnd, scanFault, stringEnd, wordEnd } from "./json_tokens.ts";

/** The mode after a key. `json.ts` needs none, because it never stops there. */
const AFTER_KEY = END + 1;

const QUOTE = 0x22, COMMA = 0x2c, COLON = 0x3a, BACKSLASH = 0x5c;
const OPEN_ARRAY = 0x5b, CLOSE_ARRAY = 0x5d, OPEN_OBJECT = 0x7b, CLOSE_OBJECT = 0x7d;

/** Lengths of the longest UTF-8 sequence, and of the longest escape. */
const SEQUENCE_BYTES = 4, ESCAPE_BYTES = 6;

const NOTHING: Uint8Array = new Uint8Array(0);

/** Finds the first fault of a JSON text. */
export class JsonCheck {
  /** By depth: the byte that closes the container. */
  readonly #closers = new Uint8Array(JSON_DEPTH_MAX + 1);
  #depth = 0;
  #mode: number = VALUE;
  /** A few bytes that stand for the token that the last block has cut off. */
  #begun = NOTHING;
  /** Room for these bytes and the next block. */
  #room = NOTHING;
  #length = 0;
  #fault: JsonFault | undefined;

  /** Checks the next block. */
  add(block: Uint8Array): void {
    this.#check(block, false);
  }

  /** Call this after the last block. Returns undefined if the text is valid. */
  end(): JsonFault | undefined {
    this.#check(NOTHING, true);
    if (this.#fault !== undefined || this.#mode === END) return this.#fault;
    const fault = this.#mode === AFTER_KEY ? NO_COLON : `ends early: ${expectation(this.#mode)}`;
    return { fault, position: this.#length };
  }

  #check(block: Uint8Array, isLast: boolean): void {
    if (this.#fault !== undefined) return;
    const begun = this.#begun, length = begun.length + block.length;
    if (this.#room.length < length) this.#room = new Uint8Array(length + 2 * ESCAPE_BYTES);
    this.#room.set(begun);
    this.#room.set(block, begun.length);
    this.#begun = NOTHING;
    const found = this.#scan(this.#room.subarray(0, length), isLast);
    this.#fault = found && { ...found, position: this.#length - begun.length + found.position };
    this.#length += block.length;
  }

  #scan(input: Uint8Array, isLast: boolean): JsonFault | undefined {
    const { length } = input, closers = this.#closers;
    let depth = this.#depth, mode = this.#mode;
    for (let i = 0; i < length;) {
      const byte = input[i] as number; // i < length
      const isValue = mode === VALUE || mode === VALUE_OR_END;
      if (byte <= 0x20 && isSpace(byte)) {
        i++;
      } else if (byte === QUOTE && (isValue || mode === KEY || mode === KEY_OR_END)) {
        const end = stringEnd(input, i);
        if (end < 0) {
          if (isLast || -1 - end <= length - SEQUENCE_BYTES) return scanFault(input, end);
          this.#begun = begunString(input, -1 - end);
          break;
        }
        i = end;
        mode = !isValue ? AFTER_KEY : depth === 0 ? END : AFTER;
      } else if (mode === AFTER_KEY) {
        if (byte !== COLON) return { fault: NO_COLON, position: i };
        i++;
        mode = VALUE;
      } else if (mode === AFTER && byte === COMMA) {
        i++;
        mode = closers[depth] === CLOSE_OBJECT ? KEY : VALUE;
      } else if (byte === closers[depth] && mode !== VALUE && mode !== KEY && depth > 0) {
        i++;
        mode = --depth === 0 ? END : AFTER;
      } else if (!isValue || byte < 0x20) {
        return { fault: expectation(mode), position: i };
      } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (depth === JSON_DEPTH_MAX) return { fault: TOO_DEEP, position: i };
        i++;
        closers[++depth] = byte === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
        mode = byte === OPEN_OBJECT ? KEY_OR_END : VALUE_OR_END;
      } else {
        const end = byte <= 0x39 ? numberEnd(input, i) : wordEnd(input, i);
        // To tell what is wrong with a character that isn't ASCII, it has to be whole.
        const stop = end < 0 ? -1 - end : end;
        if (!isLast && stop > length - SEQUENCE_BYTES && (input[stop] ?? 0x80) >= 0x80) {
          this.#begun = begunLiteral(input.subarray(i));
          break;
        }
        if (end < 0) return scanFault(input, end);
        i = end;
        mode = depth === 0 ? END : AFTER;
      }
    }
    this.#depth = depth;
    this.#mode = mode;
  }
}

/**
 * Shortens a string that is valid up to `at`, near the end of `input`, to its quote and the
 * character or escape that may be incomplete.
 */
function begunString(input: Uint8Array, at: number): Uint8Array {
  let from = at;
  const near = Math.max(0, at - ESCAPE_BYTES + 1);
  const last = near + input.subarray(near, at).lastIndexOf(BACKSLASH);
  if (last >= near) {
    // Only every other backslash in a row begins an escape. The opening quote ends the search.
    let before = last;
    while (input[before] === BACKSLASH) before--;
    if ((last - before) % 2 === 1 && input.subarray(last, at).indexOf(QUOTE) < 0) from = last;
  }
  return Uint8Array.of(QUOTE, ...input.subarray(from));
}

/** Shortens the beginning of a number or a word. Only the first two digits in a row matter. */
function begunLiteral(bytes: Uint8Array): Uint8Array {
  let digits = 0;
  return bytes.filter((byte) => (digits = byte >= 0x30 && byte <= 0x39 ? digits + 1 : 0) <= 2);
}
