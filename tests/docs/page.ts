/**
 * Parses the commands of a Markdown page and their expected output.
 *
 * A block is a code block with `sh` or a programming language, followed by optional words for the
 * test. A following `text`, `json` or `http` block is the expected output.
 *
 * @module
 */

/** Commands that are run together, or a program. */
export interface Block {
  /** First line of the block on the page, starting with 1. */
  readonly line: number;
  readonly language: string;
  /** The words after the language. */
  readonly words: readonly string[];
  readonly code: string;
  /** Undefined without an expected output. */
  readonly prints: Printed | undefined;
}

/** The expected output of a block. */
export interface Printed {
  /** `json` is compared without white space between tokens, which the formatter can change. */
  readonly language: string;
  /** `…` matches anything within a line, or any number of lines if it is alone in a line. */
  readonly text: string;
}

const FENCE = /^( *)```(\w+)([^\n]*)\n([^]*?)^\1```$/gm;
const PROGRAMS = ["sh", "ts", "js", "py", "go", "rs"];
const OUTPUTS = ["text", "json", "http"];
/** A string, which is preserved, or white space, which is removed. */
const STRING_OR_SPACE = /("(?:[^"\\]|\\.)*")|\s+/g;

/** Returns the blocks of a page in order. */
export function blocksOf(markdown: string): Block[] {
  const blocks: Block[] = [];
  let end = 0;
  for (const match of markdown.matchAll(FENCE)) {
    const [whole, indent = "", language = "", rest = "", inside = ""] = match;
    const between = markdown.slice(end, match.index).trim();
    end = match.index + whole.length;
    const words = rest.split(" ").filter((word) => word !== "");
    const text = inside.replaceAll(new RegExp(`^${indent}`, "gm"), "");
    const last = blocks.at(-1);
    if (OUTPUTS.includes(language) && words.length === 0) {
      if (last === undefined || last.prints !== undefined || between !== "") continue;
      blocks[blocks.length - 1] = { ...last, prints: { language, text } };
    }
    if (!PROGRAMS.includes(language)) continue;
    const line = markdown.slice(0, match.index).split("\n").length;
    blocks.push({ line, language, words, code: text, prints: undefined });
  }
  return blocks;
}

/** Whether the output is as expected. White space around lines is ignored. */
export function isAsSaid(printed: string, said: Printed): boolean {
  const isJson = said.language === "json";
  const linesOf = (text: string) =>
    isJson ? [text.replace(STRING_OR_SPACE, "$1")] : text.trim().split("\n");
  const pattern = linesOf(said.text).map((line) =>
    line.trim() === "…" ? "(?:.*\n)*" : `${line.trim().split("…").map(literal).join(".*")}\n`
  );
  const text = linesOf(printed).map((line) => `${line.trim()}\n`).join("");
  return new RegExp(`^${pattern.join("")}$`).test(text);
}

function literal(text: string): string {
  return text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
}
