import { Buffer } from "node:buffer";
import { isUnavailable, type Unavailable } from "../../group/mod.ts";
import type { BackupObjects } from "../../protocol/mod.ts";
import { FETCH_BYTES_MAX, type GroupAccess } from "../../shard/mod.ts";
import { statePartOf, tablePartOf } from "../../storage/backups/mod.ts";
import { type ColdErrorKind, HEADER_BYTES, objectNameOf } from "../../storage/cold/mod.ts";

/** Why a file can't be read. */
export interface FileFailure {
  readonly failed: ColdErrorKind;
  readonly message: string;
}

/** A file in this node's store. */
export interface StoredFile {
  readonly size: number;
  /** All bytes. Throws if the file can't be read to its end. */
  readonly bytes: AsyncGenerator<Uint8Array>;
}

/**
 * Reads the files of backups from this node's store. Each file belongs to a group, and is
 * read by the shard that runs that group.
 */
export class StoredFiles {
  private readonly local: GroupAccess;
  private readonly formation: string;

  /**
   * @param local the groups on this node, without forwarding
   * @param formation the only formation whose files can be read
   */
  constructor(local: GroupAccess, formation: string) {
    this.local = local;
    this.formation = formation;
  }

  /** Opens a file of a backup: a cold object, or a piece of a group's saved state. */
  async open(key: string): Promise<StoredFile | FileFailure | Unavailable> {
    const group = this.#groupOf(key);
    if (group === undefined) return noFile(key);
    const read = (offset: number, length: number) =>
      this.local.ask(group, "stored_file", { key, offset, length });
    const first = await read(0, FETCH_BYTES_MAX);
    if (isUnavailable(first) || "failed" in first) return first;
    const { size } = first;
    const replaced = () => new Error(`${key} was replaced while it was read`);
    const readOn = async (offset: number, length: number) => {
      const next = await read(offset, length);
      if (isUnavailable(next)) throw new Error(`${key}: the node is stopping`);
      if ("failed" in next) throw new Error(next.message);
      if (next.size !== size) throw replaced();
      return next.bytes;
    };
    const header = first.bytes.slice(0, HEADER_BYTES);
    const bytes = async function* () {
      yield first.bytes;
      for (let at = first.bytes.length; at < size;) {
        const part = await readOn(at, FETCH_BYTES_MAX);
        at += part.length;
        // At the end, check that the header hasn't changed. A repair may have replaced the object
        // during the read, with a copy that has a different block layout.
        const isMixed = at === size && Buffer.compare(await readOn(0, HEADER_BYTES), header) !== 0;
        if (isMixed) throw replaced();
        yield part;
      }
    };
    return { size, bytes: bytes() };
  }

  /** Reads a byte range of a file, cut off at the file's end. Also returns the file's size. */
  async part(
    key: string,
    offset: number,
    length: number,
  ): Promise<{ readonly size: number; readonly bytes: Uint8Array } | FileFailure | Unavailable> {
    const group = this.#groupOf(key);
    if (group === undefined) return noFile(key);
    const part = { key, offset, length: Math.min(length, FETCH_BYTES_MAX) };
    return await this.local.ask(group, "stored_file", part);
  }

  /** Objects that a group's state refers to. @param key of the state's first file */
  async objects(key: string): Promise<BackupObjects | FileFailure | Unavailable> {
    const group = this.#groupOf(key);
    if (group === undefined || statePartOf(key) === undefined) return noFile(key);
    return await this.local.ask(group, "stored_objects", { key });
  }

  #groupOf(key: string): number | undefined {
    const name = objectNameOf(key) ?? statePartOf(key) ?? tablePartOf(key);
    if (name?.formation !== this.formation) return undefined;
    return name.group < this.local.groupCount ? name.group : undefined;
  }
}

function noFile(key: string): FileFailure {
  return { failed: "not_found", message: `${key} is not a file of a backup of this cluster` };
}
