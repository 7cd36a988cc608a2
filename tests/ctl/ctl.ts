/**
 * Runs `ursulactl` in this process and captures its output.
 *
 * @module
 */

import { BrokenPipe } from "../../ctl/errors.ts";
import { ownMachine } from "../../ctl/own_machine.ts";
import type { Files, Machine, Output } from "../../ctl/machine.ts";
import { run } from "../../ctl/program.ts";

/** Options of {@linkcode ctl}. */
export interface CtlOptions {
  /** Standard input. @default empty */
  readonly stdin?: string | ReadableStream<Uint8Array>;
  readonly env?: Readonly<Record<string, string>>;
  /** Whether standard input, output and error are terminals. */
  readonly terminal?: boolean;
  /** Closes standard output after this many bytes. */
  readonly breaksAfterBytes?: number;
  /** Called with a function that interrupts the command. */
  readonly onStart?: (interrupt: () => void) => void;
  /** Called with each part of standard output. */
  readonly onOutput?: (text: string) => void;
  /** Replaces functions for files. */
  readonly files?: Partial<Files>;
  /** Runs commands instead of a shell, and returns the exit code. */
  readonly shell?: (command: string) => Promise<number>;
}

/** The result of a command. */
export interface CtlResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Standard output and error, and what was written to them so far. */
export function capturedOutput(options: CtlOptions) {
  const written = { stdout: "", stderr: "" };
  const output = (name: "stdout" | "stderr"): Output => {
    const decoder = new TextDecoder();
    let bytes = 0;
    return {
      isTerminal: options.terminal ?? false,
      columns: 80,
      write(piece) {
        bytes += piece.length;
        const isBroken = name === "stdout" && bytes > (options.breaksAfterBytes ?? Infinity);
        if (isBroken) return Promise.reject(new BrokenPipe());
        const text = decoder.decode(piece, { stream: true });
        written[name] += text;
        if (name === "stdout") options.onOutput?.(text);
        return Promise.resolve();
      },
    };
  };
  return { stdout: output("stdout"), stderr: output("stderr"), written };
}

/** Runs a command line. */
export async function ctl(args: readonly string[], options: CtlOptions = {}): Promise<CtlResult> {
  const { stdin = "", env = {} } = options;
  const { written, ...outputs } = capturedOutput(options);
  const listeners = new Set<() => void>();
  const exits: number[] = [];
  const machine: Machine = {
    stdin: typeof stdin === "string" ? new Blob([stdin]).stream() : stdin,
    isInteractive: options.terminal,
    ...outputs,
    env: (name) => env[name],
    // Simulated time would go on during an asynchronous read.
    readTextFile: (path) => Promise.try(() => Deno.readTextFileSync(path)),
    files: { ...ownMachine.files, ...options.files },
    backupStores: ownMachine.backupStores,
    shell: options.shell ?? ownMachine.shell,
    onInterrupt(listener) {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    exit: (code) => void exits.push(code),
  };
  options.onStart?.(() => listeners.forEach((listener) => listener()));
  const code = await run(args, machine);
  return { code: exits[0] ?? code, ...written };
}

/** Returns the output of a command as JSON. @throws an error if the exit code isn't 0 */
export async function ctlJson<T>(args: readonly string[], options: CtlOptions = {}): Promise<T> {
  const { code, stdout, stderr } = await ctl([...args, "--json"], options);
  if (code !== 0) throw new Error(`ursulactl ${args.join(" ")} ended with ${code}: ${stderr}`);
  return JSON.parse(stdout) as T;
}
