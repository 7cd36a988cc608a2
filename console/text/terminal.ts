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
const TAB_COLUMNS = 8;

const CONTROL = new RegExp(
  [
    String.raw`[\x07-\x0f]`,
    // A command with parameters.
    String.raw`\x1b\[([0-?]*)[ -/]*([@-~])`,
    // A title or the address of a link. One that doesn't end in its line stays text.
    String.raw`\x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)`,
    // Character sets, modes and short commands.
    String.raw`\x1b(?:[()][0-9A-B]|[78=>cDEM])`,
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
  return screen.shown;
}

/** What a program saves, to return to it later. */
interface SavedCursor {
  readonly row: number;
  readonly column: number;
  readonly top: number;
  readonly style: Style;
  readonly anser: Anser;
  /** The first move to a place on the screen since then: its parameters, and its row in the log. */
  jump?: readonly [place: string, row: number] | undefined;
}

/** Anser changes its list of decorations in place. */
function copyOf(anser: Anser): Anser {
  return Object.assign(new Anser(), anser, { decorations: [...Reflect.get(anser, "decorations")] });
}

/** Lines and a cursor. Columns are UTF-16 code units. */
class Screen {
  /** The cursor's line. */
  #line: Span[] = [];
  readonly #lines: Span[][] = [this.#line];
  /** What is at fixed places below the log, such as the progress bar of `apt`. */
  readonly #statusLines = new Map<string, Span[][]>();
  #saved: SavedCursor | undefined;
  #anser = new Anser();
  #style = PLAIN;
  #row = 0;
  #column = 0;
  /** The length of the cursor's line. */
  #length = 0;
  /** The first row after the last clearing of the screen. */
  #top = 0;

  get shown(): Span[][] {
    return [this.#lines, ...this.#statusLines.values()].flat();
  }

  write(text: string): void {
    if (text === "") return;
    const after = this.#cut(this.#column + text.length);
    this.#cut(this.#column);
    const gap = this.#column - this.#length;
    if (gap > 0) this.#add({ text: " ".repeat(gap), style: PLAIN });
    this.#add({ text, style: this.#style });
    this.#column = this.#length;
    for (const span of after) this.#add(span);
  }

  /** @param command a control character, a short sequence, or the last letter of a long one */
  run(command: string, parameters: string): void {
    // Private commands, such as the one that hides the cursor.
    if (/[<-?]/.test(parameters)) return;
    const mode = parseInt(parameters) || 0, count = mode || 1;
    const row = this.#row, column = this.#column;
    switch (command) {
      case "m":
        return this.#setStyle(parameters);
      case "\n":
      case "\x1bE":
        return this.#feedLine(0);
      case "\v":
      case "\f":
      case "\x1bD":
        return this.#feedLine(column);
      case "\t":
      case "I":
        return this.#moveTo(row, (Math.floor(column / TAB_COLUMNS) + count) * TAB_COLUMNS);
      case "Z":
        return this.#moveTo(row, (Math.ceil(column / TAB_COLUMNS) - count) * TAB_COLUMNS);
      case "\x1b7":
      case "s":
        return this.#save();
      case "\x1b8":
      case "u":
        return this.#restore();
      case "\r":
      case "G":
      case "`":
        return this.#moveTo(row, count - 1);
      case "\x1bM":
      case "A":
        return this.#moveTo(row - count, column);
      case "B":
      case "e":
        return this.#moveTo(row + count, column);
      case "C":
      case "a":
        return this.#moveTo(row, column + count);
      case "\b":
      case "D":
        return this.#moveTo(row, column - count);
      case "E":
        return this.#moveTo(row + count, 0);
      case "F":
        return this.#moveTo(row - count, 0);
      case "K":
        return this.#eraseLine(mode);
      case "X":
        return this.#splice(column, count, count);
      case "P":
        return this.#splice(column, count, 0);
      case "@":
        return this.#splice(column, 0, count);
      case "L":
        this.#lines.splice(row, 0, ...Array.from({ length: Math.min(count, ROWS) }, () => []));
        return this.#moveTo(row, 0);
      case "M":
        this.#lines.splice(row, count);
        this.#lines[row] ??= [];
        return this.#moveTo(row, 0);
      case "J":
        this.#statusLines.clear();
        if (mode !== 0) return this.#beginScreen();
        this.#lines.length = row + 1;
        return this.#eraseLine(0);
      // A log doesn't say which of its lines are on the screen, so a position there is unknown.
      case "H":
      case "f":
      case "d":
        this.#beginScreen();
        if (this.#saved) this.#saved.jump ??= [parameters, this.#top];
        return;
      case "\x1bc":
        this.#saved = undefined;
        return this.#beginScreen();
    }
  }

  #feedLine(column: number): void {
    this.#lines[this.#row + 1] ??= [];
    this.#moveTo(this.#row + 1, column);
  }

  #save(): void {
    const style = this.#style, anser = copyOf(this.#anser);
    this.#saved = { row: this.#row, column: this.#column, top: this.#top, style, anser };
  }

  /** What the program has written at a fixed place meanwhile becomes a status line. */
  #restore(): void {
    const saved = this.#saved;
    // The loaded messages can begin after the cursor was saved.
    if (saved === undefined) return;
    const [place, row] = saved.jump ?? [];
    if (place !== undefined && row !== undefined && this.#lines.length - row <= ROWS) {
      this.#statusLines.set(place, this.#lines.splice(row).filter((line) => line.length > 0));
      this.#top = saved.top;
    }
    saved.jump = undefined;
    this.#style = saved.style;
    this.#anser = copyOf(saved.anser);
    this.#moveTo(saved.row, saved.column);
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
    const last = this.#lines.length - 1, before = this.#line;
    this.#row = Math.min(Math.max(row, this.#top, last - ROWS), last);
    this.#line = this.#lines[this.#row] ??= [];
    if (this.#line !== before) {
      this.#length = this.#line.reduce((length, { text }) => length + text.length, 0);
    }
    this.#column = Math.min(Math.max(column, 0), this.#length + PADDING_MAX);
  }

  /** @param mode 0: from the cursor, 1: up to the cursor, 2: all */
  #eraseLine(mode: number): void {
    const column = this.#column;
    if (mode === 1) this.#splice(0, column + 1, column + 1);
    else this.#cut(mode === 0 ? column : 0);
  }

  /** Replaces characters of the cursor's line with spaces, unless nothing follows them. */
  #splice(column: number, removed: number, spaces: number): void {
    const after = this.#cut(column + removed);
    this.#cut(column);
    if (after.length === 0) return;
    this.#add({ text: " ".repeat(Math.min(spaces, removed + PADDING_MAX)), style: PLAIN });
    for (const span of after) this.#add(span);
  }

  /** Continues below everything. */
  #beginScreen(): void {
    // The log continues in the line of a saved cursor, even if that is still empty.
    const last = this.#lines.length - 1, isSaved = (this.#saved?.row ?? -1) >= last;
    if (this.#lines[last]?.length || isSaved) this.#lines.push([]);
    this.#top = this.#lines.length - 1;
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
