import { duration } from "../protocol/mod.ts";
import type { Machine } from "./machine.ts";

export { duration };

/** How long a command runs before its progress is shown. */
const PROGRESS_AFTER_MS = 1_000;
/** Update the progress no more often than this. */
const PROGRESS_EVERY_MS = 100;

/** Without a terminal, a long command prints its progress as a line this often. */
const LINE_EVERY_MS = 10_000;
const REPEAT_MS = 1_000;

const encoder = new TextEncoder();

/** Text styles. */
export type Colour = "red" | "green" | "yellow" | "dim" | "bold";

const CODES: Readonly<Record<Colour, number>> = { red: 31, green: 32, yellow: 33, dim: 2, bold: 1 };

/** Prints results, as text or JSON, and the progress. */
export class Screen {
  /** Whether results are printed as JSON instead of text. */
  readonly json: boolean;
  readonly #machine: Machine;
  readonly #coloured: boolean;
  readonly #startedMs = performance.now();
  #progressMs = -Infinity;
  #progressShown = false;
  /** The latest progress, even if it wasn't shown. */
  #progress = "waiting for the nodes";
  /** Serializes writes to standard error, so that lines don't interleave. */
  #writing: Promise<void> = Promise.resolve();

  constructor(machine: Machine, json: boolean) {
    this.#machine = machine;
    this.json = json;
    const { NO_COLOR } = { NO_COLOR: machine.env("NO_COLOR") };
    const without = NO_COLOR !== undefined && NO_COLOR !== "";
    this.#coloured = machine.stdout.isTerminal && !without && machine.env("TERM") !== "dumb";
  }

  /** Prints a line of the result, unless JSON is requested. Only terminals show the colour. */
  async line(text: string, colour?: Colour): Promise<void> {
    if (this.json) return;
    const shown = printable(text);
    const isPainted = this.#coloured && colour !== undefined;
    await this.#print(`${isPainted ? `\x1b[${CODES[colour]}m${shown}\x1b[0m` : shown}\n`);
  }

  /** Prints the result, or a line of it, if JSON is requested. */
  async result(value: unknown): Promise<void> {
    if (this.json) await this.#print(JSON.stringify(value) + "\n");
  }

  /** Shows the progress in a line that is overwritten, if standard error is a terminal. */
  progress(text: string): void {
    this.#progress = text;
    const { stderr } = this.#machine;
    const nowMs = performance.now();
    if (!stderr.isTerminal || nowMs - this.#startedMs < PROGRESS_AFTER_MS) return;
    if (nowMs - this.#progressMs < PROGRESS_EVERY_MS) return;
    this.#progressMs = nowMs;
    this.#progressShown = true;
    this.#write(`\r\x1b[K${printable(text).slice(0, Math.max(1, stderr.columns - 1))}`);
  }

  /**
   * Reprints the latest progress periodically, even during a slow request or without a terminal.
   * Returns a function that stops this.
   */
  repeatProgress(): () => void {
    const { isTerminal } = this.#machine.stderr;
    const timer = setInterval(() => {
      if (isTerminal) return this.progress(this.#progress);
      const after = duration(performance.now() - this.#startedMs);
      this.#write(`after ${after}: ${printable(this.#progress)}\n`);
    }, isTerminal ? REPEAT_MS : LINE_EVERY_MS);
    return () => clearInterval(timer);
  }

  /** Removes the progress line, and waits until everything is written. */
  async settle(): Promise<void> {
    if (this.#progressShown) this.#write("\r\x1b[K");
    this.#progressShown = false;
    await this.#writing;
  }

  /** Prints a line to standard error. */
  async note(text: string): Promise<void> {
    await this.settle();
    this.#write(printable(text) + "\n");
    await this.#writing;
  }

  /** Whether a person is at the terminal, and so can see a question and answer it. */
  get canAsk(): boolean {
    return this.#machine.stderr.isTerminal && this.#machine.isInteractive === true;
  }

  /** Asks a question in the terminal. Anything but `y` or `yes` means no. */
  async confirm(question: string): Promise<boolean> {
    await this.settle();
    this.#write(`${printable(question)} [y/N] `);
    await this.#writing;
    // A terminal delivers one line at a time.
    for await (const line of this.#machine.stdin) {
      return /^y(es)?$/i.test(new TextDecoder().decode(line).trim());
    }
    return false;
  }

  async #print(text: string): Promise<void> {
    await this.settle();
    await this.#machine.stdout.write(encoder.encode(text));
  }

  #write(text: string): void {
    const write = () => this.#machine.stderr.write(encoder.encode(text));
    // A closed standard error must not stop a command halfway.
    this.#writing = this.#writing.then(write).catch(() => {});
  }
}

/** Formats rows as a table. A column is right-aligned if its title starts with a space. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const all = [head, ...rows.map((row) => row.map(printable))];
  const widths = head.map((_, at) => Math.max(...all.map((row) => (row[at] ?? "").trim().length)));
  return all.map((row) =>
    row.map((cell, at) => {
      const width = widths[at] ?? 0;
      return head[at]?.startsWith(" ") ? cell.trim().padStart(width) : cell.trim().padEnd(width);
    }).join("  ").trimEnd()
  );
}

/** Formats a count with its noun: `1 group`, `2 groups`. */
export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

/** Formats numbers as a comma-separated list, which is cut short after `most` of them. */
export function numberList(numbers: readonly number[], most = 8): string {
  const shown = numbers.slice(0, most).join(", ");
  return numbers.length > most ? `${shown} and ${numbers.length - most} more` : shown;
}

/**
 * Escapes line breaks, terminal control codes and bidirectional controls. All non-JSON output goes
 * through this, because names and error messages are untrusted.
 */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (control) => {
    const code = control.charCodeAt(0).toString(16);
    return code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`;
  });
}
