/**
 * Invisible characters, and those that change how other text is shown. Two of them are excluded
 * because they join letters and emojis.
 */
const INVISIBLE = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** Returns text for one line, with symbols or escapes for invisible characters. */
export function visibleLine(text: string): string {
  return text.replace(INVISIBLE, symbolOf);
}

/** Like {@linkcode visibleLine}, but keeps line breaks and tabs. */
export function visibleLines(text: string): string {
  return text.replaceAll("\r\n", "\n").replace(
    INVISIBLE,
    (character) => character === "\n" || character === "\t" ? character : symbolOf(character),
  );
}

/** Reverses {@linkcode visibleLine}. */
export function withoutSymbols(text: string): string {
  return text.replace(/[↵\u2400-\u241f\u2421]|\\u(e0[01][\da-f]{2}|[\da-f]{4})/g, (symbol, hex) => {
    if (hex !== undefined) return String.fromCodePoint(parseInt(hex, 16));
    if (symbol === "↵") return "\n";
    return symbol === "\u2421" ? "\x7f" : String.fromCharCode(symbol.charCodeAt(0) - 0x2400);
  });
}

/** Like `slice()`, but never cuts a surrogate pair, such as an emoji. */
export function sliceText(text: string, start: number, end: number): string {
  const whole = (at: number) => (text.codePointAt(at - 1) ?? 0) > 0xffff ? at + 1 : at;
  return text.slice(whole(start), whole(end));
}

function symbolOf(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  if (code === 0x0a) return "↵";
  // Unicode has a symbol for each ASCII control character.
  if (code < 0x20) return String.fromCharCode(0x2400 + code);
  if (code === 0x7f) return "\u2421";
  return `\\u${code.toString(16).padStart(4, "0")}`;
}
