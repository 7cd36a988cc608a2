/**
 * Records what happens in a run, as lines and as one hash of them.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { SimClock } from "./clock.ts";
import type { SimDisk } from "./disk.ts";

/** Number of lines that are kept for the report of a failure. */
const LINES_KEPT = 200;

/** The record of one run. If a seed is repeated, the digest must be the same. */
export class Trace {
  readonly #clock: SimClock;
  readonly #print: ((line: string) => void) | undefined;
  readonly #hash = createHash("sha256");
  readonly #lines: string[] = [];

  /** @param print receives every line immediately */
  constructor(clock: SimClock, print?: (line: string) => void) {
    this.#clock = clock;
    this.#print = print;
  }

  /** Adds a line with the current time of the run. */
  line(text: string): void {
    const line = `${this.#clock.monotonicMs().toFixed(3).padStart(10)} ${text}`;
    this.#lines.push(line);
    if (this.#lines.length === 2 * LINES_KEPT) {
      this.#hash.update(this.#lines.splice(0, LINES_KEPT).join("\n"));
    }
    this.#print?.(line);
  }

  /** Adds the hash of all data on a disk. */
  disk(disk: SimDisk): void {
    const hash = createHash("sha256");
    for (const path of disk.paths()) hash.update(path).update(disk.content(path));
    this.line(`disk ${hash.digest("hex")}`);
  }

  tail(): string[] {
    return this.#lines.slice(-LINES_KEPT);
  }

  /** Returns the hash of all lines so far. */
  digest(): string {
    return this.#hash.copy().update(this.#lines.join("\n")).digest("hex");
  }
}
