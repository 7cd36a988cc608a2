/**
 * Turns the output of a program into the lines that a terminal would show. Anser reads the colors.
 *
 * This is a log, not a screen: a program can overwrite its latest lines, as progress bars do, but
 * it can't clear or conceal what it has written.
 *
 * @module
 */

import Anser from "anser";
import { sliceText } from "./visible.ts";

/** How a text looks. Colors are like `187, 0, 0`. */
export interface Style {
  readonly color?: string | undefined;
  readonly background?: string | undefined;
  readonly decorations: readonly string[];
}

/** Text with one style. */
export interface Span {
  readonly text: string;
  readonly style: Style;
}

/** The style of text without any. */
export const PLAIN: Style = { decorations: [] };

/** How many of the latest lines the cursor can reach, like the height of a terminal. */
const ROWS = 100;
/** How far the cursor can move past the end of a line. */
const PADDING_MAX = 200;

const CONTROL = new RegExp(
  [
    String.raw`[\r\n\x07\x08]`,
    // A command with parameters.
    String.raw`\x1b\[([0-?]*)[ -/]*([@-~])`,
    // A title or the address of a link. One that doesn't end in its line stays text.
    String.raw`\x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)`,
    // Character sets and modes.
    String.raw`\x1b(?:[()][0-9A-B]|[78=>cM])`,
    // The start of a command whose end is in a later message.
    String.raw`\x1b(?:\[[0-?]*|[()])?$`,
  ].join("|"),
  "g",
);

/** Whether a text has more for a terminal to do than to print it. */
export function isTerminalOutput(text: string): boolean {
  return text.includes("\x1b") || /[\b]|\r(?!\n|$)/.test(text);
}

/** Returns the lines of a program's output. Unknown control characters stay in their text. */
export function terminalLines(output: string): readonly (readonly Span[])[] {
  const screen = new Screen();
  let at = 0;
  for (const { 0: control, 1: parameters = "", 2: command, index } of output.matchAll(CONTROL)) {
    screen.write(output.slice(at, index));
    screen.run(command ?? control, parameters);
    at = index + control.length;
  }
  screen.write(output.slice(at));
  return screen.lines;
}

/** Lines and a cursor. Columns are UTF-16 code units. */
class Screen {
  readonly lines: Span[][] = [[]];
  readonly #anser = new Anser();
  #style = PLAIN;
  #row = 0;
  #column = 0;
  /** The length of the cursor's line. */
  #length = 0;
  /** The first row after the last clearing of the screen. */
  #top = 0;

  get #line(): Span[] {
    return this.lines[this.#row] ??= [];
  }

  write(text: string, style: Style = this.#style): void {
    if (text === "") return;
    const after = this.#cut(this.#column + text.length);
    this.#cut(this.#column);
    const gap = this.#column - this.#length;
    if (gap > 0) this.#add({ text: " ".repeat(gap), style: PLAIN });
    this.#add({ text, style });
    this.#column = this.#length;
    for (const span of after) this.#add(span);
  }

  /** @param command a control character, a short sequence, or the last letter of a long one */
  run(command: string, parameters: string): void {
    // Private commands, such as the one that hides the cursor.
    if (/[<-?]/.test(parameters)) return;
    const mode = parseInt(parameters) || 0, count = mode || 1;
    switch (command) {
      case "m":
        return this.#setStyle(parameters);
      case "\n":
        if (this.#row === this.lines.length - 1) this.lines.push([]);
        return this.#moveTo(this.#row + 1, 0);
      case "\r":
      case "G":
        return this.#moveTo(this.#row, count - 1);
      case "\x1bM":
      case "A":
        return this.#moveTo(this.#row - count, this.#column);
      case "B":
        return this.#moveTo(this.#row + count, this.#column);
      case "C":
        return this.#moveTo(this.#row, this.#column + count);
      case "\b":
      case "D":
        return this.#moveTo(this.#row, this.#column - count);
      case "E":
        return this.#moveTo(this.#row + count, 0);
      case "F":
        return this.#moveTo(this.#row - count, 0);
      case "K":
        return this.#eraseLine(mode);
      case "J":
        if (mode !== 0) return this.#beginScreen();
        this.lines.length = this.#row + 1;
        return this.#eraseLine(0);
      // A log doesn't say which of its lines are on the screen, so a position there is unknown.
      case "H":
      case "f":
      case "\x1bc":
        return this.#beginScreen();
    }
  }

  #setStyle(parameters: string): void {
    // Anser only knows semicolons. An underline's shape would become a parameter of its own.
    const plain = parameters.replace(/\b4:(\d)/g, (_, shape) => shape === "0" ? "24" : "4")
      .replace(/:+/g, ";");
    const { fg, bg, decorations } = this.#anser.processChunk(`${plain}m`, { json: true }, true);
    this.#style = fg || bg || decorations.length > 0
      ? { color: fg ?? undefined, background: bg ?? undefined, decorations }
      : PLAIN;
  }

  #moveTo(row: number, column: number): void {
    const last = this.lines.length - 1, before = this.#row;
    this.#row = Math.min(Math.max(row, this.#top, last - ROWS), last);
    if (this.#row !== before) {
      this.#length = this.#line.reduce((length, { text }) => length + text.length, 0);
    }
    this.#column = Math.min(Math.max(column, 0), this.#length + PADDING_MAX);
  }

  /** @param mode 0: from the cursor, 1: up to the cursor, 2: all */
  #eraseLine(mode: number): void {
    const column = this.#column;
    if (mode === 1) {
      this.#column = 0;
      this.write(" ".repeat(Math.min(column + 1, this.#length)), PLAIN);
      this.#column = column;
    } else this.#cut(mode === 0 ? column : 0);
  }

  /** Continues below everything. */
  #beginScreen(): void {
    if (this.lines.at(-1)?.length) this.lines.push([]);
    this.#top = this.lines.length - 1;
    this.#moveTo(this.#top, 0);
  }

  #add(span: Span): void {
    this.#line.push(span);
    this.#length += span.text.length;
  }

  /** Ends the cursor's line at a column, and returns the rest. Costs little near a long line's end. */
  #cut(column: number): Span[] {
    const rest: Span[] = [];
    for (let last: Span | undefined; this.#length > column && (last = this.#line.pop());) {
      const { text, style } = last;
      this.#length -= text.length;
      const kept = sliceText(text, 0, Math.max(0, column - this.#length));
      if (kept !== text) rest.push({ text: text.slice(kept.length), style });
      if (kept === "") continue;
      this.#add({ text: kept, style });
      break;
    }
    return rest.reverse();
  }
}
