import { Lexer, type Token, Tokenizer, type Tokens } from "marked";
import { hideLiterals, showLiterals } from "./literals.ts";

/** Parses Markdown. What would otherwise be hidden or dropped stays plain text. */
export function tokensOf(text: string): Token[] {
  const options = { gfm: true, tokenizer: new AnswerTokenizer() };
  return showLiterals(Lexer.lex(hideLiterals(text), options));
}

/** Any other address would replace the chat, or run a script. */
export function isExternal(href: string): boolean {
  return /^(https?:\/\/|mailto:|tel:)/i.test(href);
}

class AnswerTokenizer extends Tokenizer {
  /** A model can be talked into writing anything, so its HTML is text. */
  override html(): undefined {}
  override tag(): undefined {}

  /** `[1]: Smith` is a note, not a link. A second definition of a label would be dropped. */
  override def(source: string): Tokens.Def | undefined {
    const def = super.def(source);
    return def && isExternal(def.href) && !this.lexer.tokens.links[def.tag] ? def : undefined;
  }

  override emStrong(source: string, masked: string, before = "") {
    const token = super.emStrong(source, masked, before);
    return token &&
        isEmphasis(before, token.raw, source.slice(token.raw.length, token.raw.length + 2))
      ? token
      : undefined;
  }

  /** `5~10` is a range. */
  override del(source: string, masked: string, before = ""): Tokens.Del | undefined {
    return source.startsWith("~~") ? super.del(source, masked, before) : undefined;
  }
}

/** Whether two marks are meant as a pair. `raw` goes from the first mark to the second one. */
function isEmphasis(before: string, raw: string, after: string): boolean {
  const isDouble = raw[0] === raw[1], rest = raw.slice(isDouble ? 2 : 1);
  // Within a word, only the likes of un**real**ly are emphasis, and x**y + a**b or t.*, u.* aren't.
  if (/[\p{sc=Latin}\p{sc=Greek}\p{sc=Cyrillic}\d.*)\]}\uFDD0]/u.test(before)) {
    return isDouble && /^\p{L}+\*\*$/u.test(rest);
  }
  // src/**.js and lib/**.ts, or /_next_/
  if (before === "/" && /^(?:_|\*+[.,;)])/.test(raw)) return false;
  // **/dist/**, or "**/a", "**/b"
  if (isDouble) return !/^\/.*[/"',(!]\*\*$|^[,;)\]}]/s.test(rest);
  // *.log and log*, (_, a) and (b, _), or _config_.yml
  return !/^(?!\.\.)[./_,;:=@)\]}-]/.test(rest) && !/^\.\w/.test(after);
}

/** Whether a row has more cells than the header. The table has dropped those. */
export function hasLostCells({ raw, header }: Tokens.Table): boolean {
  return raw.split("\n").some((row) => countCells(row) > header.length);
}

function countCells(row: string): number {
  return row.replace(/\\./g, "_").trim().replace(/^\||\|$/g, "").split("|").length;
}
