import { inParallel } from "../../../client/parallel.ts";
import { type BackupManifest, formatOffset } from "../../../protocol/mod.ts";
import { fillFrom, pinnedRange } from "../../../shard/cold/object_bytes.ts";
import { captureStream, scheduledOf } from "../../../shard/copies/capture.ts";
import { describeStream } from "../../../shard/copies/description.ts";
import { readSelectedState, readSelectedTables } from "../../../storage/backups/mod.ts";
import { FORMATION_LETTERS } from "../../../storage/formation_id.ts";
import {
  ColdError,
  ColdReader,
  type ColdStore,
  ColdStoreWrapper,
} from "../../../storage/cold/mod.ts";
import {
  type ColdMessages,
  copySlices,
  cutBefore,
  decodeRow,
  decodeTimes,
  endsWithin,
  GroupState,
  type HotMessages,
  newSlab,
  type ObjectName,
  offsetAt,
  pendingOf,
  positionAt,
  sliceOf,
  type Stream,
  timesWithin,
} from "../../../stream/mod.ts";
import { CliError } from "../../errors.ts";
import { Gatherer, type Piece, PIECE_BYTES } from "./pieces.ts";
import type { StreamSelection } from "../stream_selection.ts";
import { lostMessages, type SourceStream } from "./source.ts";

/**
 * The size of the cache of blocks. It helps because small streams share blocks, and because the
 * final comparison reads all data a second time.
 */
const CACHE_BYTES = 64 << 20;
/** How many parts of one stream are fetched concurrently. */
const PARTS_AT_A_TIME = 8;

/** Reads selected streams of one group from a backup, including their cold data. */
export class BackupGroupReader {
  readonly state: GroupState;
  readonly #reader: ColdReader;
  /**
   * The folders in which to look for objects, one for each formation. After a recovery, objects can
   * still be in the folder of an older formation.
   */
  readonly #formations: readonly string[];

  private constructor(
    state: GroupState,
    store: ColdStore,
    { formation, older_formations }: BackupManifest,
  ) {
    this.state = state;
    this.#reader = new ColdReader({ store, cacheBytesMax: CACHE_BYTES });
    this.#formations = [formation, ...older_formations];
  }

  /**
   * @param place the streams that are wanted; the state can lack all others
   * @param usage counts the bytes that are read
   * @throws if the state is missing or damaged
   */
  static async load(
    inner: ColdStore,
    manifest: BackupManifest,
    group: number,
    place: StreamSelection,
    usage: { bytes: number },
  ): Promise<BackupGroupReader> {
    const store = new CountingStore(inner, usage);
    const found = manifest.groups[group];
    if (found === undefined) throw new CliError(`the backup has no group ${group}`);
    const formation = manifest.formation.slice(0, FORMATION_LETTERS);
    const options = { group, formation, pinsFlushed: true, allocate: newSlab };
    const tables = await readSelectedTables(store, found, place.text);
    const state = await GroupState.import(readSelectedState(store, found, place.text, tables), {
      ...options,
      openTable(id) {
        const table = tables.find((one) => one.id === id);
        if (table === undefined) throw new CliError(`the backup lacks a table of group ${group}`);
        return table;
      },
    });
    return new BackupGroupReader(state, store, manifest);
  }

  /** Opens a stream. Returns undefined if the group has no such stream. */
  open(name: string): SourceStream | undefined {
    const { state } = this;
    const stream = state.streams.get(name);
    if (stream?.softDeleted !== false) return undefined;
    const { object } = describeStream(state, stream);
    const description = captureStream(state, stream, { mayManage: true, since: "all" });
    const module = state.folds.modules.get(description.fold?.module ?? "")?.bytes;
    return {
      description,
      read: (offset) => this.#pieces(stream, Number(offset)),
      base: () =>
        object ? this.#bytes(object, 0, object.length) : Promise.resolve(new Uint8Array(0)),
      pending: pendingOf(stream).map((snapshot) => ({
        position: snapshot.offset,
        contentType: snapshot.contentType,
        bytes: () => this.#bytes(snapshot, 0, snapshot.length),
      })),
      module: () => Promise.resolve(module ?? new Uint8Array(0)),
      scheduled: () => Promise.resolve([...scheduledOf(state, stream, { mayManage: true })]),
    };
  }

