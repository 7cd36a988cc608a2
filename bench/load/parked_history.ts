/** Adds finished answers to the data of a stopped server, directly as tables. @module */

import { systemDisk } from "../../io/disk.ts";
import { checkJournals } from "../../node/journals/checks.ts";
import { groupOf, journalOf } from "../../shard/assignment.ts";
import { readIdentity } from "../../storage/identity.ts";
import { RaftSnapshots, type StoredRaftSnapshot } from "../../storage/raft_snapshots/mod.ts";
import { type NewTable, TableEncoder } from "../../storage/tables/mod.ts";
import { ColdRanges, packedBytes } from "../../stream/cold/ranges.ts";
import { GroupState, newSlab, type Stream } from "../../stream/mod.ts";
import { encodeRow } from "../../stream/parking/row.ts";
import { Producers } from "../../stream/write/producers.ts";

const ANSWERS_PER_USER = 100;
/** The number of answers in one flush. Their objects are listed but not stored, so reads fail. */
const ANSWERS_PER_OBJECT = 2_048;
/** Merging leaves tables that differ in size by about this factor. */
const GROWTH = 3;
const SMALLEST_ROWS = 200;

/** Returns a new name for an answer of a user. Users sort by their numbers. */
export function answerOf(user: number): string {
  return `answers/u${user.toString(36).padStart(6, "0")}/${crypto.randomUUID()}`;
}

/** Each group needs a RaftSnapshot with a parked answer, which is the model for the new ones. */
export async function addAnswers(directory: string, count: number): Promise<void> {
  const identity = await readIdentity(systemDisk, directory);
  if (identity !== undefined) await checkJournals(systemDisk, directory, identity);
  const { groupCount = 0, journalCount = 1, formation } = identity ?? {};
  const groups: GroupHistory[] = [];
  for (let group = 0; group < groupCount; group++) {
    const store = await RaftSnapshots.open(
      systemDisk,
      `${directory}/snapshots/${journalOf(group, journalCount)}`,
    );
    const found = await store.load(group);
    if (found === undefined) throw new Error(`group ${group} has no RaftSnapshot`);
    const state = await GroupState.import(found.chunks, {
      ...{ group, formation: formation?.id.slice(0, 8) ?? "", allocate: newSlab },
      openTable: (id) => store.tables.open(group, id),
    });
    groups.push(new GroupHistory(store, found, state, count / groupCount));
  }
  for (let user = 0; user < count / ANSWERS_PER_USER; user++) {
    for (const key of Array.from({ length: ANSWERS_PER_USER }, () => answerOf(user)).sort()) {
      await groups[groupOf(key, groupCount)]?.add(key);
    }
  }
  for (const group of groups) await group.save();
}

class GroupHistory {
  readonly #store: RaftSnapshots;
  readonly #snapshot: StoredRaftSnapshot;
  readonly #state: GroupState;
  readonly #count: number;
  readonly #model: Stream;
  readonly #firstObject: number;
  /** The oldest first. */
  readonly #tables: { readonly file: NewTable; readonly encoder: TableEncoder }[] = [];

  constructor(
    store: RaftSnapshots,
    snapshot: StoredRaftSnapshot,
    state: GroupState,
    count: number,
  ) {
    const model = state.streams.values().find(({ isParked, closed }) => isParked && closed);
    if (model === undefined) throw new Error(`group ${state.group} has no parked answer`);
    [this.#store, this.#snapshot, this.#state, this.#count, this.#model] = [
      store,
      snapshot,
      state,
      count,
      model,
    ];
    this.#firstObject = state.cold.nextNumber;
    for (let rows = count; rows >= SMALLEST_ROWS || this.#tables.length === 0; rows /= GROWTH) {
      const id = crypto.randomUUID().replaceAll("-", "").slice(-16);
      this.#tables.push({
        file: store.tables.create(state.group, id),
        encoder: new TableEncoder(id),
      });
    }
  }

  add(key: string): Promise<void> | undefined {
    const state = this.#state, model = this.#model, { objects } = state.cold;
    const age = Math.random(), place = Math.floor((1 - age) * this.#count);
    const atMs = Math.floor(state.stampMs - age * 1e10),
      ranges = model.log?.cold ?? new ColdRanges();
    const number = this.#firstObject + Math.floor(place / ANSWERS_PER_OBJECT);
    if (objects.isFree(number)) {
      objects.add({ number, term: Math.floor(2 ** 48 * age), length: 0 }, 0);
    }
    const object = objects.get(number) ?? { length: 0 };
    const range = {
      ...ranges.range(0),
      number,
      at: object.length,
      firstMs: atMs,
      lastMs: atMs + 900,
    };
    ranges.replace(0, ranges.count, range);
    objects.refer(number, packedBytes(range));
    Object.assign(object, { length: object.length + packedBytes(range) });
    const closedBy = { id: crypto.randomUUID().slice(0, 22), epoch: 0, seq: 1 },
      producers = new Producers(true);
    producers.add({ id: closedBy.id, epoch: 0, seq: 1, usedMs: range.lastMs });
    Object.assign(model, { key, index: place, createdAtMs: atMs, lastWriteAtMs: range.lastMs });
    Object.assign(model.rare ?? {}, { closedBy, producers });
    state.streams.parked++;
    model.bucket.streams++;
    model.bucket.bytes += model.bytes;
    model.bucket.overhead += model.overhead;
    const table = this.#tables[Math.floor(-Math.log(age) / Math.log(GROWTH))] ??
      this.#tables.at(-1);
    const block = table?.encoder.add({ key, value: encodeRow(state, model) });
    return block && table?.file.append(block);
  }

  async save(): Promise<void> {
    const { streams, group } = this.#state;
    for (const { file, encoder } of this.#tables.toReversed()) {
      await file.append(encoder.end(0));
      streams.setTables([...streams.tables, await file.finish()]);
    }
    await this.#store.write(group, this.#snapshot, this.#state.export());
  }
}
