import { STAGED_BYTES_MAX } from "../../shard/mod.ts";
import { joinBytes } from "../../stream/mod.ts";

/**
 * The size of the blocks of a large body. It equals the largest piece in which a new object is
 * passed to its group, so blocks needn't be split again.
 */
export const BLOCK_BYTES: number = STAGED_BYTES_MAX;

const EMPTY: Uint8Array = new Uint8Array(0);

/** Collects the parts of a body. */
export interface Gathered<T> {
  /** Copies the next part. May return a promise to await before adding another. */
  add(piece: Uint8Array): Promise<void> | undefined;
  end(): T;
}

export type PieceReader = Pick<ReadableStreamDefaultReader<Uint8Array>, "read" | "cancel">;

/** A body reader that reuses one buffer, so each result is only valid until the next read. */
class ReusingReader implements PieceReader {
  readonly reader: ReadableStreamBYOBReader;
  #memory: ArrayBufferLike = new ArrayBuffer(BLOCK_BYTES);

  constructor(reader: ReadableStreamBYOBReader) {
    this.reader = reader;
  }

  async read(): Promise<ReadableStreamReadResult<Uint8Array>> {
    const { done, value } = await this.reader.read(new Uint8Array(this.#memory));
    if (done) return { done, value: undefined };
    this.#memory = value.buffer;
    return { done, value };
  }

  cancel(): Promise<void> {
    return this.reader.cancel();
  }
}

/** Returns a reader that reuses its buffer where possible (Deno). Copy each part immediately. */
export function copiedPieces(body: ReadableStream<Uint8Array>): PieceReader {
  try {
    return new ReusingReader(body.getReader({ mode: "byob" }));
  } catch {
    // Only byte streams support this mode.
    return body.getReader();
  }
}

/** The most that is allocated on the strength of `Content-Length` alone, before data arrives. */
const TRUSTED_BYTES = 256 * 1024;

/**
 * Joins the chunks of a body into one array. A large one is only allocated once a quarter of it has
 * arrived, because reused memory is resident even before it is filled.
 */
export class Joined implements Gathered<Uint8Array> {
  readonly #announced: number;
  /** The array for the whole body, once it is allocated. */
  #bytes: Uint8Array = EMPTY;
  /** The chunks that have no place in `#bytes`. */
  readonly #pieces: Uint8Array[] = [];
  #filled = 0;
  #length = 0;

  /** @param announced length of the body, or 0 if it is unknown */
  constructor(announced: number) {
    this.#announced = announced;
  }

  add(piece: Uint8Array): undefined {
    this.#length += piece.length;
    const isTrusted = this.#announced <= Math.max(TRUSTED_BYTES, 4 * this.#length);
    if (this.#bytes === EMPTY && isTrusted && this.#length <= this.#announced) {
      this.#bytes = new Uint8Array(this.#announced);
      for (const earlier of this.#pieces.splice(0)) this.#fill(earlier);
    }
    if (this.#length <= this.#bytes.length) this.#fill(piece);
    else this.#pieces.push(piece.slice());
  }

  end(): Uint8Array {
    const begun = this.#bytes.subarray(0, this.#filled);
    return this.#pieces.length === 0 ? begun : joinBytes([begun, ...this.#pieces.splice(0)]);
  }

  #fill(piece: Uint8Array): void {
    this.#bytes.set(piece, this.#filled);
    this.#filled += piece.length;
  }
}

/**
 * Collects a body in blocks of the same length. The last one can be shorter. The blocks take no
 * more memory than the body, even if it arrives in tiny parts.
 *
 * If the length is known, all blocks but the first are in one allocation. The system provides its
 * memory as it is filled, and it triggers only one garbage collection.
 */
export class Blocks implements Gathered<Uint8Array[]> {
  readonly #blocks: Uint8Array[] = [];
  readonly #onBlock: (block: Uint8Array) => void;
  readonly #pause: () => Promise<void>;
  /** How many bytes of the body's `Content-Length` have no memory allocated for them yet. */
  #announced: number;
  #room: Uint8Array = EMPTY;
  #block: Uint8Array = EMPTY;
  #filled = 0;

  /**
   * @param announced length of the body; undefined if it is unknown
   * @param onBlock called with each complete block
   * @param pause lets other requests continue
   */
  constructor(
    announced: number | undefined,
    onBlock: (block: Uint8Array) => void,
    pause: () => Promise<void>,
  ) {
    this.#announced = announced ?? 0;
    this.#onBlock = onBlock;
    this.#pause = pause;
  }

  add(piece: Uint8Array): Promise<void> | undefined {
    const blocks = this.#blocks.length;
    for (let at = 0; at < piece.length;) {
      if (this.#filled === this.#block.length) this.#next();
      const taken = piece.subarray(at, at + this.#block.length - this.#filled);
      this.#block.set(taken, this.#filled);
      this.#filled += taken.length;
      at += taken.length;
    }
    return this.#blocks.length === blocks ? undefined : this.#pause();
  }

  end(): Uint8Array[] {
    this.#keep();
    return this.#blocks;
  }

  #next(): void {
    this.#keep();
    if (this.#room.length === 0 && this.#announced > 0) {
      // Allocate only one block at first, in case the rest of the body never arrives.
      const isFirst = this.#blocks.length === 0;
      const length = isFirst ? Math.min(this.#announced, BLOCK_BYTES) : this.#announced;
      this.#room = new Uint8Array(length);
      this.#announced -= length;
    }
    // A body can be longer than announced.
    const isAnnounced = this.#room.length > 0;
    this.#block = isAnnounced ? this.#room.subarray(0, BLOCK_BYTES) : new Uint8Array(BLOCK_BYTES);
    this.#room = this.#room.subarray(BLOCK_BYTES);
    this.#filled = 0;
  }

  #keep(): void {
    if (this.#filled === 0) return;
    const block = this.#block.subarray(0, this.#filled);
    this.#blocks.push(block);
    this.#onBlock(block);
    this.#block = EMPTY;
    this.#filled = 0;
  }
}
