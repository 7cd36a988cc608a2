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

/**
 * Whether bytes may belong to a binary format. One byte can be enough, because a document can be
 * all text except for its header. The last character may be incomplete.
 */
export function isBinary(bytes: Uint8Array, contentType = ""): boolean {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  const isValid = isUtf8(bytes.subarray(0, endOfCharacters(bytes)));
  if (/^text\/|json/i.test(contentType)) return !isValid && CONTROL.test(text);
  if (CONTROL.test(text)) return true;
  // Text in an older encoding has lines. Many formats begin with a byte that is no letter there.
  return !isValid && (!/[\r\n]/.test(text) || /^[\x80-\xbf]/.test(text));
}

/** Returns bytes without the end of a UTF-8 character that began before them. */
export function fromFirstCharacter(bytes: Uint8Array): Uint8Array {
  const start = bytes.subarray(0, 4).findIndex((byte) => byte < 0x80 || byte >= 0xc0);
  return bytes.subarray(start < 0 ? 3 : start);
}

/** Decodes bytes with U+FFFD for what isn't UTF-8. Returns undefined if little can be read. */
export function readableText(bytes: Uint8Array): string | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
  const unreadable = text.length - text.replace(UNREADABLE, "").length;
  const isReadable = unreadable <= text.length * UNREADABLE_SHARE_MAX ||
    text.includes("\n") && !isBinary(bytes);
  return isReadable ? text : undefined;
}
