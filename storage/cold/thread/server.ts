import type { MessagePort } from "node:worker_threads";
import type { ColdBackend } from "../open.ts";
import { type ColdStore, unlessAborted } from "../store.ts";
import { encodeError, type FromStore, type Operation, type ToStore } from "./messages.ts";

/** Number of listed items to send in one message. This is the page size of S3 listings. */
const BATCH_ITEMS = 1_000;

/** A call in progress. */
interface RunningCall {
  readonly id: number;
  readonly aborting: AbortController;
  /** Called when the caller replies: with the next part of an upload, or to ask for more items. */
  onReply?: (bytes: ArrayBuffer | undefined) => void;
}

/** Runs the stores of the {@linkcode StoreThread} at the other end of a port. */
export class StoreServer {
  readonly #port: MessagePort;
  readonly #open: (backend: ColdBackend) => Promise<ColdStore>;
  readonly #stores = new Map<number, Promise<ColdStore>>();
  readonly #calls = new Map<number, RunningCall>();

  constructor(port: MessagePort, open: (backend: ColdBackend) => Promise<ColdStore>) {
    this.#port = port;
    this.#open = open;
    port.on("message", (message: ToStore) => this.#receive(message));
  }

  #receive(message: ToStore): void {
    switch (message.type) {
      case "call":
        return void this.#run(message.id, message.store, message.call);
      case "part":
        return this.#calls.get(message.id)?.onReply?.(message.bytes);
      case "next":
        return this.#calls.get(message.id)?.onReply?.(undefined);
      case "abort":
        return this.#calls.get(message.id)?.aborting.abort();
      case "close":
        // Ignore a store that failed to open. Its calls have already failed with that error.
        this.#stores.get(message.store)?.then((store) => store.close(), () => {});
        return void this.#stores.delete(message.store);
    }
  }

  async #run(id: number, storeId: number, operation: Operation): Promise<void> {
    const call: RunningCall = { id, aborting: new AbortController() };
    this.#calls.set(id, call);
    try {
      if (operation.method === "open") this.#stores.set(storeId, this.#open(operation.backend));
      const store = await this.#stores.get(storeId);
      if (store === undefined) throw new Error("the store is closed");
      const value = await this.#perform(store, operation, call);
      // Bytes can be transferred instead of copied, because `get()` returns a new, unshared buffer.
      const moved = value instanceof Uint8Array ? [value.buffer as ArrayBuffer] : [];
      this.#port.postMessage({ type: "result", id, value } satisfies FromStore, moved);
    } catch (reason) {
      this.#port.postMessage({ type: "error", id, error: encodeError(reason) } satisfies FromStore);
    } finally {
      this.#calls.delete(id);
    }
  }

  #perform(store: ColdStore, operation: Operation, call: RunningCall): Promise<unknown> {
    const { signal } = call.aborting;
    switch (operation.method) {
      case "open":
        return Promise.resolve(store.name);
      case "put":
        return store.put(operation.key, operation.size, this.#parts(call), signal).then(() =>
          store.warning
        );
      case "get":
        return store.get(operation.key, operation.start, operation.length, signal);
      case "stat":
        return store.stat(operation.key, signal);
      case "delete":
        return store.delete(operation.key, signal);
      case "list":
        return this.#sendBatches(call, store.list(operation.prefix, signal));
      case "listSizes": {
        const sizes = store.listSizes?.(operation.prefix, signal);
        if (sizes === undefined) throw new Error(`${store.name} can't list sizes`);
        return this.#sendBatches(call, sizes);
      }
      case "listShallow": {
        const keys = store.listShallow?.(operation.prefix, signal);
        return this.#sendBatches(call, keys ?? store.list(operation.prefix, signal));
      }
      case "folders":
        return this.#sendBatches(call, store.folders(signal));
    }
  }

  async *#parts(call: RunningCall): AsyncGenerator<Uint8Array> {
    for (;;) {
      const bytes = await this.#ask(call, { type: "next", id: call.id });
      if (bytes === undefined) return;
      yield new Uint8Array(bytes);
    }
  }

  /** Sends a listing to the caller in full batches. Returns the items that are left over. */
  async #sendBatches(call: RunningCall, listing: AsyncIterable<unknown>): Promise<unknown[]> {
    const items: unknown[] = [];
    for await (const item of listing) {
      if (items.push(item) < BATCH_ITEMS) continue;
      await this.#ask(call, { type: "batch", id: call.id, items: items.splice(0) });
    }
    return items;
  }

  #ask(call: RunningCall, message: FromStore): Promise<ArrayBuffer | undefined> {
    const reply = new Promise<ArrayBuffer | undefined>((resolve) => call.onReply = resolve);
    this.#port.postMessage(message);
    return unlessAborted(reply, call.aborting.signal);
  }
}
