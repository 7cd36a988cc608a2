/**
 * Builds a state from the parts of an export.
 *
 * @module
 */

import { joinBytes } from "../bytes.ts";
import { decodeCbor } from "../codec/cbor.ts";
import { COMMAND_VERSION } from "../codec/codec.ts";
import type { PinnedRange } from "../cold/state.ts";
import { foldReaders } from "../folds/items.ts";
import type { GroupData } from "../group_data.ts";
import { type SlabAllocator, StreamLog } from "../hot/log.ts";
import { SlabFiller } from "../hot/slab_filler.ts";
import { waitingReaders } from "../later/items.ts";
import { ParkedReader } from "../parking/items.ts";
import type { ParkedTable } from "../parking/table.ts";
import { SubscriptionReader } from "../subscriptions/items.ts";
import { setPolicy } from "../write/bucket_policy.ts";
import { retainBucket } from "../write/retention.ts";
import { readItems } from "./framing.ts";
import { EXPORT_MAGIC, EXPORT_VERSION, EXPORT_VERSION_HOT } from "./items.ts";
import { damaged } from "./layout.ts";
import { readRecord, type RecordOf, type RecordReaders, RECORDS } from "./records.ts";
import type { OtherRecoveries } from "./recoveries.ts";
import { countImported, StreamReader } from "./stream_reader.ts";

/** Maximum size of a single append. */
const CHUNK_BYTES_MAX = 1024 * 1024 * 1024;
/** Up to this length, a loop copies faster than a view can be created. */
const LOOP_BYTES_MAX = 64;

export interface ImportOptions {
  /** The import only accepts an export with this group and formation. */
  readonly group: number;
  readonly formation: string;
  /**
   * Set this to recover a cluster from a backup: the formation that the export is from. Data that
   * is written afterwards gets higher offsets, see `stream/gaps.ts`.
   */
  readonly recoveredFrom?: string;
  /**
   * With `recoveredFrom`: the other recoveries from the same data, whose recovery numbers must be
   * avoided. If absent, this recovery simply takes the next number.
   */
  readonly otherRecoveries?: OtherRecoveries;
  /**
   * Whether flushed data in the export is kept in memory, until `ColdState.unpin()` releases it.
   * Set this if each node has its own object store.
   */
  readonly pinsFlushed?: boolean;
  readonly allocate: SlabAllocator;
  /**
   * Opens a table of parked streams that the export refers to. If this returns undefined, the
   * streams in that table are left out.
   */
  readonly openTable?: (id: string) => Promise<ParkedTable | undefined> | ParkedTable | undefined;
}

/** Loads an export into an empty state. Only one item of the export is buffered at a time. */
export async function importState(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  options: ImportOptions,
  state: GroupData,
): Promise<void> {
  const builder = new Builder(options, state);
  let rest: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    const bytes: Uint8Array = rest.length === 0 ? chunk : joinBytes([rest, chunk]);
    const used = readItems(bytes, builder);
    rest = bytes.slice(used);
  }
  if (rest.length > 0) throw damaged("ends within an item");
  await builder.finish();
}

/** The part of a buffer that still has to be filled. */
interface Target {
  readonly bytes: Uint8Array;
  at: number;
  end: number;
}

/** Applies the items of an export to a state, one after the other. */
class Builder {
  readonly #filler: SlabFiller;
  readonly #options: ImportOptions;
  readonly #state: GroupData;
  readonly #subscriptions: SubscriptionReader;
  readonly #readers: RecordReaders;
  #begun = false;
  readonly #parked: ParkedReader;
  #stream: StreamReader | undefined;
  #pinned: PinnedRange | undefined;
  /** The destinations for the export's next raw bytes, in order. */
  #targets: Target[] = [];
  #target = 0;
  #items = 0;
  #ended = false;

