/**
 * Reads a secret, and finds it in data.
 *
 * Data is searched as text with one character per byte, so an index is also a byte position.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { latin1 } from "../binary.ts";
import { CliError, UsageError } from "../errors.ts";
import { inUtf8, wholeOf } from "../lines.ts";
import type { Machine } from "../machine.ts";

/** The start and the end of a match. */
export type Range = [start: number, end: number];

/** Far more than a private key with its certificates. */
const SECRET_BYTES_MAX = 64 << 10;
/** How many levels of JSON in a JSON string are searched. */
const DEPTH_MAX = 6;
/** The size of a quote that is escaped at each of these levels. */
const ESCAPED_BYTES_MAX = 2 ** DEPTH_MAX;
/** A shorter line of a secret can be in other data by chance. */
const KEY_LINE_BYTES_MIN = 32;

/** Base64, which includes hex. */
const BASE64 = /^[A-Za-z\d+/]+={0,2}$/;
/** Its alphabet for URLs also fits names and headers, but few of those mix cases and digits. */
const BASE64_URL = /^(?!-----)(?=.*[A-Z])(?=.*[a-z])(?=.*\d)[\w-]+={0,2}$/;
/** Includes the invisible characters that come with text from a web page. */
const SPACE_AT_AN_END = /^[\s\p{Cf}]|[\s\p{Cf}]$/u;

const ESCAPE =
  /\\(?:["\\/bfnrt]|u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u[\da-fA-F]{4})/g;
const CONTROLS: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };

/** The bytes to remove. They are private fields, so that nothing can print them by accident. */
export class Secret {
  /** Its size in bytes. */
  readonly length: number;
  /** Whether masking can complete another match. */
  readonly hasStars: boolean;
  /** The most bytes that a match can cover. */
  readonly reach: number;
  readonly #forms: readonly string[];

  /** @throws {UsageError} if there is nothing to mask, or if it may not be what the user means */
  constructor(input: Uint8Array) {
    // Editors and `echo` add a byte order mark or a line break, which the stream doesn't have.
    const text = latin1(input).replace(/^\xef\xbb\xbf/, "").replace(/[\r\n]+$/, "");
    if (/^[* \t\r\n]*$/.test(text)) {
      throw new UsageError("the secret on standard input is empty, or has only * and spaces");
    }
    const decoded = Buffer.from(text, "latin1").toString();
    const lines = decoded.split(/[\r\n]/).map((line) => line.trim()).filter((line) => line !== "");
    // With the space, most places would stay readable. Without it, " Kim " would match "Kimberly".
    if (lines.length <= 1 && SPACE_AT_AN_END.test(decoded)) {
      throw new UsageError(
        "the secret begins or ends with white space, so it would stay readable wherever that is " +
          "missing; remove the white space (in cmd.exe, write echo SECRET| without a space)",
      );
    }
    // A terminal turns each line break into CR LF.
    const withCr = text.replace(/\r?\n/g, "\r\n");
    // Builds print a key with a prefix on each line, such as the time.
    const keyLines = lines.filter(isKeyLine);
    this.#forms = [...new Set([text, withCr, text.replaceAll("\r\n", "\n"), ...keyLines])];
    this.length = text.length;
    this.hasStars = text.includes("*");
    this.reach = withCr.length * ESCAPED_BYTES_MAX;
  }

  /** Reads the secret from standard input, without showing it in a terminal. */
  static async read(machine: Machine): Promise<Secret> {
    if (machine.isInteractive && machine.readHidden) {
      return new Secret(Buffer.from(await machine.readHidden("Secret: ")));
    }
    const input = await wholeOf(inUtf8(machine.stdin), SECRET_BYTES_MAX).catch((error) => {
      if (!(error instanceof CliError)) throw error;
      throw new UsageError(`the secret on standard input is over ${SECRET_BYTES_MAX} bytes`);
    });
    return new Secret(input);
  }

  /** Returns the matches in order, plain or JSON-escaped. Those that overlap count as one. */
  findIn(bytes: Uint8Array): Range[] {
    return this.#find(latin1(bytes), DEPTH_MAX);
  }

  #find(text: string, depth: number): Range[] {
    const decoded = depth > 0 ? text.replace(ESCAPE, unescaped) : text;
    const found = decoded.length < text.length
      ? beforeDecoding(text, this.#find(decoded, depth - 1))
      : [];
    for (const form of this.#forms) {
      for (let at = -1; (at = text.indexOf(form, at + 1)) >= 0;) found.push([at, at + form.length]);
    }
    return merged(found);
  }
}

/** Whether a line is key material, rather than a header or a field that other data has, too. */
function isKeyLine(line: string): boolean {
  return line.length >= KEY_LINE_BYTES_MIN && (BASE64.test(line) || BASE64_URL.test(line));
}

/** Returns the UTF-8 bytes that a JSON escape stands for. */
function unescaped(escape: string): string {
  const letter = escape.charAt(1);
  if (letter !== "u") return CONTROLS[letter] ?? letter;
  return latin1(Buffer.from(JSON.parse(`"${escape}"`)));
}

/** Converts ordered ranges of the decoded text to ranges of `text` that cover whole escapes. */
function beforeDecoding(text: string, ranges: readonly Range[]): Range[] {
  if (ranges.length === 0) return [];
  const escapes = text.matchAll(ESCAPE);
  let next = escapes.next().value, shift = 0;
  const convert = (position: number, isEnd: boolean): number => {
    for (; next !== undefined && next.index < position + shift; next = escapes.next().value) {
      const { 0: escape, index } = next, { length } = unescaped(escape);
      if (position + shift < index + length) return index + (isEnd ? escape.length : 0);
      shift += escape.length - length;
    }
    return position + shift;
  };
  return ranges.map(([start, end]) => [convert(start, false), convert(end, true)]);
}

function merged(ranges: Range[]): Range[] {
  const all: Range[] = [];
  for (const range of ranges.sort(([one], [other]) => one - other)) {
    const last = all.at(-1);
    if (last !== undefined && range[0] < last[1]) last[1] = Math.max(last[1], range[1]);
    else all.push(range);
  }
  return all;
}
