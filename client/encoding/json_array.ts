const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const CLOSE_ARRAY = 0x5d;
const CLOSE_OBJECT = 0x7d;

/** Splits the response of a JSON stream, an array without white space, into messages. */
export function splitJson(array: Uint8Array): Uint8Array[] {
  const messages: Uint8Array[] = [];
  const end = array.length - 1;
  let start = 1;
  let depth = 0;
  for (let at = 1; at < end; at++) {
    const byte = array[at];
    if (byte === QUOTE) {
      while (array[++at] !== QUOTE) if (array[at] === BACKSLASH) at++;
    } else if (byte === COMMA && !depth) {
      messages.push(array.subarray(start, at));
      start = at + 1;
    } else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth++;
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
  }
  if (start < end) messages.push(array.subarray(start, end));
  return messages;
}
