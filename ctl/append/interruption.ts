/**
 * What a signal does to a command that reads a pipe. Ctrl-C also reaches the program that writes to
 * the pipe. If nobody read on, the next line of its cleanup would kill it with SIGPIPE.
 *
 * @module
 */

import type { Context } from "../context.ts";
import { EXIT_CODES, Interrupted } from "../errors.ts";

type Signal = keyof typeof EXIT_CODES;

/** How long a pipe is read after each signal. `kill` often sends SIGTERM to this process alone. */
const CLEANUP_MS: Readonly<Record<Signal, number>> = { SIGINT: 60_000, SIGTERM: 5_000 };
/** A wait that needs no explanation. */
const MOMENT_MS = 1_000;

/** Until it is disposed, this handles signals, and says when to give up the input. */
export class Interruption implements Disposable {
  readonly #context: Pick<Context, "machine" | "screen">;
  readonly #stop = new AbortController();
  readonly #timers: ReturnType<typeof setTimeout>[] = [];
  readonly #unlisten: () => void;
  #signal: Signal | undefined;

  constructor(context: Pick<Context, "machine" | "screen">) {
    this.#context = context;
    this.#unlisten = context.machine.onInterrupt((signal = "SIGINT") => this.#receive(signal));
  }

  /** Is aborted when the rest of the input must be given up. */
  get stop(): AbortSignal {
    return this.#stop.signal;
  }

  /** @throws {Interrupted} with this message after a signal, because the input is incomplete */
  throwIfReceived(message: string): void {
    if (this.#signal !== undefined) throw new Interrupted(message, this.#signal);
  }

  [Symbol.dispose](): void {
    this.#unlisten();
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #receive(signal: Signal): void {
    const { machine, screen } = this.#context, first = this.#signal;
    if (first !== undefined) {
      this.#stop.abort();
      // The command says how much it has stored, unless a request hangs.
      return this.#after(MOMENT_MS, () => machine.exit(EXIT_CODES[first]));
    }
    this.#signal = signal;
    const hasWriter = !machine.isInteractive && !machine.isInputFile, ms = CLEANUP_MS[signal];
    this.#after(hasWriter ? ms : MOMENT_MS, () => this.#stop.abort());
    if (!hasWriter) return;
    const note = `interrupted: waiting up to ${ms / 1_000} seconds for the input to end, ` +
      "so that its program can clean up; to stop now, press Ctrl-C again";
    this.#after(MOMENT_MS, () => this.stop.aborted || screen.note(note));
  }

  #after(ms: number, action: () => unknown): void {
    this.#timers.push(setTimeout(action, ms));
  }
}