  close(): void {
    this.#reader.close();
  }

  async *#pieces({ key, gaps, tail }: Stream, offset: number): AsyncGenerator<Piece> {
    if (cutBefore(gaps, offset) !== undefined) throw lostMessages();
    const gatherer = new Gatherer();
    let from = positionAt(gaps, offset), complete = from;
    do {
      const plan = this.state.readMessages(key, from, from + PIECE_BYTES);
      if (!("pieces" in plan)) throw new CliError("the backup lacks some of its messages");
      const parts: Pick<HotMessages, "ends" | "slices" | "times">[] = [];
      await inParallel(plan.pieces.entries(), PARTS_AT_A_TIME, async ([at, piece]) => {
        parts[at] = "cold" in piece ? await this.#fetch(piece) : piece;
      });
      for (const { slices, ends, times } of parts) {
        const bytes = copySlices(slices), start = gatherer.size;
        gatherer.add(bytes);
        let run = 0;
        for (const end of ends) {
          while ((times[run] ?? end) < end) run += 2;
          gatherer.endMessageAt(times[run + 1] ?? 0, start + end);
          complete = from + end;
        }
        from += bytes.length;
      }
      yield gatherer.take(formatOffset(offsetAt(gaps, complete)));
    } while (from < tail);
  }

  async #fetch(piece: ColdMessages): Promise<Pick<HotMessages, "ends" | "slices" | "times">> {
    const { number, term, objectBytes: length, at, rowBytes, rangeFrom, rangeTo } = piece.cold;
    const object = { number, term, length };
    const row = await this.#bytes(object, at, rowBytes), ends = decodeRow(row, rangeTo - rangeFrom);
    if (ends === undefined) throw new CliError(`object ${number} of the backup is damaged`);
    const bytes = await this.#bytes(
      object,
      at + rowBytes + piece.from - rangeFrom,
      piece.to - piece.from,
    );
    const times = timesWithin(piece, ends, decodeTimes(row, ends.length, piece.cold.firstMs));
    return { ends: endsWithin(piece, ends), times, slices: [sliceOf(bytes)] };
  }

  async #bytes(name: ObjectName, at: number, length: number): Promise<Uint8Array> {
    const small = this.state.cold.locate(name.number);
    if (small instanceof Uint8Array) return small.subarray(at, at + length);
    if (small !== undefined) return await this.#bytes(small.object, small.at + at, length);
    const pinned = pinnedRange(this.state.cold, name, at, length);
    if (pinned !== undefined) return pinned;
    const { number, term, length: bytes } = name, { group } = this.state;
    const into = new Uint8Array(length);
    let missing: unknown;
    // An object can move to the current folder while we search, and the older folder can then
    // be deleted. So try the current folder again at the end.
    for (const formation of [...this.#formations, ...this.#formations.slice(0, 1)]) {
      try {
        await fillFrom(this.#reader, { formation, group, number, term, bytes }, at, into);
        return into;
      } catch (error) {
        if (!(error instanceof ColdError) || error.kind !== "not_found") throw error;
        missing ??= error;
      }
    }
    throw missing;
  }
}

class CountingStore extends ColdStoreWrapper {
  readonly #usage: { bytes: number };

  constructor(inner: ColdStore, usage: { bytes: number }) {
    super(inner);
    this.#usage = usage;
  }

  override async get(...range: Parameters<ColdStore["get"]>): Promise<Uint8Array> {
    const bytes = await super.get(...range);
    this.#usage.bytes += bytes.length;
    return bytes;
  }
}
