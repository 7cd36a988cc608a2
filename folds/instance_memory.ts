import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/**
 * Frees the memory of old instances in time. V8 waits until there is a lot of other garbage, and a
 * module can fill 128 MiB with each message.
 */
export class InstanceMemory {
  /** Old instances can have this much memory together until it is freed. */
  readonly garbageBytes: number;
  readonly #collect: () => void;
  /** Bytes of the current instance. */
  #used = 0;
  /** Bytes of old ones. */
  #garbage = 0;

  constructor(garbageBytes: number, collect = collector()) {
    this.garbageBytes = garbageBytes;
    this.#collect = collect;
  }

  /** The current instance has so much memory. */
  use(bytes: number): void {
    this.#used = bytes;
  }

  /** Nobody needs the current instance any more: a new one takes its place. */
  replace(): void {
    this.#garbage += this.#used;
    this.#used = 0;
    if (this.#garbage < this.garbageBytes) return;
    this.#garbage = 0;
    this.#collect();
  }
}

/** V8's garbage collection. Only new contexts have the function, and only with this flag. */
export function collector(): () => void {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  setFlagsFromString("--no-expose-gc");
  return () => collect();
}
