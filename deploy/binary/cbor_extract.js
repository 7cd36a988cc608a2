// @ts-check
/**
 * Replaces `cbor-extract`, the native addon of `cbor-x`, which could only be loaded from a file.
 * The library's own fallback drops a byte order mark from long strings, so a replica would read
 * other names from the log than one with the addon.
 *
 * @module
 */

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Decodes one string.
 *
 * @param {number} start of the string
 * @param {number} end of the input
 * @param {number} length of the string, in bytes
 * @param {Uint8Array} bytes
 */
export function extractStrings(start, end, length, bytes) {
  if (start + length > end) throw new Error("Unexpected end of buffer");
  return decoder.decode(bytes.subarray(start, start + length));
}
