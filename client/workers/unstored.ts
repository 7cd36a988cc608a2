/**
 * Remembers the calls of handlers whose output wasn't stored, so that a retry doesn't repeat their side
 * effects.
 *
 * @module
 */

import type { RefusedWrite } from "./answer.ts";
import type { Results } from "./results.ts";

const BYTES_MAX = 64 * 1024 * 1024;
const ENTRY_BYTES = 1_024;

/** What a call has returned. The next attempt stores it without another call. */
export interface UnstoredResults {
  readonly results: Results;
  /** The offset after the events of the call. */
  readonly end: string;
  /** Whether the output has refused these results for their size or type. */
  readonly isUnfit?: boolean;
}

type Entry = UnstoredResults | RefusedWrite;

/** A cache by the first event of each call. It drops the oldest entries if there are too many. */
export class Unstored {
  readonly #entries = new Map<string, Entry>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  get(key: string): Entry | undefined {
    return this.#entries.get(key);
  }

  keep(key: string, entry: Entry): void {
    this.forget(key);
    // It would only push out all others.
    if (sizeOf(entry) > BYTES_MAX) return;
    this.#entries.set(key, entry);
    this.#bytes += sizeOf(entry);
    for (const oldest of this.#entries.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.forget(oldest);
    }
  }

  forget(key: string): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) this.#bytes -= sizeOf(entry);
    this.#entries.delete(key);
  }
}

function sizeOf(entry: Entry): number {
  return ENTRY_BYTES + ("results" in entry ? entry.results.size : 0);
}
