import { isGoneDirectory } from "../../io/mod.ts";
import { Allowance, type SharedLimit } from "../../io/shared_limit.ts";
import { statePartOf } from "../../storage/backups/mod.ts";
import {
  type ByteParts,
  ColdError,
  type ColdStore,
  ColdStoreWrapper,
  MemoryColdStore,
  type ObjectStat,
} from "../../storage/cold/mod.ts";
import type { HeldStore } from "../cold/held_store.ts";

const TOO_LARGE = "the data directory has vanished, and the backup doesn't fit into memory; put " +
  "the directory back, or use ursulactl copy";

/**
 * A node's own store for backups. While the data directory is gone, it keeps their files in memory,
 * so that an operator can still save the data. Parts must be readable twice.
 */
export class RescueStore extends ColdStoreWrapper {
  readonly hold: HeldStore["hold"];
  readonly release: HeldStore["release"];
  readonly #memory: MemoryColdStore;
  readonly #room: Allowance;

  /**
   * @param bytesMax limit for the files in memory
   * @param shared the same for all shards together
   */
  constructor(inner: HeldStore, bytesMax: number, shared?: SharedLimit) {
    super(inner);
    this.hold = inner.hold.bind(inner);
    this.release = inner.release.bind(inner);
    this.#memory = new MemoryColdStore(bytesMax);
    this.#room = new Allowance(bytesMax, shared);
  }

  override async put(
    key: string,
    size: number,
    parts: ByteParts,
    signal?: AbortSignal,
  ): Promise<void> {
    try {
      await super.put(key, size, parts, signal);
    } catch (reason) {
      if (!(reason instanceof ColdError && isGoneDirectory(reason.cause))) throw reason;
      await this.#dropOlderStates(key);
      if (!this.#room.allows(size)) throw new ColdError("full", this.name, undefined, TOO_LARGE);
      await this.#memory.put(key, size, parts, signal);
      this.#count();
    }
  }

  override async get(
    key: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array> {
    return await (await this.#holderOf(key)).get(key, start, length, signal);
  }

  override async stat(key: string, signal?: AbortSignal): Promise<ObjectStat | undefined> {
    return await this.#memory.stat(key) ?? await super.stat(key, signal);
  }

  override async delete(key: string, signal?: AbortSignal): Promise<void> {
    await (await this.#holderOf(key)).delete(key, signal);
    this.#count();
  }

  override async *list(prefix: string, signal?: AbortSignal): AsyncGenerator<string> {
    yield* this.#memory.list(prefix, signal);
    yield* super.list(prefix, signal);
  }

  async #holderOf(key: string): Promise<ColdStore> {
    return await this.#memory.stat(key) === undefined ? this.inner : this.#memory;
  }

  /** Keeps one state of each group. `ursulactl` begins again if it misses the files of another. */
  async #dropOlderStates(key: string): Promise<void> {
    const state = statePartOf(key);
    if (state?.part !== 0) return;
    for await (const other of this.#memory.list(key.slice(0, key.lastIndexOf("/") + 1))) {
      if (statePartOf(other) !== undefined) await this.#memory.delete(other);
    }
    this.#count();
  }

  #count(): void {
    this.#room.add(this.#memory.bytes - this.#room.used);
  }
}
