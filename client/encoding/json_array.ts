const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const CLOSE_ARRAY = 0x5d;
const CLOSE_OBJECT = 0x7d;

/**
 * Splits the response of a JSON stream, an array without white space, into messages.
 *
 * @throws {SyntaxError} if the array is incomplete
 */
export function splitJson(array: Uint8Array): Uint8Array[] {
  if (array.length === 0) return [];
  const messages: Uint8Array[] = [];
  const end = array.length - 1;
  let start = 1;
  let depth = 0;
  for (let at = 1; at < end; at++) {
    const byte = array[at];
    if (byte === QUOTE) at = closingQuote(array, at);
    else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth++;
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
    else if (byte === COMMA && depth === 0) {
      messages.push(array.subarray(start, at));
      start = at + 1;
    }
  }
  const isComplete = array[0] === OPEN_ARRAY && array[end] === CLOSE_ARRAY && depth === 0;
  if (!isComplete) throw new SyntaxError("incomplete JSON array");
  if (start < end) messages.push(array.subarray(start, end));
  return messages;
}

function closingQuote(bytes: Uint8Array, openingQuote: number): number {
  for (let at = openingQuote + 1; at < bytes.length; at++) {
    if (bytes[at] === QUOTE) return at;
    if (bytes[at] === BACKSLASH) at++;
  }
  throw new SyntaxError("unterminated string in JSON");
}
