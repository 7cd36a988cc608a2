import { Encoder } from "cbor-x/encode";
import {
  type CommandResult,
  cutSlices,
  fitsRoom,
  headOf,
  type LiveEvent,
  READ_SOURCE,
  type ReadRequest,
  type ReadResult,
  SMALL_READ_BYTES,
  type Unavailable,
  type Watcher,
  wholeItem,
  type WireItem,
} from "../../group/mod.ts";
import type { MemberId } from "../../raft/mod.ts";
import {
  bodyOf,
  bytesOfSlices,
  type Command,
  decode,
  decodeCbor,
  encodeHeader,
  type Slice,
  sliceOf,
  type StreamFacts,
  type StreamKey,
} from "../../stream/mod.ts";
import type { GroupAccess } from "../group_access.ts";
import type { OwnReplicas } from "../remote/watches.ts";
import type { Shard } from "../shard.ts";
import { decodeResult, encodeResult } from "./call_codec.ts";
import type { Line } from "./line.ts";
import { type FieldsOf, type QuestionName, questionOf, type ResultOf } from "./questions.ts";

/**
 * Maximum bytes of read results in one parcel, because both shards copy them. Beyond this, reads
 * that allow a partial result only get their first bytes.
 */
const READ_BYTES_MAX = 4 << 20;
/** Larger results are sent as bulk messages, so that they don't delay appends and live events. */
const BULK_BYTES_MIN = 8 << 10;

/** Kinds of the items that shards send to each other. */
const SUBMIT = 1, READ = 2, ASK = 3, WATCH = 4, UNWATCH = 5, RAFT = 6;
const SUBMITTED = 7, DONE = 8, FAILED = 9, EVENT = 10, HEARTBEATS = 11;

/**
 * The encoder for values that only the shards of a node exchange, such as errors and histograms.
 */
const values = new Encoder({ structuredClone: true, useRecords: false });
/** The result of a call at shutdown if the call was never sent, or changes nothing. */
const STOPPING: Unavailable = { unavailable: "stopping" };
/** The result of a call at shutdown if the call was sent, and may have changed something. */
const UNKNOWN: Unavailable = { unavailable: "outcome_unknown" };

/** A call that is waiting for its reply. */
interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject?: (reason: unknown) => void;
  /** The reply if the connection closes before there is one. */
  readonly atClose: Unavailable;
}

/** A stream to watch. */
interface WatchRequest {
  readonly key: StreamKey;
  readonly incarnation: string;
  /** Whether only this node's replica may be watched. */
  readonly here: boolean;
  readonly touch: boolean;
}

/** The groups of a shard, as the other shards ask for them. */
export interface ServedGroups extends GroupAccess, OwnReplicas {
  /** Handles a question on this shard, even if another shard owns the group that it names. */
  readonly handle: GroupAccess["ask"];
}

/** One end of the connection between two shards of a node. */
export class Mailbox {
  readonly #line: Line;
  readonly #shard: Shard;
  readonly #groups: ServedGroups;
  readonly #defer: (callback: () => void) => void;
  readonly #pending = new Map<number, Pending>();
  /** This side's watches, by the id of the call that started them. */
  readonly #watchers = new Map<number, Watcher>();
  readonly #watchIds = new WeakMap<Watcher, number>();
  /** The watches that this side serves for the other shard, by the id of their call. */
  readonly #servedWatches = new Map<number, Watcher>();
  /**
   * The calls to send in the next batch (parcel). They are kept apart from replies, because
   * `close()` still sends replies, but no calls.
   */
  readonly #calls = new Parcel();
  readonly #replies = new Parcel();
  /** Bytes of read results in the next batch ("parcel") for the other shard. */
  #readBytes = 0;
  #scheduled = false;
  #nextId = 1;
  /** The first call that has not been sent. */
  #unsentId = 1;
  #closed = false;

