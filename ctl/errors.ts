/** Why a command failed, in one line: exit code 1. */
export class CliError extends Error {
  readonly exitCode: number = 1;
  /** The prefix of the message on standard error. */
  readonly prefix: string = "failed";
}

/** A command stopped early to keep the cluster safe: exit code 2. It can be run again. */
export class Aborted extends CliError {
  override readonly exitCode = 2;
  override readonly prefix = "aborted";
}

/** The exit code that a shell reports for a program that was ended by each signal. */
export const EXIT_CODES = { SIGINT: 130, SIGTERM: 143 };

/** A signal has ended a command before its work was done. */
export class Interrupted extends CliError {
  override readonly exitCode: number;
  override readonly prefix = "interrupted";

  constructor(message: string, signal: keyof typeof EXIT_CODES = "SIGINT") {
    super(message);
    this.exitCode = EXIT_CODES[signal];
  }
}

/** The command line or the manifest is invalid. */
export class UsageError extends CliError {
  override readonly prefix = "usage";
}

/** The output pipe was closed, as with `| head`. This is not a failure. */
export class BrokenPipe extends Error {}

/** The message of anything thrown, in one line. */
export function messageOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  const { syscall } = (error ?? {}) as NodeJS.ErrnoException;
  // Strip the system call and path that end a file error, such as `, open '/data/a'`.
  const end = syscall === undefined ? -1 : text.lastIndexOf(`, ${syscall}`);
  return (end < 0 ? text : text.slice(0, end)).replace(/\s*\n\s*/g, " ");
}
