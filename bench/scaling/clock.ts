/** Sets the speed of a server's clock and cores, which `slow_cores.c` emulates. @module */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";

/** The layout of `struct shared_clock`, in words of 64 bits. */
const CURRENT_PHASE = 0, SYNCS = 1, POLLS = 2, PHASES = 3;
const PHASE_WORDS = 4, PHASES_MAX = 1_000, WORD_BYTES = 8;

/** How long an fdatasync lasts on the server's clock, while the cores are slow. */
const SYNC_NS = 500_000n;
/** A phase is announced this long before it starts. */
const NOTICE_MS = 50;

/** A period with one slowdown. Times are in nanoseconds. */
export interface Phase {
  readonly realStart: bigint;
  /** The same moment on the server's clock. */
  readonly seenStart: bigint;
  readonly slowdown: bigint;
}

/** Returns the phase that follows `last` without a jump of the server's clock. */
export function phaseAfter(last: Phase, realStart: bigint, slowdown: number): Phase {
  const seenStart = last.seenStart + (realStart - last.realStart) / last.slowdown;
  return { realStart, seenStart, slowdown: BigInt(slowdown) };
}

/** Compiles the library into a folder, and returns its path. @throws {Error} without `cc` */
export function compileLibrary(folder: string): string {
  const source = fileURLToPath(new URL("slow_cores.c", import.meta.url));
  const library = `${folder}/slow_cores.so`;
  // With _FORTIFY_SOURCE, the headers define some of the functions that the library replaces.
  const flags = ["-std=gnu23", "-O2", "-Wall", "-Wextra", "-U_FORTIFY_SOURCE", "-shared", "-fPIC"];
  execFileSync("cc", [...flags, "-o", library, source, "-ldl"]);
  return library;
}

/** The clock that all processes of one server share. It starts at full speed. */
export class Clock {
  /** The words to put before a command, so that it runs on this clock. */
  readonly launcher: readonly string[];
  readonly #path: string;
  #phase: Phase = { realStart: 0n, seenStart: 0n, slowdown: 1n };
  #index = 0;

  /** @param path a new file for the clock */
  constructor(library: string, path: string) {
    this.#path = path;
    this.launcher = ["env", `LD_PRELOAD=${library}`, `SLOW_CLOCK=${path}`];
    writeFileSync(path, new Uint8Array((PHASES + PHASES_MAX * PHASE_WORDS) * WORD_BYTES));
    this.#publish(0n);
  }

  /** Slows only the clock down, by a whole factor. The threads run at full speed. */
  slowClock(slowdown: number): Promise<void> {
    return this.#begin(slowdown, 0n);
  }

  /** Slows the clock, the cores and the disk down, by a whole factor. */
  slowEverything(slowdown: number): Promise<void> {
    return this.#begin(slowdown, SYNC_NS);
  }

  /** How often the server has synced a file, and polled for I/O. */
  calls(): { syncs: number; polls: number } {
    const bytes = readFileSync(this.#path);
    const word = (at: number) => Number(bytes.readBigInt64LE(at * WORD_BYTES));
    return { syncs: word(SYNCS), polls: word(POLLS) };
  }

  async #begin(slowdown: number, syncNs: bigint): Promise<void> {
    if (++this.#index >= PHASES_MAX) throw new Error("too many rounds for the emulated clock");
    this.#phase = phaseAfter(this.#phase, monotonicNs() + BigInt(NOTICE_MS * 1e6), slowdown);
    this.#publish(syncNs);
    await setTimeout(NOTICE_MS + 10);
  }

  /** Writes the phase before its index, so that a server never reads half of it. */
  #publish(syncNs: bigint): void {
    using file = Deno.openSync(this.#path, { write: true });
    const put = (at: number, words: bigint[]) => {
      file.seekSync(at * WORD_BYTES, Deno.SeekMode.Start);
      file.writeSync(new Uint8Array(new BigInt64Array(words).buffer));
    };
    const { realStart, seenStart, slowdown } = this.#phase;
    put(PHASES + this.#index * PHASE_WORDS, [realStart, seenStart, slowdown, syncNs]);
    put(CURRENT_PHASE, [BigInt(this.#index)]);
  }
}

const CLOCK_MONOTONIC = 1;

/** Reads the clock on which the library counts. Deno's own clocks begin at its start. */
function monotonicNs(): bigint {
  const libc = Deno.dlopen("libc.so.6", {
    clock_gettime: { parameters: ["i32", "buffer"], result: "i32" },
  });
  const time = new BigInt64Array(2);
  libc.symbols.clock_gettime(CLOCK_MONOTONIC, time);
  libc.close();
  const [seconds = 0n, nanoseconds = 0n] = time;
  return seconds * 1_000_000_000n + nanoseconds;
}
