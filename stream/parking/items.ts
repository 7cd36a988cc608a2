/**
 * The export records about parked streams. An import rebuilds counters from the streams that it
 * reads, but never reads parked streams, so the export also stores the _totals_ of these counters.
 * Without them, objects of parked streams would look unused, and be deleted.
 *
 * @module
 */

import type { ImportOptions } from "../export/import.ts";
import { damaged } from "../export/layout.ts";
import { type Item, recordOf, type RecordReaders, recordsOf } from "../export/records.ts";
import type { GroupData } from "../group_data.ts";

/**
 * Returns the export records about this replica's parked streams: table ids, keys of deleted
 * streams, and totals. Empty if the replica has no tables.
 */
export function parkedItems(state: GroupData): Item[] {
  const { tables, tombstones } = state.streams;
  if (tables.length === 0) return [];
  return [
    ...recordsOf("tables", {}, tables.map(({ id }) => id)),
    ...recordsOf("deletedStreams", {}, tombstones),
    ...totalItems(state),
  ];
}

/** Returns the totals of the counters that include parked streams. All replicas agree on them. */
export function totalItems({ streams, buckets, folds, cold }: GroupData): Item[] {
  const used = Iterator.from(cold.objects.all()).filter(({ references }) => references > 0);
  const small = cold.objects.small.all()
    .map(({ number, references }) => ({ number, references, liveBytes: 0, isSnapshot: true }));
  const own = Iterator.from(buckets.records()).flatMap(({ id: bucket }) =>
    [...folds.ownModulesIn(bucket)].sort()
      .map((digest) => ({ bucket, digest, uses: folds.ownUses(bucket, digest) }))
  );
  const modules = Array.from(folds.modules, ([digest, { uses }]) => ({ digest, uses }));
  return [
    recordOf("totals", { streams: streams.size, ownFolds: folds.ownCount }),
    ...recordsOf("objectTotals", {}, used),
    ...recordsOf("objectTotals", {}, small),
    ...recordsOf("bucketTotals", {}, buckets.records()),
    ...recordsOf("moduleTotals", {}, modules),
    ...recordsOf("ownModuleTotals", {}, own),
  ];
}

type Readers = Pick<
  RecordReaders,
  "tables" | "deletedStreams" | "totals" | Extract<keyof RecordReaders, `${string}Totals`>
>;

/**
 * Reads an export's records about parked streams. They are applied last, after the streams in
 * memory have been counted.
 */
export class ParkedReader {
  readonly readers: Readers;
  readonly #state: GroupData;
  readonly #ids: string[] = [];
  readonly #totals: (() => void)[] = [];

  constructor(state: GroupData) {
    const { streams, buckets, folds, cold: { objects } } = this.#state = state;
    const later = <R>(apply: (row: R) => void) => ({ rows }: { readonly rows: readonly R[] }) =>
      this.#totals.push(() => rows.forEach(apply));
    this.readers = {
      tables: ({ rows }) => this.#ids.push(...rows),
      deletedStreams: ({ rows }) => rows.forEach((key) => streams.addTombstone(key)),
      totals: (all) =>
        this.#totals.push(() => {
          streams.parked = all.streams - streams.resident.size;
          folds.parkedOwn = all.ownFolds - folds.own.size;
        }),
      objectTotals: later((use) => streams.parkedReferences += objects.setUse(use)),
      bucketTotals: later(({ id, ...totals }) => Object.assign(known(buckets.get(id)), totals)),
      moduleTotals: later(({ digest, uses }) => known(folds.modules.get(digest)).uses = uses),
      ownModuleTotals: later(({ bucket, digest, uses }) => folds.setOwnUses(bucket, digest, uses)),
    };
  }

  /** @throws Error if a table is missing or damaged */
  async finish(openTable: ImportOptions["openTable"]): Promise<void> {
    for (const apply of this.#totals) apply();
    const tables = [];
    for (const id of this.#ids) {
      if (openTable === undefined) throw damaged(`the table ${id} is missing`);
      tables.push(await openTable(id));
    }
    this.#state.streams.setTables(tables.filter((table) => table !== undefined));
  }
}

function known<T>(value: T | undefined): T {
  if (value === undefined) throw damaged("totals of an unknown bucket or module");
  return value;
}
