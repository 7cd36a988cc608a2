/**
 * Tells text from binary data. The content type isn't enough, because piped output is
 * `application/octet-stream` by default. Neither is UTF-8, because logs can have other encodings.
 *
 * @module
 */

import { Buffer, isUtf8 } from "node:buffer";
import { endOfCharacters } from "../client/encoding/content.ts";

/** Control characters, except white space, those for terminals, and the record separator. */
// deno-lint-ignore no-control-regex
const CONTROL = /[\x00-\x06\x10-\x1a\x1c\x1d\x1f]/;
const UNREADABLE = new RegExp(`${CONTROL.source}|\ufffd`, "g");
/** About half of random bytes are unreadable. */
const UNREADABLE_SHARE_MAX = 1 / 3;

/** Formats that can begin like text: PDF, ar, Loro and tar. */
const SIGNATURE = /^(?:%PDF-|!<arch>\n|loro\0|[^]{256}\0ustar)/;
/** The first line, within limits. */
const HEADER = /^[^]{0,32}[^\n]{0,480}/;
/** Two control characters in a row, or one at the start and another one soon after it. */
const FIELDS = new RegExp(
  `${CONTROL.source}(?:${CONTROL.source}|\x7f)|^(?=${CONTROL.source})[^]{1,15}${CONTROL.source}`,
);
/** A NUL that ends a name, as in the output of `find -print0`. */
const TERMINATOR = /(?<=[^\0])\0(?!\0)/g;
const CONTROL_RUN = new RegExp(`${CONTROL.source}+`, "g");
/** Random bytes have a run of control characters in every 13 bytes. */
const CONTROL_SHARE_MAX = 1 / 50;
/** So many runs are accepted in a text of any length. */
const STRAY_RUNS = 8;

/**
 * Whether bytes may belong to a binary format. A log can have stray control characters, and a
 * document can be all text except for its header, so their place counts as well as their number.
 * The last character may be incomplete.
 */
export function isBinary(bytes: Uint8Array, contentType = ""): boolean {
  const text = latin1(bytes), isValid = isUtf8Start(bytes);
  if (SIGNATURE.test(text) || FIELDS.test(HEADER.exec(text)?.[0] ?? "")) return true;
  if (CONTROL.test(text.slice(0, 32)) && !isUtf8Start(bytes.subarray(0, 32))) return true;
  const controls = text.replace(TERMINATOR, "").match(CONTROL_RUN)?.length ?? 0;
  if (controls > Math.max(STRAY_RUNS, text.length * CONTROL_SHARE_MAX)) return true;
  if (/^text\/|json/i.test(contentType) && (isValid || !CONTROL.test(text))) return false;
  // Unlike a small record, a log ends with a line break, or has several.
  if (controls > 0 && !/[\r\n]$/.test(text) && text.split(/[\r\n]/, 4).length < 4) return true;
  // Text in an older encoding has lines. Many formats begin with a byte that is no letter there.
  return !isValid && (!/[\r\n]/.test(text) || /^[\x80-\xbf]/.test(text));
}

/**
 * The same for a later message of a stream that begins as text. A pipe can start a message
 * anywhere, so control characters before whole lines of UTF-8 are no header.
 */
export function isBinaryAfterText(message: Uint8Array, contentType: string): boolean {
  const bytes = fromFirstCharacter(message);
  const isLines = bytes.at(-1) === 0x0a && isUtf8(bytes);
  return isLines ? SIGNATURE.test(latin1(bytes)) : isBinary(bytes, contentType);
}

/** Decodes bytes so that each one is one character. */
export function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

function isUtf8Start(bytes: Uint8Array): boolean {
  return isUtf8(bytes.subarray(0, endOfCharacters(bytes)));
}

/** Returns bytes without the end of a UTF-8 character that began before them. */
function fromFirstCharacter(bytes: Uint8Array): Uint8Array {
  const start = bytes.subarray(0, 4).findIndex((byte) => byte < 0x80 || byte >= 0xc0);
  return bytes.subarray(start < 0 ? 3 : start);
}

/** Decodes bytes with U+FFFD for what isn't UTF-8. Returns undefined if little can be read. */
export function readableText(bytes: Uint8Array): string | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const unreadable = text.length - text.replace(UNREADABLE, "").length;
  const isReadable = unreadable <= text.length * UNREADABLE_SHARE_MAX ||
    text.includes("\n") && !CONTROL.test(text) && !isBinary(bytes);
  return isReadable ? text : undefined;
}
