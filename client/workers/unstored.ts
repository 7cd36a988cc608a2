import type { Encoded } from "./output.ts";

const BYTES_MAX = 64 * 1024 * 1024;
const ENTRY_BYTES = 1_024;

/** Results that a quota has refused, by their events. The next attempt stores them without a call. */
export class Unstored {
  readonly #results = new Map<string, Encoded>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#results.size === 0;
  }

  get(key: string): Encoded | undefined {
    return this.#results.get(key);
  }

  /** Drops the oldest results if there are too many. */
  keep(key: string, result: Encoded): void {
    this.forget(key);
    this.#results.set(key, result);
    this.#bytes += sizeOf(result);
    for (const oldest of this.#results.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.forget(oldest);
    }
  }

  forget(key: string): void {
    const result = this.#results.get(key);
    if (result !== undefined) this.#bytes -= sizeOf(result);
    this.#results.delete(key);
  }
}

function sizeOf({ body }: Encoded): number {
  return ENTRY_BYTES + (body?.length ?? 0);
}
