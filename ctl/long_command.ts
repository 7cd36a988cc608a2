/**
 * What all commands that can take long have in common: they show that they are alive, only give up
 * without progress, and say what to do if they are interrupted.
 *
 * @module
 */

import type { Context } from "./context.ts";
import { CliError, EXIT_CODES } from "./errors.ts";
import type { Screen } from "./output.ts";
import { type Figure, pause, ProgressDeadline } from "./time.ts";

const POLL_MS = 200;

/** Options of a {@linkcode LongCommand}. */
export interface LongCommandOptions {
  /** Returns the advice to print on an interrupt: what is left unfinished, and what to do. */
  readonly nextStep: () => string;
  /**
   * If set, the first interrupt (Ctrl-C) doesn't end the program. It prints this text, and asks the
   * command to stop.
   */
  readonly stopping?: string;
  /** Runs before an interruption ends the program. */
  readonly cleanUp?: () => Promise<void>;
  /** The exit code after an interrupt. @default the code that a shell reports for the signal */
  readonly exitCode?: number;
}

/** Until it is disposed, this prints a command's progress regularly, and handles Ctrl-C. */
export class LongCommand implements Disposable {
  readonly #ends: readonly (() => void)[];
  #isInterrupted = false;

  constructor({ machine, screen }: Context, options: LongCommandOptions) {
    const { nextStep, stopping, cleanUp, exitCode } = options;
    const onInterrupt = async (signal: keyof typeof EXIT_CODES = "SIGINT") => {
      const isFirst = !this.#isInterrupted;
      this.#isInterrupted = true;
      if (isFirst && stopping !== undefined) return await screen.note(`interrupted: ${stopping}`);
      // Print what is left to do, and clean up. If an earlier Ctrl-C has already started that,
      // exit at once: the clean-up can be slow, and printing blocks if the pipe is full.
      if (isFirst || stopping !== undefined) {
        await screen.note(`interrupted: ${nextStep()}`);
        await cleanUp?.();
      }
      machine.exit(exitCode ?? EXIT_CODES[signal]);
    };
    this.#ends = [screen.repeatProgress(), machine.onInterrupt(onInterrupt)];
  }

  get isInterrupted(): boolean {
    return this.#isInterrupted;
  }

  [Symbol.dispose](): void {
    for (const end of this.#ends) end();
  }
}

/**
 * Wraps a command's function so that it runs as a {@linkcode LongCommand}. `nextStep` is called
 * with the same arguments as that function.
 */
export function long<A extends unknown[]>(
  verb: (context: Context, ...rest: A) => Promise<void>,
  nextStep: (context: Context, ...rest: A) => string,
): (context: Context, ...rest: A) => Promise<void> {
  return async (context, ...rest) => {
    using _command = new LongCommand(context, { nextStep: () => nextStep(context, ...rest) });
    await verb(context, ...rest);
  };
}

/** Common values for `nextStep`. */
export const UNCHANGED = (): string => "nothing was changed";
export const UNFINISHED = (): string => "a part may be done; run this again to finish the rest";

/** What a command still waits for. */
export interface Pending {
  /** A human-readable description. */
  readonly why: string;
  /** Measures of progress. The command is progressing as long as any of them grows. */
  readonly figures: readonly Figure[];
  /** When `figures` were measured, in ms of a monotonic clock. @default now */
  readonly atMs?: number;
}

/** Options of {@linkcode waitFor}. */
export interface WaitForOptions {
  /** Time limit without progress. */
  readonly limitMs: number;
  /** Builds the error, or its message, to throw when there was no progress for `limitMs`. */
  readonly giveUp: (why: string) => string | Promise<Error>;
  /** The polling interval. @default 200 */
  readonly pollMs?: number;
}

/** Polls `look` and shows the progress until nothing is pending. @throws if progress stalls */
export async function waitFor(
  screen: Pick<Screen, "progress">,
  { limitMs, giveUp, pollMs = POLL_MS }: WaitForOptions,
  look: () => Promise<Pending | undefined>,
): Promise<void> {
  const deadline = new ProgressDeadline(limitMs);
  for (let pending; (pending = await look()) !== undefined; await pause(pollMs)) {
    const { why, figures, atMs = performance.now() } = pending;
    if (deadline.isOver(atMs, figures)) {
      const failure = await giveUp(why);
      throw typeof failure === "string" ? new CliError(failure) : failure;
    }
    screen.progress(`waiting: ${why}`);
  }
}
