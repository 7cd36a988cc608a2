// The fold of the dashboard, in AssemblyScript: adds the numbers of all events. To build it:
//   npx --package=assemblyscript@0.28.21 asc totals.ts -o totals.wasm -O3 --runtime stub --use abort=

const QUOTE = 0x22, COMMA = 0x2c, COLON = 0x3a, BACKSLASH = 0x5c;
const OPEN_ARRAY = 0x5b, CLOSE_ARRAY = 0x5d, OPEN_OBJECT = 0x7b, CLOSE_OBJECT = 0x7d;

/** The server writes the totals and each event to memory that it gets here. */
export function alloc(length: usize): usize {
  return heap.alloc(length);
}

/** Returns the new totals: their address in the upper 32 bits, their length in the lower ones. */
export function fold(state: usize, stateLength: usize, event: usize, eventLength: usize): u64 {
  const totals = numbersIn(String.UTF8.decodeUnsafe(state, stateLength));
  const numbers = numbersIn(String.UTF8.decodeUnsafe(event, eventLength));
  for (let i = 0, names = numbers.keys(); i < names.length; i++) {
    const name = names[i];
    const before = totals.has(name) ? parseFloat(totals.get(name)) : 0;
    const total = before + parseFloat(numbers.get(name));
    if (isFinite(total)) totals.set(name, total.toString()); // JSON has no infinity
  }
  const members: string[] = [];
  for (let i = 0, names = totals.keys(); i < names.length; i++) {
    members.push(`"${names[i]}":${totals.get(names[i])}`);
  }
  return bytes(`{${members.join(",")}}`);
}

export function content_type(): u64 {
  return bytes("application/json");
}

/** Returns the fields of a JSON object that are numbers. It doesn't look into nested values. */
function numbersIn(text: string): Map<string, string> {
  const numbers = new Map<string, string>();
  const json = text.trim();
  if (!json.startsWith("{")) return numbers;
  for (let at = 1; at < json.length;) {
    const colon = endOf(json, at), end = endOf(json, colon + 1);
    const name = nameOf(json.substring(at, colon).trim());
    const value = json.substring(colon + 1, end).trim();
    if (isNaN(parseFloat(value))) numbers.delete(name); // of two equal names, the last one counts
    else numbers.set(name, value);
    at = end + 1;
  }
  return numbers;
}

/** Returns the position of the punctuation after the name or value that begins at `at`. */
function endOf(json: string, at: i32): i32 {
  for (let depth = 0, isInString = false; at < json.length; at++) {
    const code = json.charCodeAt(at);
    if (code == BACKSLASH) at++;
    else if (code == QUOTE) isInString = !isInString;
    else if (isInString) continue;
    else if (depth == 0 && (code == COLON || code == COMMA || code == CLOSE_OBJECT)) break;
    else if (code == OPEN_OBJECT || code == OPEN_ARRAY) depth++;
    else if (code == CLOSE_OBJECT || code == CLOSE_ARRAY) depth--;
  }
  return at;
}

/** Gives a name one spelling, without its quotes: `"Z\u00fcrich"` and `"Zürich"` are the same. */
function nameOf(quoted: string): string {
  const parts: string[] = [];
  for (let at = 1; at < quoted.length - 1; at++) {
    let code = quoted.charCodeAt(at);
    if (code == BACKSLASH) {
      const letter = quoted.charAt(++at);
      if (letter == "u") {
        code = I32.parseInt(quoted.substr(at + 1, 4), 16);
        at += 4;
      } else code = '"\\/\b\f\n\r\t'.charCodeAt('"\\/bfnrt'.indexOf(letter));
    }
    const isSurrogate = code >= 0xd800 && code <= 0xdfff; // UTF-8 can't hold a single one
    const needsEscape = code < 0x20 || code == QUOTE || code == BACKSLASH || isSurrogate;
    parts.push(needsEscape ? "\\u" + code.toString(16).padStart(4, "0") : String.fromCharCode(code));
  }
  return parts.join("");
}

function bytes(text: string): u64 {
  const buffer = String.UTF8.encode(text);
  return ((changetype<usize>(buffer) as u64) << 32) | buffer.byteLength;
}