  constructor(options: ImportOptions, state: GroupData) {
    this.#options = options;
    this.#state = state;
    this.#subscriptions = new SubscriptionReader(state);
    this.#parked = new ParkedReader(state);
    this.#filler = new SlabFiller(options.allocate);
    const { buckets, paths, cold } = state;
    const { objects } = cold;
    this.#readers = {
      head: (fields) => this.#head(fields),
      bucket: (fields) => addBucket(state, fields),
      tombstone: ({ id, version, stampMs }) => buckets.addTombstone(id, { version, stampMs }),
      path: ({ key, target, token, deadlineMs, linked }) => {
        paths.add({ key, target, token, deadlineMs, linked });
      },
      errand: (errand) => paths.addErrand(errand),
      stream: (record) => this.#addStream(record),
      producers: (fields) => this.#current().producers(fields),
      inputs: (fields) => this.#current().inputs(fields),
      chunks: ({ rows }) => {
        for (const length of rows) this.#addChunk(length, undefined, 0);
      },
      timedChunks: ({ rows }) => {
        let timeMs = 0;
        for (const { length, afterMs } of rows) {
          timeMs += afterMs;
          this.#addChunk(length, undefined, timeMs);
        }
      },
      batch: ({ length, count, timeMs }) => this.#addBatch(length, count, timeMs),
      end: ({ items }) => this.#end(items),
      condemned: ({ watermark, rows }) => objects.condemn(watermark, rows),
      objects({ rows }) {
        for (const object of rows) objects.add(object, object.unreferencedMs);
      },
      cold: (fields) => this.#current().cold(fields),
      timedCold: (fields) => this.#current().timedCold(fields),
      pinned: ({ number, at, start }) => {
        this.#endPinned();
        this.#pinned = { number, at, log: StreamLog.from(start) };
      },
      smallObjects({ rows }) {
        for (const { number, length, within, at } of rows) {
          objects.small.addFlushed(number, length, within, at);
        }
      },
      hotObject: ({ number, length }) => {
        if (!(length > 0 && length <= CHUNK_BYTES_MAX)) {
          throw damaged(`an object of ${length} bytes`);
        }
        const bytes = new Uint8Array(length);
        objects.small.addHot(number, bytes);
        this.#targets.push({ bytes, at: 0, end: length });
      },
      staged: ({ number, staged, unreferencedMs = 0 }) => {
        objects.stage(number, staged, unreferencedMs);
      },
      placement(placement) {
        // A recovered cluster has different nodes, so it discards the old table of which nodes have
        // which groups.
        if (options.recoveredFrom === undefined) state.placement = placement;
      },
      transfer: ({ id, json }) => state.setTransfer(id, json),
      quotas({ rows }) {
        for (const { folder, bytes } of rows) {
          const bucket = state.buckets.of(folder);
          if (bucket === undefined) throw damaged("a quota without its bucket");
          state.buckets.setQuota(bucket, folder, bytes);
        }
      },
      intendedSize(size) {
        if (options.recoveredFrom === undefined) state.intendedSize = size;
      },
      termStarts({ rows }) {
        // A recovered cluster restarts its terms at 1, so the old terms are recorded as 0.
        const starts = options.recoveredFrom ? rows.map((start) => ({ ...start, term: 0 })) : rows;
        state.termStarts = [...state.termStarts, ...starts];
      },
      ...this.#subscriptions.readers,
      ...this.#parked.readers,
      ...foldReaders(state),
      ...waitingReaders(state, options.recoveredFrom !== undefined),
    };
  }

  async finish(): Promise<void> {
    if (!this.#ended) throw damaged("its end is missing");
    await this.#parked.finish(this.#options.openTable);
  }

  raw(bytes: Uint8Array, from: number, to: number): void {
    this.#items++;
    for (let at = from; at < to;) {
      const target = this.#targets[this.#target];
      if (target === undefined) throw damaged("more bytes than announced");
      const part = Math.min(target.end - target.at, to - at);
      if (part > LOOP_BYTES_MAX) target.bytes.set(bytes.subarray(at, at + part), target.at);
      else for (let i = 0; i < part; i++) target.bytes[target.at + i] = bytes[at + i] ?? 0;
      at += part;
      target.at += part;
      if (target.at === target.end) this.#target++;
    }
  }

  record(content: Uint8Array): void {
    if (this.#ended) throw damaged("more after its end");
    if (this.#target < this.#targets.length) throw damaged("fewer bytes than announced");
    this.#targets = [];
    this.#target = 0;
    const record = decodeCbor(content);
    if (!Array.isArray(record)) throw damaged("a record is no list");
    if (!this.#begun) checkHead(record);
    readRecord(record, this.#readers);
    this.#items++;
  }

  #head({ group, formation, index, stampMs, commandVersion, rows }: RecordOf<"head">): void {
    if (this.#begun) throw damaged("a second head");
    this.#begun = true;
    const { recoveredFrom, otherRecoveries = { numbers: new Map(), chance: 0 } } = this.#options;
    const wanted = recoveredFrom ?? this.#options.formation;
    if (group !== this.#options.group || formation !== wanted) {
      throw damaged(
        `it is from group ${group} of formation ${formation}, not from group ` +
          `${this.#options.group} of formation ${wanted}`,
      );
    }
    if (commandVersion > COMMAND_VERSION) {
      throw damaged(
        `it uses command version ${commandVersion}, but this version of Ursula reads 1 to ` +
          `${COMMAND_VERSION}`,
      );
    }
    const state = this.#state;
    Object.assign(state, { index, stampMs, commandVersion });
    state.changes.beginAt(index);
    for (const recovery of rows) state.recoveries.add(recovery);
    if (recoveredFrom === undefined) return;
    // The new Raft log begins after this index. Use at least 1, because 0 means an empty log.
    state.index = Math.max(1, index);
    state.recoveries.begin(recoveredFrom, state.index, otherRecoveries);
  }

  #end(items: number): void {
    this.#endPinned();
    this.#endStream();
    if (items !== this.#items) throw damaged("an item is missing");
    this.#subscriptions.end();
    const { buckets } = this.#state;
    // Register the bucket changes that haven't reached all groups yet (intents), oldest first.
    const changing = Array.from(buckets.records(), (bucket) => ({ bucket, intent: bucket.intent }))
      .sort((a, b) => (a.intent?.version ?? 0) - (b.intent?.version ?? 0));
    for (const { bucket, intent } of changing) buckets.intend(bucket, intent);
    this.#ended = true;
  }

  /**
   * Finishes reading a flushed range that stays in memory, and hands it to the cold tier. This
   * can't happen earlier, because the range's size is only known once it is complete.
   */
  #endPinned(): void {
    const range = this.#pinned;
    this.#pinned = undefined;
    if (range !== undefined) this.#state.cold.pin(range.number, range.at, range.log);
  }

  #current(): StreamReader {
    if (this.#stream === undefined) throw damaged("a stream is missing");
    return this.#stream;
  }

  #endStream(): void {
    const stream = this.#stream?.finish();
    if (stream === undefined) return;
    countImported(this.#state, stream);
    this.#state.register(stream);
  }

  #addStream(record: unknown[]): void {
    this.#endPinned();
    this.#endStream();
    const state = this.#state;
    const recoveries = this.#options.recoveredFrom === undefined ? [] : [state.recoveries.number];
    const { stream } = this.#stream = new StreamReader(state, record, recoveries);
    if (state.streams.has(stream.key)) throw damaged("a stream out of place");
    state.streams.add(stream);
  }

  #addChunk(length: number, ends: Uint32Array | undefined, timeMs: number): void {
    if (!(length > 0 && length <= CHUNK_BYTES_MAX)) throw damaged(`an append of ${length} bytes`);
    const data = this.#filler.reserve(length);
    if (this.#pinned === undefined) {
      this.#state.addBytes(this.#current().stream, data, ends, timeMs);
    } else this.#pinned.log.push(data.slab, data.start, length, ends, timeMs);
    // Neighbors are filled with one copy, because a chunk is often a single token.
    const last = this.#targets.at(-1);
    if (last?.bytes === data.slab.bytes && last.end === data.start) last.end = data.end;
    else this.#targets.push({ bytes: data.slab.bytes, at: data.start, end: data.end });
  }

  #addBatch(length: number, count: number, timeMs: number): void {
    if (!(count > 1 && count <= length)) throw damaged(`${count} messages in ${length} bytes`);
    if (length > CHUNK_BYTES_MAX) throw damaged(`an append of ${length} bytes`);
    const ends = new Uint32Array(count);
    this.#targets.push({ bytes: new Uint8Array(ends.buffer), at: 0, end: ends.byteLength });
    this.#addChunk(length, ends, timeMs);
  }
}

/**
 * Checks the magic string and the format version in an export's first record. Do this before
 * reading its other fields, which can differ between versions.
 */
function checkHead([kind, magic, version]: readonly unknown[]): void {
  if (kind !== RECORDS.head.number) throw damaged("its head is missing");
  if (magic !== EXPORT_MAGIC) throw damaged("it is none");
  if (!((version as number) >= EXPORT_VERSION_HOT && (version as number) <= EXPORT_VERSION)) {
    const readable = `${EXPORT_VERSION_HOT} to ${EXPORT_VERSION}`;
    throw damaged(`it has version ${version}, but this version of Ursula reads ${readable}`);
  }
}

function addBucket(
  state: GroupData,
  { id, phase, version, action, intentVersion, groups, retention, policy }: RecordOf<"bucket">,
): void {
  const bucket = state.buckets.obtain(id);
  bucket.phase = phase;
  bucket.version = version;
  if (action !== undefined) bucket.intent = { action, version: intentVersion };
  bucket.groups = groups && [...groups];
  retainBucket(state, bucket, retention);
  setPolicy(state, bucket, policy);
}
