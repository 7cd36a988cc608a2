/**
 * Runs a shard's S3 stores in another thread. The SDK takes several milliseconds to build, sign and
 * parse a request, which would delay appends.
 *
 * ```text
 * StoreThread ─► ThreadedStore ─► connection.ts ══ messages.ts ══► server.ts ─► s3_store.ts
 * ```
 *
 * @module
 */

import { type LogLine, messageOf } from "../../../io/mod.ts";
import { type ColdBackend, type ColdIo, openColdStore } from "../open.ts";
import { type ByteParts, ColdError, type ColdStore, exactly, type ObjectStat } from "../store.ts";
import { Connection, type Progress, type StoreWorker } from "./connection.ts";
import type { Operation } from "./messages.ts";

/** The most bytes of an upload that are copied in one turn of the event loop. */
const PART_BYTES_MAX = 1 << 20;

/**
 * The thread that runs a shard's stores. It starts with the first store, and restarts on
 * failure.
 */
export class StoreThread {
  readonly #spawn: () => StoreWorker;
  #connection: Connection | undefined;
  #nextStoreId = 0;
  #isClosed = false;

  /** @param spawn starts a thread that runs a {@linkcode StoreServer} */
  constructor(spawn: () => StoreWorker) {
    this.#spawn = spawn;
  }

  /**
   * Like {@linkcode openColdStore}. An S3 store only runs in this thread if the other one can't start,
   * for example because a bundler has left out its module.
   */
  async open(backend: ColdBackend, io: ColdIo, log: LogLine): Promise<ColdStore> {
    if (backend.kind !== "s3" || this.#isClosed) return await openColdStore(backend, io);
    const store = new ThreadedStore(this.#nextStoreId++, backend, () => this.#connect());
    try {
      await store.open();
      return store;
    } catch (reason) {
      store.close();
      if (reason instanceof RangeError || this.#isClosed) throw reason;
      log(`S3 requests run on the event loop, and can delay appends: ${messageOf(reason)}`, "warn");
      return await openColdStore(backend, io);
    }
  }

  /** Terminates the thread. Operations of its stores then fail with `unavailable`. */
  close(): void {
    this.#isClosed = true;
    this.#connection?.end("this node has closed the store");
  }

  #connect(): Connection {
    const known = this.#connection;
    if (known !== undefined && (known.endedBecause === undefined || this.#isClosed)) return known;
    return this.#connection = new Connection(this.#spawn());
  }
}

/** A proxy for a store in a {@linkcode StoreThread}. */
class ThreadedStore implements ColdStore {
  readonly id: number;
  name = "S3";
  readonly isShared = true;
  warning: string | undefined;
  readonly #backend: ColdBackend;
  readonly #connect: () => Connection;
  /** The thread in which the store was last opened. */
  #connection: Connection | undefined;
  #isClosed = false;

  constructor(id: number, backend: ColdBackend, connect: () => Connection) {
    this.id = id;
    this.#backend = backend;
    this.#connect = connect;
  }

  /** Opens the store in the thread. @throws RangeError if its options aren't valid */
  async open(): Promise<void> {
    const connection = this.#connection = this.#connect();
    const opening = connection.call(this, { method: "open", backend: this.#backend });
    this.name = await resultOf<string>(opening);
  }

  async put(key: string, size: number, parts: ByteParts, signal?: AbortSignal): Promise<void> {
    const connection = this.#current(), source = copiesOf(exactly(size, parts, signal));
    try {
      for await (const message of connection.call(this, { method: "put", key, size }, signal)) {
        if (message.type === "result") this.warning = message.value as string | undefined;
        if (message.type !== "next") continue;
        const { value: bytes } = await source.next();
        connection.post({ type: "part", id: message.id, bytes }, bytes && [bytes]);
      }
    } finally {
      await source.return(undefined);
    }
  }

  async get(key: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array> {
    return await this.#ask({ method: "get", key, start, length }, signal);
  }

  async stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    return await this.#ask({ method: "stat", key }, signal);
  }

  async delete(key: string, signal?: AbortSignal): Promise<void> {
    await this.#ask({ method: "delete", key }, signal);
  }

  list(prefix: string, signal?: AbortSignal): AsyncIterable<string> {
    return this.#list({ method: "list", prefix }, signal);
  }

  listSizes(prefix: string, signal?: AbortSignal): AsyncIterable<[string, number]> {
    return this.#list({ method: "listSizes", prefix }, signal);
  }

  listShallow(prefix: string, signal?: AbortSignal): AsyncIterable<string> {
    return this.#list({ method: "listShallow", prefix }, signal);
  }

  folders(signal?: AbortSignal): AsyncIterable<string> {
    return this.#list({ method: "folders" }, signal);
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.post({ type: "close", store: this.id });
  }

  /** Returns the connection. After the thread has failed, this opens the store in a new one. */
  #current(): Connection {
    if (this.#isClosed) throw new ColdError("unavailable", this.name, undefined, "it is closed");
    const connection = this.#connect();
    // An error of `open()` can be ignored here: in the store's thread, calls wait for the store to
    // open, and fail with the same error.
    if (connection !== this.#connection) this.open().catch(() => {});
    return connection;
  }

  #ask<Result>(operation: Operation, signal: AbortSignal | undefined): Promise<Result> {
    return resultOf(this.#current().call(this, operation, signal));
  }

  async *#list<Item>(operation: Operation, signal: AbortSignal | undefined): AsyncGenerator<Item> {
    const connection = this.#current();
    for await (const message of connection.call(this, operation, signal)) {
      if (message.type === "next") continue;
      for (const item of (message.type === "batch" ? message.items : message.value) as Item[]) {
        signal?.throwIfAborted();
        yield item;
      }
      if (message.type === "batch") connection.post({ type: "next", id: message.id });
    }
  }
}

async function resultOf<Result>(call: AsyncIterable<Progress>): Promise<Result> {
  let result: unknown;
  for await (const message of call) if (message.type === "result") result = message.value;
  return result as Result;
}

/** Copies an upload's parts, which the caller owns, so they can be transferred to the thread. */
async function* copiesOf(
  parts: AsyncIterable<Uint8Array>,
): AsyncGenerator<ArrayBuffer, undefined> {
  for await (const part of parts) {
    for (let at = 0; at < part.length; at += PART_BYTES_MAX) {
      yield new Uint8Array(part.subarray(at, at + PART_BYTES_MAX)).buffer;
    }
  }
}
