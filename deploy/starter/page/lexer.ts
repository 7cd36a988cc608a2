import { Lexer, type Token, Tokenizer, type Tokens } from "marked";

/** Parses Markdown. What would otherwise be hidden or dropped stays plain text. */
export function tokensOf(text: string): Token[] {
  return Lexer.lex(text, { gfm: true, tokenizer: new AnswerTokenizer() });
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

  /** `2*3*4` is arithmetic. */
  override emStrong(source: string, masked: string, before = "") {
    return /^\*([\w(]|\*\d)/.test(source) && /[\w)*]/.test(before)
      ? undefined
      : super.emStrong(source, masked, before);
  }

  /** `5~10` is a range. */
  override del(source: string, masked: string, before = ""): Tokens.Del | undefined {
    return source.startsWith("~~") ? super.del(source, masked, before) : undefined;
  }
}

/** Whether a row has more cells than the header. The table has dropped those. */
export function hasLostCells({ raw, header }: Tokens.Table): boolean {
  return raw.split("\n").some((row) => countCells(row) > header.length);
}

function countCells(row: string): number {
  return row.replace(/\\./g, "_").trim().replace(/^\||\|$/g, "").split("|").length;
}
