// Markdown would take the characters of paths, globs, products and names for formatting, and drop
// them. So the lexer gets stand-ins for these characters, which are swapped back in its tokens.

const MARKS = "\\*_>";
/** Unicode reserves these for a program's internal use. */
const STAND_INS = "\uFDD0\uFDD1\uFDD2\uFDD3";
const STAND_IN = /[\uFDD0-\uFDD3]/g;

/** Each row has the marks that are text within the matches of its pattern. */
const LITERALS: [marks: string, pattern: RegExp][] = [
  // A word with a backslash that escapes nothing: src\main\.env, \d+\.\d+, \\server, ..\.git
  ["\\", /(?<!\S)\S*?(?:(?<!\\)\\[\p{L}\d]|(?<![\w\\])(?:\\\\[\p{L}\d?.]|(?:\.\.?|~)\\))\S*/gu],
  // A Windows path, whose folders can have spaces: C:\Program Files\.cache, %APPDATA%\.config
  ["\\", /(?:\b[A-Za-z]:|%\w+%|\$env:\w+)\\(?:(?:[^\s\\]+ ){0,2}[^\s\\]*[^\s\\]\\)*\S*/g],
  // Escapes that Markdown has no use for: \", file\.txt, a\|b, and a shell's continued line
  ["\\", /\\["'/?:;,%^@=]|\\\.\w|\s\\[.\n]|\w\\\|\w|¯\\/g],
  // LaTeX: \(x\), \[ a_1 \], $$a^2$$ and $a_1$
  [
    "\\*_",
    /\\\(.{1,3}\\\)|\\[([](?=\s|[^\\\n]{0,80}?(?:[=^+_]|\\[a-z]))(?:.|\n(?!\n)){1,999}?\\[)\]]/g,
  ],
  ["\\*_", /(?<!\\)\$\$(?=[^$]{0,999}[=^_\\])(?:[^$\n]|\n(?!\n)){1,999}\$\$/g],
  ["\\*_", /(?<![\\\w])\$(?=[^$\n]{0,200}[=^_\\])[^\s$][^$\n]{0,200}(?<![\s\\])\$(?!\w)/g],
  // Products and powers: 5*2, a[i]*b, 3*-1 and 2**8, but not *un*done
  [
    "*",
    /(?<=[\p{sc=Latin}\p{sc=Greek}\d)\]])(?<!(?:^|\W)\*\p{L}+)\*(?=[\p{sc=Latin}\p{sc=Greek}])/gu,
  ],
  ["*", /(?<=[\p{L}\d)\]%])\*(?=-?[\d(])|(?<=\d)\*\*(?=-?[\d(])/gu],
  // Wildcards: *.tmp, COUNT(*), "*", test_*, src/**/*.js and "**/a"
  ["*", /(?<!\*)\*(?=\.\w)|(?<=(?:^|[\s([{<])["']|[([{<=/_@\uFDD0-])\*(?![*\p{L}\d$"'([])/gmu],
  ["*", /(?<=\s)\*(?=[./_,;:=@)\]}-])(?!\.\.)|(?<=(?<!\*)\/)\*(?!\*)|(?<=\/)\*\*(?=\/)/g],
  ["*", /(?<=^|[\s"'([!,])\*\*\/\*(?!\*)|"\*"|'\*'/gm],
  // Code: char* and *args
  ["*", /(?<=[^*]\b(?:char|int))\*(?![*\w])|(?<!\*)(?:\*args|\*\*kwargs)\b(?!\*)/g],
  // Hidden digits and blanks to fill in, unless they are a horizontal rule: ****1234, ***-**-1234, ____
  ["*_", /(?<![*_])(?:\*{4,}|_{4,})(?![*_]| *$)|(?<=[^\s*_>] *)(?:\*{4,}|_{4,})/gm],
  ["*", /(?<!\S)\*{2,}(?:-\*{2,})+-\d/g],
  // Names: __init__ and __FILE__
  ["_", /(?<!\w)__(?:[a-z][a-z\d_]*|[A-Z][A-Z\d_]+)__(?!\w)/g],
  // Comparisons and Python's prompt, which aren't quotations: >= 5, >5 and >>> x
  [">", /^ *(?:>[=\d]|>>> )/gm],
];

/** Replaces the marks that are text with stand-ins. */
export function hideLiterals(markdown: string): string {
  let text = markdown.replace(STAND_IN, "\uFFFD");
  for (const [marks, pattern] of LITERALS) {
    const hide = (mark: string) => marks.includes(mark) ? STAND_INS[MARKS.indexOf(mark)] : mark;
    text = text.replace(pattern, (match) => Array.from(match, hide).join(""));
  }
  // An escape needs its mark, and a table needs `\|` for a bar within a cell.
  text = text.replace(/\\[\uFDD1-\uFDD3]/g, showLiterals);
  return /\| *:?-|-:? *\|/.test(text) ? text.replaceAll("\uFDD0|", "\\|") : text;
}

/** The opposite of `hideLiterals()`, for a text or for all texts in a tree of tokens. */
export function showLiterals<T>(value: T): T {
  if (typeof value === "string") {
    return value.replace(STAND_IN, (standIn) => MARKS[STAND_INS.indexOf(standIn)]) as T;
  }
  if (typeof value === "object") { for (const key in value) value[key] = showLiterals(value[key]); }
  return value;
}