  constructor(
    line: Line,
    shard: Shard,
    groups: ServedGroups,
    defer: (callback: () => void) => void,
  ) {
    this.#line = line;
    this.#shard = shard;
    this.#groups = groups;
    this.#defer = defer;
    line.receive((parcel) => this.#open(parcel));
  }

  /** Number of calls that the other side has not replied to. */
  get waiting(): number {
    return this.#pending.size;
  }

  /** Proposes a command to a group of the other shard. Calls `done` once. */
  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    if (this.#closed) return done(STOPPING);
    const data = bodyOf(command)?.data;
    const id = this.#send(SUBMIT, group, encodeHeader(command, 0), data && [data]);
    this.#pending.set(id, { resolve: done as Pending["resolve"], atClose: UNKNOWN });
  }

  /** Reads one stream of a group of the other shard. */
  read(group: number, request: ReadRequest): Promise<ReadResult> {
    return this.#call(READ, group, request) as Promise<ReadResult>;
  }

  /** Passes a question to the other shard. */
  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): Promise<ResultOf<Q> | Unavailable> {
    const atClose = questionOf(question)?.changes ? UNKNOWN : STOPPING;
    const result = this.#call(ASK, group, { question, fields }, atClose);
    return result as Promise<ResultOf<Q> | Unavailable>;
  }

  /** Starts to watch a stream through the other shard; undefined if that incarnation is gone. */
  watch(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch = true,
  ): Promise<StreamFacts | undefined> {
    return this.#watch(group, { key, incarnation, here: false, touch }, watcher);
  }

  /** Starts to watch a stream in the other shard's own replica, never on another node. */
  watchHere(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch = true,
  ): Promise<StreamFacts | undefined> {
    return this.#watch(group, { key, incarnation, here: true, touch }, watcher);
  }

