import { createHash } from "node:crypto";
import { type Clock, pause } from "../../io/mod.ts";
import type { BackupFile } from "../../protocol/mod.ts";
import {
  damageIn,
  filesOf,
  IndexWriter,
  type StateName,
  statePartKey,
  tablePartKey,
} from "../../storage/backups/mod.ts";
import type { ColdStore } from "../../storage/cold/mod.ts";
import type { ParkedTable } from "../../stream/mod.ts";

/**
 * Maximum size of one file of a saved state. Uploading a larger file would make the S3 client
 * block the event loop for longer.
 */
const PART_BYTES_MAX = 2 << 20;
/**
 * Size of the files into which a table of parked streams is split. It must never change, because
 * later backups reuse these files by name.
 */
const TABLE_PART_BYTES = 2 << 20;

/** Maximum bytes of a state that are buffered for the store. */
const AHEAD_BYTES_MAX = 64 << 20;
/** Bytes that are hashed without a pause: this takes a millisecond or less. */
const HASH_BYTES = 64 << 10;
/** CPU time for storing a byte, including what the S3 client does. */
const STORE_MS_PER_BYTE = 15 / (1 << 20);
/** The shard counts as busy if yielding to the event loop takes longer than this. */
const BUSY_MS = 1;
/** Ratio of pause to work on a busy shard. It limits a backup to a twentieth of a core. */
const PAUSES = 19;

/** Dependencies of {@linkcode StateFiles}. */
export interface StateFilesParts {
  readonly store: ColdStore;
  readonly clock: Clock;
}

/** Stores one state and its index as files, one after the other. */
export class StateFiles {
  private readonly parts: StateFilesParts;
  private readonly name: StateName;
  private readonly signal: AbortSignal;
  private readonly onStored: (bytes: number) => void;
  readonly #files: BackupFile[] = [];
  readonly #index = new IndexWriter();
  #pieces: Uint8Array[] = [];
  #size = 0;
  #part = 0;
  /** Bytes in memory that wait for the store. */
  #waiting = 0;
  #tail: Promise<void> = Promise.resolve();
  #failure: { readonly reason: unknown } | undefined;

  constructor(
    parts: StateFilesParts,
    name: StateName,
    signal: AbortSignal,
    onStored: (bytes: number) => void,
  ) {
    this.parts = parts;
    this.name = name;
    this.signal = signal;
    this.onStored = onStored;
  }

  /** Adds the next part of an export. Waits if there are too many bytes in memory. */
  async add(piece: Uint8Array): Promise<void> {
    this.#push(this.#index.add(piece));
    if (this.#waiting > AHEAD_BYTES_MAX) await this.#tail;
    if (this.#failure !== undefined) throw this.#failure.reason;
  }

  /** Resolves when everything is stored. */
  async end(): Promise<readonly BackupFile[]> {
    const { bytes, hasIndex } = this.#index.end();
    if (hasIndex) this.#cut();
    this.#push(bytes);
    this.#cut();
    await this.#tail;
    if (this.#failure !== undefined) throw this.#failure.reason;
    return this.#files;
  }

  /** After `end()`: stores a table, unless the store has it already, and returns its files. */
  async addTable(table: ParkedTable, known: readonly BackupFile[]): Promise<readonly BackupFile[]> {
    if (isWhole(table, known)) return filesOf(known, table.id);
    // mark: a backup stores a table
    const files: BackupFile[] = [];
    let pieces: Uint8Array[] = [], size = 0;
    const cut = async (): Promise<void> => {
      const key = tablePartKey({ ...this.name, id: table.id, part: files.length });
      const file = { key, size, sha256: await this.#sumOf(pieces) };
      // Upload the part only if it is missing or damaged. It may be in the store already: an
      // earlier attempt may have timed out, or only another part of the table may be damaged.
      const { store, clock } = this.parts;
      if (await damageIn(store, file, { clock, signal: this.signal })) {
        await this.#store(file, pieces);
      }
      files.push(file);
      [pieces, size] = [[], 0];
    };
    for await (let chunk of table.chunks()) {
      while (chunk.length > 0) {
        const piece = chunk.subarray(0, TABLE_PART_BYTES - size);
        chunk = chunk.subarray(piece.length);
        pieces.push(piece);
        size += piece.length;
        if (size === TABLE_PART_BYTES) await cut();
      }
    }
    if (size > 0) await cut();
    return files;
  }

  #push(piece: Uint8Array): void {
    if (piece.length === 0) return;
    if (this.#size + piece.length > PART_BYTES_MAX) this.#cut();
    this.#pieces.push(piece);
    this.#size += piece.length;
  }

  #cut(): void {
    if (this.#size === 0) return;
    const [pieces, size] = [this.#pieces, this.#size];
    const key = statePartKey({ ...this.name, part: this.#part++ });
    this.#pieces = [];
    this.#size = 0;
    this.#waiting += size;
    this.#tail = this.#tail.then(async () => {
      try {
        if (this.#failure === undefined) {
          const file = { key, size, sha256: await this.#sumOf(pieces) };
          await this.#store(file, pieces);
          this.#files.push(file);
        }
      } catch (reason) {
        this.#failure = { reason };
      }
      this.#waiting -= size;
    });
  }

  async #store({ key, size }: BackupFile, pieces: readonly Uint8Array[]): Promise<void> {
    this.signal.throwIfAborted();
    await this.parts.store.put(key, size, pieces, this.signal);
    this.onStored(size);
    await this.#yieldToOtherWork(size * STORE_MS_PER_BYTE);
  }

  async #sumOf(pieces: readonly Uint8Array[]): Promise<string> {
    const { clock } = this.parts;
    const hash = createHash("sha256");
    for (const piece of pieces) {
      for (let at = 0; at < piece.length; at += HASH_BYTES) {
        const beganMs = clock.monotonicMs();
        hash.update(piece.subarray(at, at + HASH_BYTES));
        await this.#yieldToOtherWork(clock.monotonicMs() - beganMs);
      }
    }
    return hash.digest("hex");
  }

  /** Yields to the event loop. On a busy shard, also pauses in proportion to `workedMs`. */
  async #yieldToOtherWork(workedMs: number): Promise<void> {
    const { clock } = this.parts;
    const askedMs = clock.monotonicMs();
    await pause(clock, 0);
    const isBusy = clock.monotonicMs() - askedMs > BUSY_MS;
    if (isBusy) await pause(clock, PAUSES * workedMs, this.signal);
  }
}

/** Whether `files` include all parts of the table. */
export function isWhole({ id, fileBytes }: ParkedTable, files: readonly BackupFile[]): boolean {
  return filesOf(files, id).reduce((sum, { size }) => sum + size, 0) === fileBytes;
}
