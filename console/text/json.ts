const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Whether a text is JSON. */
export function isValidJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Removes the white space between the tokens of a JSON text, which can end anywhere. The server
 * does this for messages, but keeps states as they were sent. Words that aren't JSON stay apart.
 */
export function compactJson(text: string): string {
  let compact = "";
  for (let at = 0; at < text.length;) {
    const quote = text.indexOf('"', at), start = quote < 0 ? text.length : quote;
    const between = text.slice(at, start).replace(/\s+/g, " ").replace(/ ?([[\]{}:,]) ?/g, "$1");
    at = endOfString(text, start);
    compact += between + text.slice(start, at);
  }
  return compact.trim();
}

/** A value in the result of {@linkcode compactJson}. */
export interface JsonPart {
  /** Name of the property, as a JSON string. */
  readonly key?: string;
  /** Start and end of the value. */
  readonly start: number;
  readonly end: number;
}

/** Whether an object or an array starts here. */
export function isContainer(text: string, { start }: JsonPart): boolean {
  return text[start] === "{" || text[start] === "[";
}

/** Returns the values of an object or array. Doesn't parse nested ones, so each level is cheap. */
export function partsOf(text: string, container: JsonPart): JsonPart[] {
  const parts: JsonPart[] = [];
  const hasKeys = text[container.start] === "{";
  const last = container.end - 1;
  for (let at = container.start + 1; at < last;) {
    let key: string | undefined;
    if (hasKeys) {
      const keyEnd = endOfString(text, at);
      key = text.slice(at, keyEnd);
      at = keyEnd + 1;
    }
    const end = endOfValue(text, at, last);
    parts.push(key === undefined ? { start: at, end } : { key, start: at, end });
    at = end + 1;
  }
  return parts;
}

/** Returns the position after a string that starts at `start`. */
function endOfString(text: string, start: number): number {
  for (let quote = text.indexOf('"', start + 1); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let before = quote;
    while (text.charCodeAt(before - 1) === BACKSLASH) before--;
    // Two backslashes are an escaped backslash.
    if ((quote - before) % 2 === 0) return quote + 1;
  }
  return text.length;
}

function endOfValue(text: string, start: number, last: number): number {
  let depth = 0;
  for (let at = start; at < last; at++) {
    switch (text.charCodeAt(at)) {
      case QUOTE:
        at = endOfString(text, at) - 1;
        break;
      case 0x7b: // {
      case 0x5b: // [
        depth++;
        break;
      case 0x7d: // }
      case 0x5d: // ]
        depth--;
        break;
      case 0x2c: // ,
        if (depth === 0) return at;
    }
  }
  return last;
}

const ESCAPE = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g;

/** Replaces the escapes in any piece of JSON with their characters. Numbers keep their digits. */
export function unescapeJson(text: string): string {
  return text.replace(ESCAPE, (escape) => {
    // This is several times as fast as parsing, and some languages have an escape for each letter.
    if (escape[1] === "u") return String.fromCharCode(parseInt(escape.slice(2), 16));
    return JSON.parse(`"${escape}"`);
  });
}

/** The type of a JSON token, for its color. */
export type JsonKind = "key" | "string" | "number" | "word" | "mark";

const TOKEN = /("(?:[^"\\]|\\[^])*(?:"|\\?$))(:?)|-?\d[\d.eE+-]*|[a-z]+|[^"\da-z-]+|-/g;

/** Splits the start of a compact JSON text into parts. It can end anywhere. */
export function colorJson(text: string): [kind: JsonKind, text: string][] {
  const pieces: [JsonKind, string][] = [];
  for (const match of text.matchAll(TOKEN)) {
    const [all, string, colon] = match;
    if (string !== undefined) {
      pieces.push([colon ? "key" : "string", string]);
      if (colon) pieces.push(["mark", colon]);
    } else pieces.push([kindOf(all), all]);
  }
  return pieces;
}

/** Returns the type of a value that isn't an object or array. */
export function kindOf(token: string): JsonKind {
  const first = token[0] ?? "";
  if (first === '"') return "string";
  if (/[\d-]/.test(first)) return "number";
  return /[a-z]/.test(first) ? "word" : "mark";
}
