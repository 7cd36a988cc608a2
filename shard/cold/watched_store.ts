import {
  type ByteParts,
  ColdError,
  ColdStoreWrapper,
  isLoss,
  type ObjectStat,
} from "../../storage/cold/mod.ts";

/** Requests up to this size say nothing about throughput. */
export const SMALL_BYTES: number = 16 << 10;
/** For how long a failed large request counts. This outlasts the longest pause between flushes. */
export const FAILED_MS = 45_000;

/** A kind of request. A store may refuse some kinds and allow others. */
export type Operation = "put" | "get" | "stat" | "delete" | "list";

/** Whether an error is of the store as a whole. One missing or damaged object says nothing of it. */
export function isOfStore(reason: unknown): reason is ColdError {
  return reason instanceof ColdError && !isLoss(reason);
}

/** Shows each request to a subclass. */
export abstract class WatchedStore extends ColdStoreWrapper {
  /** Is called when a request begins, and has to return its result. */
  protected abstract watch<T>(operation: Operation, bytes: number, result: Promise<T>): Promise<T>;

  override put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    return this.watch("put", size, super.put(key, size, parts, signal));
  }

  override get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    return this.watch("get", length, super.get(key, start, length, signal));
  }

  override stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    return this.watch("stat", 0, super.stat(key, signal));
  }

  override delete(key: string, signal?: AbortSignal): Promise<void> {
    return this.watch("delete", 0, super.delete(key, signal));
  }

  override list(prefix: string, signal?: AbortSignal): AsyncIterable<string> {
    return this.#watchEach(super.list(prefix, signal));
  }

  override listShallow(prefix: string, signal?: AbortSignal): AsyncIterable<string> | undefined {
    const keys = super.listShallow(prefix, signal);
    return keys && this.#watchEach(keys);
  }

  override listSizes(
    prefix: string,
    signal?: AbortSignal,
  ): AsyncIterable<[string, number]> | undefined {
    const sizes = super.listSizes(prefix, signal);
    return sizes && this.#watchEach(sizes);
  }

  /** Only counts the waits for the store, and not the time that the caller takes between items. */
  async *#watchEach<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
    const iterator = items[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await this.watch("list", 0, iterator.next());
        if (next.done) return;
        yield next.value;
      }
    } finally {
      await iterator.return?.();
    }
  }
}