  async #watch(
    group: number,
    stream: WatchRequest,
    watcher: Watcher,
  ): Promise<StreamFacts | undefined> {
    const id = this.#nextId;
    this.#watchers.set(id, watcher);
    const facts = await this.#call(WATCH, group, stream);
    if (facts !== undefined && facts !== STOPPING) {
      this.#watchIds.set(watcher, id);
      return facts as StreamFacts;
    }
    this.#watchers.delete(id);
    return undefined;
  }

  /** Stops watching a stream through the other shard. */
  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    const watch = this.#watchIds.get(watcher);
    if (watch === undefined || this.#closed) return;
    this.#watchIds.delete(watcher);
    this.#watchers.delete(watch);
    this.#send(UNWATCH, group, values.encode({ key, watch }));
  }

  /** Forwards a Raft message from another node to the group's shard. */
  passRaft(from: MemberId, item: WireItem): void {
    if (!this.#closed) {
      this.#send(RAFT, item.group, values.encode(from), [item]);
    }
  }

  /** Forwards heartbeats of many groups, or the reply to them, from another node. */
  passHeartbeats(kind: number, from: MemberId, bytes: Uint8Array): void {
    if (!this.#closed) {
      this.#send(HEARTBEATS, kind, values.encode(from), [sliceOf(bytes)]);
    }
  }

  /** Closes the connection. Replies that are ready are still sent, calls are not. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#replies.length > 0) this.#line.send([this.#replies.take()]);
    this.#line.close();
    const pending = [...this.#pending];
    this.#pending.clear();
    for (const [id, { resolve, atClose }] of pending) {
      resolve(id >= this.#unsentId ? STOPPING : atClose);
    }
  }

  #call(kind: number, group: number, value: unknown, atClose = STOPPING): Promise<unknown> {
    if (this.#closed) return Promise.resolve(STOPPING);
    const id = this.#send(kind, group, values.encode(value));
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject, atClose }));
  }

  #send(kind: number, group: number, head: Uint8Array, body?: readonly Slice[]): number {
    const id = this.#nextId++;
    this.#calls.add(kind, id, group, head, body);
    this.#schedule();
    return id;
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#defer(this.#flush);
  }

  readonly #flush = (): void => {
    this.#scheduled = false;
    if (this.#closed) return;
    if (this.#replies.length + this.#calls.length > 0) {
      this.#line.send([this.#replies.take(), this.#calls.take()]);
    }
    this.#readBytes = 0;
    this.#unsentId = this.#nextId;
  };

  #open(parcel: Uint8Array): void {
    const view = new DataView(parcel.buffer);
    for (let at = 0; at < parcel.length;) {
      const headAt = at + ITEM_BYTES;
      const bodyAt = headAt + view.getUint32(at + 12, true);
      const bodyBytes = view.getUint32(at + 16, true);
      const end = bodyAt + (bodyBytes === NO_BODY ? 0 : bodyBytes);
      this.#receive({
        kind: view.getUint32(at, true),
        id: view.getUint32(at + 4, true),
        group: view.getUint32(at + 8, true),
        parcel,
        headAt,
        bodyAt,
        end,
        hasBody: bodyBytes !== NO_BODY,
      });
      at = end;
    }
  }

  #receive(item: Item): void {
    const { kind, id, group, parcel, headAt, bodyAt, end } = item;
    const shard = this.#shard;
    const groups = this.#groups;
    switch (kind) {
      case SUBMIT: {
        const { command } = decode({ bytes: parcel }, headAt, end);
        const done = (result: CommandResult) => this.#reply(SUBMITTED, id, encodeResult(result));
        return groups.propose(group, command, done);
      }
      case SUBMITTED:
        return this.#settle(id)?.resolve(decodeResult(parcel.subarray(headAt, bodyAt)));
      case READ: {
        const request = valueOf(item) as ReadRequest;
        const result = groups.read(group, request);
        if (!(result instanceof Promise)) {
          return this.#replyToRead(id, result, request);
        }
        return this.#catch(
          id,
          result.then((value) => this.#replyToRead(id, value, request)),
        );
      }
      case ASK: {
        const { question, fields } = valueOf(item) as {
          question: QuestionName;
          fields: unknown;
        };
        const result = groups.handle(
          group,
          question,
          fields as FieldsOf<QuestionName>,
        );
        if (!(result instanceof Promise)) return this.#sendResult(id, result);
        return this.#catch(id, result.then((value) => this.#sendResult(id, value)));
      }
      case DONE: {
        const value = valueOf(item);
        // A view of the body would keep the whole received batch ("parcel") in memory. So copy the
        // body, unless it makes up most of the parcel anyway.
        const isMost = 2 * (end - bodyAt) > parcel.length;
        const bytes = isMost ? parcel.subarray(bodyAt, end) : parcel.slice(bodyAt, end);
        const slices = item.hasBody ? slicesOf(bytes) : undefined;
        return this.#settle(id)?.resolve(slices ? { plan: { ...value as object, slices } } : value);
      }
      case FAILED:
        return this.#settle(id)?.reject?.(valueOf(item));
      case WATCH:
        return this.#serveWatch(id, group, valueOf(item) as WatchRequest);
      case UNWATCH: {
        const { key, watch } = valueOf(item) as {
          key: StreamKey;
          watch: number;
        };
        const watcher = this.#servedWatches.get(watch);
        this.#servedWatches.delete(watch);
        if (watcher !== undefined) groups.unwatch(group, key, watcher);
        return;
      }
      case EVENT: {
        const event = valueOf(item) as Omit<LiveEvent, "slices">;
        const watcher = this.#watchers.get(id);
        if (event.ended) this.#watchers.delete(id);
        const slices = item.hasBody ? slicesOf(parcel.slice(bodyAt, end)) : undefined;
        return watcher?.({ ...event, slices });
      }
      case RAFT:
        return shard.step(wholeItem(group, parcel.slice(bodyAt, end)), valueOf(item) as MemberId);
      case HEARTBEATS:
        return void shard.receiveHeartbeats(
          group,
          valueOf(item) as MemberId,
          parcel.subarray(bodyAt, end),
        );
    }
  }

  #settle(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    return pending;
  }

  #replyToRead(id: number, result: ReadResult, { room }: ReadRequest): void {
    if (!("plan" in result)) return this.#sendResult(id, result);
    const { slices, from, next, source } = result.plan;
    const isParcelFull = room !== undefined && this.#readBytes >= READ_BYTES_MAX;
    const fits = !isParcelFull && fitsRoom(room, READ_SOURCE.replica, next - from, this.#readBytes);
    // Bytes with a source were only fetched because they fit, and would have to be fetched again.
    const body = fits || source !== undefined ? slices : cutSlices(slices, SMALL_READ_BYTES);
    this.#readBytes += bytesOfSlices(body);
    this.#sendResult(id, { ...headOf(result.plan), source }, body);
  }

  /** Sends the result of a read or a question. Later replies and events can overtake a large one. */
  #sendResult(id: number, result: unknown, body?: readonly Slice[]): void {
    const head = values.encode(result), bodyBytes = body && bytesOfSlices(body);
    if (head.length + (bodyBytes ?? 0) < BULK_BYTES_MIN) {
      return this.#reply(DONE, id, head, body);
    }
    const header = new Uint8Array(ITEM_BYTES);
    writeHeader(new DataView(header.buffer), 0, DONE, id, 0, head.length, bodyBytes ?? NO_BODY);
    const parts = body?.map(({ slab, start, end }) => slab.bytes.subarray(start, end)) ?? [];
    // Copy `head`, because the encoder reuses its buffer, and a bulk message is sent later.
    this.#line.sendBulk([header, new Uint8Array(head), ...parts]);
    this.#schedule();
  }

  #serveWatch(id: number, group: number, { key, incarnation, here, touch }: WatchRequest): void {
    const watcher: Watcher = ({ slices, ...event }) => {
      if (event.ended) this.#servedWatches.delete(id);
      this.#reply(EVENT, id, values.encode(event), slices);
    };
    this.#servedWatches.set(id, watcher);
    const groups = this.#groups;
    const watched = here
      ? groups.watchHere(group, key, incarnation, watcher, touch)
      : groups.watch(group, key, incarnation, watcher, touch);
    this.#catch(
      id,
      Promise.resolve(watched).then((facts) => {
        if (facts === undefined) this.#servedWatches.delete(id);
        this.#reply(DONE, id, values.encode(facts));
      }),
    );
  }

  /** If the promise `result` rejects, sends the error to the calling shard. */
  #catch(id: number, result: Promise<void>): void {
    result.catch((reason) => this.#reply(FAILED, id, values.encode(reason)));
  }

  #reply(kind: number, id: number, head: Uint8Array, body?: readonly Slice[]): void {
    if (this.#closed) return;
    this.#replies.add(kind, id, 0, head, body);
    this.#schedule();
  }
}

