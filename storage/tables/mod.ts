/**
 * Stores the tables of parked streams next to the RaftSnapshots that name them, or in memory.
 *
 * A table is durable before any state uses it. It is deleted once its group's state doesn't use it and
 * nothing holds it: the newest RaftSnapshot, a transfer, a backup or a merge.
 *
 * @module
 */

import type { Disk } from "../../io/mod.ts";
import { holdTables, type ParkedTable, TableDamaged } from "../../stream/mod.ts";
import { fileAt, fileOf, GrowingFile, unlessMissing } from "./file.ts";
import { newBlockCache, Table } from "./table.ts";

export { BLOCK_BYTES, TableEncoder } from "./format.ts";
export { fileOf } from "./file.ts";
export { newBlockCache, Table } from "./table.ts";

/** Number of hex digits in the id of a table. */
export const TABLE_ID_LENGTH = 16;

const FILE_NAME = /^g(\d+)-([0-9a-f]{16})\.table$/;

/** The directory of a {@linkcode TableStore}. */
export interface TablePlace {
  readonly disk: Disk;
  readonly directory: string;
}

/** A table that is being written. Don't let calls overlap. They can throw a `DiskError`. */
export interface NewTable {
  /** Adds bytes, which must not change afterwards. */
  append(chunk: Uint8Array): Promise<void>;
  /** Makes the table durable, and holds it until `close()`. */
  finish(): Promise<ParkedTable>;
  /** Call this in any case. It deletes an unfinished table. */
  close(): Promise<void>;
}

/** The tables of a lane's groups. */
export class TableStore {
  readonly #place: TablePlace | undefined;
  readonly #cache = newBlockCache();
  /** By group and id. */
  readonly #open = new Map<number, Map<string, Table>>();
  #temporaries = 0;
  /** Files get and lose their names one at a time, because a deleted table can be received again. */
  #naming: Promise<unknown> = Promise.resolve();

  /** @param place undefined keeps the tables in memory */
  constructor(place?: TablePlace) {
    this.#place = place;
  }

  /** Returns a table that a RaftSnapshot names. @throws TableDamaged, also if it is missing */
  async open(group: number, id: string): Promise<ParkedTable> {
    const known = this.#tablesOf(group).get(id), path = this.#pathOf(group, id);
    if (known !== undefined) return known;
    const file = this.#place && fileAt(this.#place.disk, path);
    const table = file && await Table.open(id, path, file, this.#cache).catch(unlessMissing);
    if (table === undefined) throw new TableDamaged(`${path}: the table is missing`);
    return this.#add(group, table);
  }

  /** Begins a table. If the store has one with this id by the end, that one stays. */
  create(group: number, id: string): NewTable {
    const path = this.#pathOf(group, id), disk = this.#place?.disk;
    // `RaftSnapshots.open()` removes files with this suffix.
    const file = new GrowingFile(disk, `${path}-${++this.#temporaries}.new`);
    let release: (() => void) | undefined;
    return {
      append: (chunk) => file.append(chunk),
      finish: async () => {
        await file.end();
        return await this.#inOrder(async () => {
          const table = this.#tablesOf(group).get(id) ?? await this.#adopt(group, id, file);
          release = holdTables([table]);
          return table;
        });
      },
      close() {
        release?.();
        return file.discard();
      },
    };
  }

  /** Deletes the tables of a group that nothing needs. @param used returns those of its state */
  sweep(group: number, used: () => readonly ParkedTable[]): Promise<void> | undefined {
    const tables = this.#tablesOf(group);
    if (tables.size === used().length) return undefined;
    return this.#inOrder(async () => {
      for (const [id, table] of tables) {
        if (table.holds > 0 || used().includes(table)) continue;
        // mark: a table that nothing needs is deleted
        tables.delete(id);
        await this.#place?.disk.remove(this.#pathOf(group, id)).catch(unlessMissing);
      }
    });
  }

  /** Deletes those of these files that are tables of a group, unless they are open. */
  async removeUnopened(group: number, names: readonly string[]): Promise<void> {
    for (const name of names) {
      const [, digits, id = ""] = FILE_NAME.exec(name) ?? [];
      if (Number(digits) !== group || this.#tablesOf(group).has(id)) continue;
      await this.#place?.disk.remove(this.#pathOf(group, id));
    }
  }

  async #adopt(group: number, id: string, file: GrowingFile): Promise<ParkedTable> {
    const path = this.#pathOf(group, id);
    if (this.#place === undefined) {
      return this.#add(group, await Table.open(id, path, fileOf(file.take()), this.#cache));
    }
    await file.rename(path);
    await this.#place.disk.syncDirectory(this.#place.directory);
    return await this.open(group, id);
  }

  #add(group: number, table: Table): Table {
    this.#tablesOf(group).set(table.id, table);
    return table;
  }

  #tablesOf(group: number): Map<string, Table> {
    let tables = this.#open.get(group);
    if (tables === undefined) this.#open.set(group, tables = new Map());
    return tables;
  }

  #pathOf(group: number, id: string): string {
    const name = `g${group}-${id}.table`;
    if (!FILE_NAME.test(name)) throw new TableDamaged(`${name} is not the name of a table`);
    return `${this.#place?.directory ?? "memory"}/${name}`;
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#naming.then(work);
    this.#naming = done.catch(() => {});
    return done;
  }
}
