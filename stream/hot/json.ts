/**
 * Converts JSON bodies to the stored form (protocol §9.1). Checks them, turns the elements of an
 * array into separate messages, and removes white space. All other bytes stay unchanged.
 *
 * This takes one pass without recursion and without creating values. It checks tokens according to
 * RFC 8259 and strings for valid UTF-8, and copies everything between white space at once.
 *
 * @module
 */

import { numberEnd, scanFault, stringEnd, wordEnd } from "./json_tokens.ts";

/** Maximum nesting, including the outer array. */
export const JSON_DEPTH_MAX = 1024;

/** The scratch array for message ends keeps at most this many entries between calls. */
const KEPT_MESSAGES = 64 * 1024;

/** For up to this many message lengths, a normal array is cheaper than a typed array. */
const FEW_MESSAGES = 16;

/** The result of converting a JSON body to the form in which streams store it. */
export interface NormalizedJson {
  /** Number of bytes in the output. */
  readonly written: number;
  /** Stored length of each message, including the separator. Empty for an empty array. */
  readonly lengths: readonly number[] | Uint32Array;
}

/** Why a body isn't valid JSON or can't be accepted. */
export interface JsonFault {
  /** What the parser expected, as one line of text that doesn't quote the input. */
  readonly fault: string;
  /** There are too many messages. The rest of the body wasn't checked. */
  readonly tooMany?: true;
  /** Position of the error in the input. */
  readonly position: number;
}

/** Options of {@linkcode normalizeJson}. */
export interface NormalizeOptions {
  /** Whether the elements of an array are separate messages (protocol §9.1.2). */
  readonly flatten: boolean;
  readonly messagesMax: number;
}

/** Parser modes, named after the token that can come next. */
export const VALUE = 0, VALUE_OR_END = 1, KEY = 2, KEY_OR_END = 3, AFTER = 4, END = 5;
const ARRAY = 0, OBJECT = 1;

/** The faults that don't follow from a mode or a token. */
export const NO_COLON = "expected ':' after the key";
export const TOO_DEEP = `nested deeper than ${JSON_DEPTH_MAX} levels`;

const QUOTE = 0x22, COMMA = 0x2c, COLON = 0x3a, OPEN_ARRAY = 0x5b, CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b, CLOSE_OBJECT = 0x7d;

/** Up to this length, copying byte by byte is faster than creating a view. */
const SHORT_RUN_BYTES = 48;

/** {@linkcode normalizeJsonInParts} reads this much input per step, which takes about 1 ms. */
export const JSON_PART_BYTES: number = 128 * 1024;

/** The parser's state between two parts of a body. */
class Progress {
  i = 0;
  /** Bytes in the output. */
  written = 0;
  run = 0;
  depth = 0;
  mode = VALUE;
  messages = 0;
  flat = false;
  readonly containers = new Uint8Array(JSON_DEPTH_MAX + 1);
  ends = new Uint32Array(1024);
}

/**
 * The parser state for bodies that are converted in one call instead of in parts. They can share
 * it, because only its arrays are modified.
 */
const AT_ONCE = new Progress();

/** Returns the maximum size of the stored form. */
export function normalizedBytesMax(inputBytes: number): number {
  return inputBytes + 1;
}

/**
 * Writes the stored form of `input` to `output` from `at` on. `output` needs space for
 * {@linkcode normalizedBytesMax} bytes. After an error, its content is undefined.
 *
 * @throws RangeError if `output` is too small
 */
export function normalizeJson(
  input: Uint8Array,
  output: Uint8Array,
  at: number,
  options: NormalizeOptions,
): NormalizedJson | JsonFault {
  // `convert()` only returns undefined if it stops before the end of the input.
  return convert(input, output, at, options, AT_ONCE, input.length) as NormalizedJson | JsonFault;
}

/**
 * Converts a JSON body to its stored form in steps, and yields after each step so that other work
 * can run. A step never ends inside of a token.
 */
export function* normalizeJsonInParts(
  input: Uint8Array,
  output: Uint8Array,
  at: number,
  options: NormalizeOptions,
  partBytes: number = JSON_PART_BYTES,
): Generator<void, NormalizedJson | JsonFault, void> {
  if (input.length <= partBytes) return normalizeJson(input, output, at, options);
  for (const progress = new Progress();; yield) {
    const until = Math.min(input.length, progress.i + partBytes);
    const result = convert(input, output, at, options, progress, until);
    if (result !== undefined) return result;
  }
}

/**
 * Converts the tokens that begin before the position `until`. Returns undefined if input remains.
 */