/**
 * Length of an item's header: kind, id, group, length of the head, length of the body, 4 bytes
 * each.
 */
const ITEM_BYTES = 20;
/** The value of an item's body length that means that the item has no body. */
const NO_BODY = 0xffffffff;

function writeHeader(
  view: DataView,
  at: number,
  kind: number,
  id: number,
  group: number,
  headBytes: number,
  bodyBytes: number,
): void {
  view.setUint32(at, kind, true);
  view.setUint32(at + 4, id, true);
  view.setUint32(at + 8, group, true);
  view.setUint32(at + 12, headBytes, true);
  view.setUint32(at + 16, bodyBytes, true);
}

/** Where one call, reply or event is in a received batch (a {@linkcode Parcel}). */
interface Item {
  readonly kind: number;
  readonly id: number;
  readonly group: number;
  readonly parcel: Uint8Array;
  readonly headAt: number;
  readonly bodyAt: number;
  readonly end: number;
  readonly hasBody: boolean;
}

function valueOf({ parcel, headAt, bodyAt }: Item): unknown {
  return decodeCbor(parcel.subarray(headAt, bodyAt));
}

const PARCEL_BYTES_MIN = 16 * 1024;
/** The largest parcel buffer that is reused. Larger ones are released after use. */
const PARCEL_BYTES_KEPT = 1024 * 1024;

/**
 * A batch of calls, replies or events for another shard. They are sent together, because waking
 * the other thread costs more than handling a typical item.
 */
class Parcel {
  #bytes = new Uint8Array(PARCEL_BYTES_MIN);
  #view = new DataView(this.#bytes.buffer);
  length = 0;

  add(
    kind: number,
    id: number,
    group: number,
    head: Uint8Array,
    body: readonly Slice[] | undefined,
  ): void {
    const bodyBytes = body === undefined ? 0 : bytesOfSlices(body);
    let at = this.length;
    this.length += ITEM_BYTES + head.length + bodyBytes;
    if (this.length > this.#bytes.length) this.#grow(at);
    const sentBytes = body === undefined ? NO_BODY : bodyBytes;
    writeHeader(this.#view, at, kind, id, group, head.length, sentBytes);
    at += ITEM_BYTES;
    this.#bytes.set(head, at);
    at += head.length;
    for (const { slab, start, end } of body ?? []) {
      this.#bytes.set(slab.bytes.subarray(start, end), at);
      at += end - start;
    }
  }

  /** Returns the items and empties the parcel. The bytes are valid until the next method call. */
  take(): Uint8Array {
    const taken = this.#bytes.subarray(0, this.length);
    this.length = 0;
    if (this.#bytes.length > PARCEL_BYTES_KEPT) {
      this.#allocate(PARCEL_BYTES_MIN);
    }
    return taken;
  }

  #grow(used: number): void {
    const before = this.#bytes;
    this.#allocate(Math.max(this.length, 2 * before.length));
    this.#bytes.set(before.subarray(0, used));
  }

  #allocate(length: number): void {
    this.#bytes = new Uint8Array(length);
    this.#view = new DataView(this.#bytes.buffer);
  }
}

function slicesOf(bytes: Uint8Array): Slice[] {
  return bytes.length === 0 ? [] : [sliceOf(bytes)];
}