function convert(
  input: Uint8Array,
  output: Uint8Array,
  at: number,
  options: NormalizeOptions,
  progress: Progress,
  until: number,
): NormalizedJson | JsonFault | undefined {
  const length = input.length;
  const { messagesMax } = options;
  if (output.length - at < normalizedBytesMax(length)) {
    throw new RangeError("no room for normalized JSON");
  }
  const { containers } = progress;
  let { i, run, depth, mode, messages, flat } = progress;
  let out = at + progress.written;
  while (i < until) {
    const byte = input[i] as number; // i < length
    if (byte <= 0x20) {
      if (!isSpace(byte)) return { fault: expectation(mode), position: i };
      out = copyRun(input, run, i, output, out);
      while (++i < length && isSpace(input[i] as number)); // i < length
      run = i;
      continue;
    }
    if (mode === AFTER) {
      if (depth === 0) return { fault: expectation(END), position: i };
      if (byte === COMMA) {
        i++;
        if (flat && depth === 1) {
          if (messages >= messagesMax) return tooMany(i);
          addEnd(progress, messages++, out + i - run - at);
          mode = VALUE;
        } else {
          mode = containers[depth] === OBJECT ? KEY : VALUE;
        }
        continue;
      }
      const close = containers[depth] === OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY;
      if (byte !== close) return { fault: expectation(AFTER), position: i };
      depth--;
      if (flat && depth === 0) {
        if (messages >= messagesMax) return tooMany(i);
        out = copyRun(input, run, i, output, out);
        output[out++] = COMMA;
        addEnd(progress, messages++, out - at);
        run = i + 1;
        mode = END;
      }
      i++;
      continue;
    }
    if (mode === KEY || mode === KEY_OR_END) {
      if (byte === QUOTE) {
        i = stringEnd(input, i);
        if (i < 0) return scanFault(input, i);
        const colon = i;
        while (i < length && isSpace(input[i] as number)) i++; // i < length
        if (i >= length || input[i] !== COLON) {
          return { fault: NO_COLON, position: i };
        }
        if (i > colon) {
          out = copyRun(input, run, colon, output, out);
          run = i;
        }
        i++;
        mode = VALUE;
        continue;
      }
      if (mode === KEY || byte !== CLOSE_OBJECT) return { fault: expectation(mode), position: i };
      i++;
      depth--;
      mode = AFTER;
      continue;
    }
    if (mode === END) return { fault: expectation(END), position: i };
    if (byte === QUOTE) {
      i = stringEnd(input, i);
      if (i < 0) return scanFault(input, i);
      mode = AFTER;
    } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      if (depth === JSON_DEPTH_MAX) {
        return { fault: TOO_DEEP, position: i };
      }
      containers[++depth] = byte === OPEN_OBJECT ? OBJECT : ARRAY;
      mode = byte === OPEN_OBJECT ? KEY_OR_END : VALUE_OR_END;
      if (depth === 1 && byte === OPEN_ARRAY && options.flatten) {
        flat = true;
        run = i + 1;
      }
      i++;
    } else if (byte === CLOSE_ARRAY && mode === VALUE_OR_END) {
      depth--;
      mode = AFTER;
      if (flat && depth === 0) {
        run = i + 1;
        mode = END;
      }
      i++;
    } else {
      i = byte <= 0x39 ? numberEnd(input, i) : wordEnd(input, i);
      if (i < 0) return scanFault(input, i);
      mode = AFTER;
    }
  }
  if (i < length) {
    Object.assign(progress, { i, written: out - at, run, depth, mode, messages, flat });
    return undefined;
  }
  if (mode !== END && !(mode === AFTER && depth === 0)) {
    return { fault: `ends early: ${expectation(mode)}`, position: length };
  }
  if (mode === AFTER) {
    out = copyRun(input, run, length, output, out);
    output[out++] = COMMA;
    return { written: out - at, lengths: [out - at] };
  }
  return { written: out - at, lengths: takeLengths(progress, messages) };
}

function tooMany(position: number): JsonFault {
  return { fault: "expected no more elements", position, tooMany: true };
}

/** Whether a byte is white space in JSON. */
export function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

/** Says what has to come next in a mode. */
export function expectation(mode: number): string {
  switch (mode) {
    case VALUE:
      return "expected a value";
    case VALUE_OR_END:
      return "expected a value or ']'";
    case KEY:
      return "expected a key in double quotes";
    case KEY_OR_END:
      return "expected a key in double quotes, or '}'";
    case AFTER:
      return "expected ',' or the end of the array or object";
    default:
      return "unexpected text after the value";
  }
}

/** Copies `input[from..to)` to `output` at `at`. Returns the end in `output`. */
function copyRun(
  input: Uint8Array,
  from: number,
  to: number,
  output: Uint8Array,
  at: number,
): number {
  const length = to - from;
  if (length > SHORT_RUN_BYTES) {
    output.set(input.subarray(from, to), at);
  } else {
    for (let i = 0; i < length; i++) output[at + i] = input[from + i] as number; // to <= length
  }
  return at + length;
}

function addEnd(progress: Progress, message: number, end: number): void {
  if (message === progress.ends.length) {
    const larger = new Uint32Array(2 * message);
    larger.set(progress.ends);
    progress.ends = larger;
  }
  progress.ends[message] = end;
}

/** Returns the lengths of all messages, copied out of the parser's reusable array. */
function takeLengths(progress: Progress, messages: number): readonly number[] | Uint32Array {
  const { ends } = progress;
  if (messages <= FEW_MESSAGES) {
    const few: number[] = [];
    for (let i = 0, start = 0; i < messages; i++) {
      const end = ends[i] as number; // i < messages
      few.push(end - start);
      start = end;
    }
    return few;
  }
  const lengths = ends.slice(0, messages);
  for (let i = messages - 1; i > 0; i--) {
    lengths[i] = (lengths[i] as number) - (lengths[i - 1] as number); // both within
  }
  if (ends.length > KEPT_MESSAGES) progress.ends = new Uint32Array(1024);
  return lengths;
}
