import { Encoder } from "cbor-x/encode";
import {
  type CommandResult,
  cutSlices,
  fitsRoom,
  headOf,
  READ_SOURCE,
  type ReadRequest,
  type ReadResult,
  SMALL_READ_BYTES,
  type Unavailable,
  UNKNOWN,
  type Watcher,
  wholeItem,
  type WireItem,
} from "../../group/mod.ts";
import { CallTable } from "../../peer/mod.ts";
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
  type StreamKey,
} from "../../stream/mod.ts";
import type { GroupAccess } from "../group_access.ts";
import type { Shard } from "../shard.ts";
import { decodeResult, encodeResult } from "./call_codec.ts";
import type { Line } from "./line.ts";
import {
  eventOf,
  headOfEvent,
  type Item,
  openParcel,
  Parcel,
  parcelOf,
  slicesOf,
} from "./parcel.ts";
import { type FieldsOf, type QuestionName, questionOf, type ResultOf } from "./questions.ts";

/**
 * Maximum bytes of read results in one parcel, because both shards copy them. Beyond this, reads
 * that allow a partial result only get their first bytes.
 */
const READ_BYTES_MAX = 4 << 20;
/** Larger results are sent as bulk messages, so that they don't delay appends and live events. */
const BULK_BYTES_MIN = 8 << 10;

/** Kinds of the items that get a reply. */
const SUBMIT = 1, RELAY = 2, READ = 3, READ_AND_WATCH = 4, ASK = 5;
/** Kinds of replies: a result as nodes send it, any other value, and an error. */
const ENCODED = 6, VALUE = 7, FAILED = 8;
/** Kinds of the other items. */
const EVENT = 9, UNWATCH = 10, RAFT = 11, HEARTBEATS = 12;

/**
 * The encoder for values that only the shards of a node exchange, such as errors and histograms.
 */
const values = new Encoder({ structuredClone: true, useRecords: false });
/** The result of a call at shutdown if the call was never sent, or changes nothing. */
const STOPPING: Unavailable = { unavailable: "stopping" };

/** Sends the reply to another node's call. It must use the bytes before it returns. */
export type Respond = (bytes: Uint8Array) => void;

/** A call that is waiting for its reply. */
interface Pending {
  readonly kind: number;
  readonly resolve: (value: never) => void;
  readonly reject: ((reason: unknown) => void) | undefined;
  /** The result if the connection closes after the call was sent. */
  readonly atClose: Unavailable;
  /** How many parcels were sent before the one with this call. */
  readonly parcel: number;
}

/** The groups of a shard, as the other shards ask for them. */
export interface ServedGroups extends GroupAccess {
  /** Handles a question on this shard, even if another shard owns the group that it names. */
  readonly handle: GroupAccess["ask"];
  /** Handles another node's SUBMIT or QUESTION call. */
  serve(kind: number, bytes: Uint8Array, respond: Respond): void;
}

/** One end of the connection between two shards of a node. */
export class Mailbox {
  readonly #line: Line;
  readonly #shard: Shard;
  readonly #groups: ServedGroups;
  readonly #defer: (callback: () => void) => void;
  readonly #pending = new CallTable<Pending>();
  /** This side's watches. */
  readonly #watchers = new CallTable<Watcher>();
  readonly #watchIds = new WeakMap<Watcher, number>();
  /** The watches that this side serves for the other shard, by their ids there. */
  readonly #servedWatches = new Map<number, Watcher>();
  /** Calls are kept apart from replies, because `close()` still sends replies, but no calls. */
  readonly #calls = new Parcel();
  readonly #replies = new Parcel();
  #parcelsSent = 0;
  /** Bytes of read results in the next parcel. */
  #readBytes = 0;
  #scheduled = false;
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
    line.receive((parcel) => openParcel(parcel, this.#receive));
  }

  /** Number of calls that the other side has not replied to. */
  get waiting(): number {
    return this.#pending.size;
  }

  /** Proposes a command to a group of the other shard. Calls `done` once. */
  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    if (this.#closed) return done(STOPPING);
    const data = bodyOf(command)?.data, head = encodeHeader(command, 0);
    this.#send(SUBMIT, this.#expect(SUBMIT, UNKNOWN, done), group, head, data && [data]);
  }

  /** Passes another node's SUBMIT or QUESTION call on, and its reply back. Decodes neither. */
  relay(kind: number, bytes: Uint8Array, respond: Respond): void {
    if (this.#closed) return respond(encodeResult(STOPPING));
    this.#send(RELAY, this.#expect(RELAY, UNKNOWN, respond), kind, bytes);
  }

  /** Reads one stream of a group of the other shard. */
  read(group: number, request: ReadRequest): Promise<ReadResult> {
    return this.#call(READ, group, request);
  }

  /** Reads one stream, and begins to watch it if the result says so. */
  async readAndWatch(group: number, request: ReadRequest, watcher: Watcher): Promise<ReadResult> {
    const watch = this.#watchers.add(watcher);
    let result: ReadResult = STOPPING;
    try {
      return result = await this.#call(READ_AND_WATCH, group, { request, watch });
    } finally {
      if ("isWatched" in result) this.#watchIds.set(watcher, watch);
      else this.#watchers.take(watch);
    }
  }

  /** Passes a question to the other shard. */
  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): Promise<ResultOf<Q> | Unavailable> {
    const atClose = questionOf(question)?.changes ? UNKNOWN : STOPPING;
    return this.#call(ASK, group, { question, fields }, atClose);
  }

  /** Stops watching a stream through the other shard. */
  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    const watch = this.#watchIds.get(watcher);
    if (watch === undefined || this.#watchers.take(watch) === undefined) return;
    this.#send(UNWATCH, watch, group, values.encode(key));
  }

  /** Forwards a Raft message from another node to the group's shard. */
  passRaft(from: MemberId, item: WireItem): void {
    this.#send(RAFT, 0, item.group, values.encode(from), [item]);
  }

  /** Forwards heartbeats of many groups, or the reply to them, from another node. */
  passHeartbeats(kind: number, from: MemberId, bytes: Uint8Array): void {
    this.#send(HEARTBEATS, 0, kind, values.encode(from), [sliceOf(bytes)]);
  }

  /** Closes the connection. Replies that are ready are still sent, calls are not. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#replies.length > 0) this.#line.send([this.#replies.take()]);
    this.#line.close();
    for (const { kind, resolve, atClose, parcel } of this.#pending.takeAll()) {
      const result = parcel === this.#parcelsSent ? STOPPING : atClose;
      resolve((kind === RELAY ? encodeResult(result) : result) as never);
    }
  }

  #call<T>(
    kind: number,
    group: number,
    value: unknown,
    atClose = STOPPING,
  ): Promise<T | Unavailable> {
    if (this.#closed) return Promise.resolve(STOPPING);
    const head = values.encode(value);
    return new Promise((resolve, reject) => {
      this.#send(kind, this.#expect(kind, atClose, resolve, reject), group, head);
    });
  }

  /** Returns the id for a call, whose reply goes to `resolve`. */
  #expect(
    kind: number,
    atClose: Unavailable,
    resolve: Pending["resolve"],
    reject?: Pending["reject"],
  ): number {
    return this.#pending.add({ kind, resolve, reject, atClose, parcel: this.#parcelsSent });
  }

  #send(kind: number, id: number, group: number, head: Uint8Array, body?: readonly Slice[]): void {
    if (this.#closed) return;
    this.#calls.add(kind, id, group, head, body);
    this.#schedule();
  }

  /** Later replies and events can overtake a large reply. Events keep their order. */
  #reply(kind: number, id: number, head: Uint8Array, body?: readonly Slice[]): void {
    if (this.#closed) return;
    const isBulk = kind !== EVENT &&
      head.length + (body ? bytesOfSlices(body) : 0) >= BULK_BYTES_MIN;
    if (isBulk) this.#line.sendBulk(parcelOf(kind, id, head, body));
    else this.#replies.add(kind, id, 0, head, body);
    this.#schedule();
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
    this.#parcelsSent++;
  };

  readonly #receive = (item: Item): void => {
    const { kind, id, group, parcel, headAt, bodyAt, end } = item;
    const shard = this.#shard, groups = this.#groups;
    switch (kind) {
      case SUBMIT: {
        const { command } = decode({ bytes: parcel }, headAt, end);
        return groups.propose(
          group,
          command,
          (result) => this.#reply(ENCODED, id, encodeResult(result)),
        );
      }
      case RELAY:
        return groups.serve(
          group,
          parcel.subarray(headAt, end),
          (bytes) => this.#reply(ENCODED, id, bytes),
        );
      case READ: {
        const request = valueOf<ReadRequest>(item);
        return this.#when(
          id,
          groups.read(group, request),
          (result) => this.#replyToRead(id, result, request),
        );
      }
      case READ_AND_WATCH:
        return this.#serveWatch(id, group, valueOf(item));
      case ASK: {
        const { question, fields } = valueOf<{ question: QuestionName; fields: never }>(item);
        const result = groups.handle(group, question, fields);
        return this.#when(id, result, (value) => this.#reply(VALUE, id, values.encode(value)));
      }
      case ENCODED: {
        const pending = this.#pending.take(id), bytes = parcel.subarray(headAt, end);
        return pending?.resolve((pending.kind === RELAY ? bytes : decodeResult(bytes)) as never);
      }
      case VALUE: {
        const value = valueOf<{ plan: { slices?: Slice[] | undefined } }>(item);
        if (item.hasBody) value.plan.slices = slicesOf(item);
        return this.#pending.take(id)?.resolve(value as never);
      }
      case FAILED:
        return this.#pending.take(id)?.reject?.(valueOf(item));
      case EVENT: {
        const event = eventOf(item);
        return (event.ended ? this.#watchers.take(id) : this.#watchers.get(id))?.(event);
      }
      case UNWATCH: {
        const watcher = this.#servedWatches.get(id);
        this.#servedWatches.delete(id);
        return watcher && groups.unwatch(group, valueOf(item), watcher);
      }
      case RAFT:
        return shard.step(wholeItem(group, parcel.slice(bodyAt, end)), valueOf(item));
      case HEARTBEATS:
        return void shard.receiveHeartbeats(group, valueOf(item), parcel.subarray(bodyAt, end));
    }
  };

  /** Passes a result to `reply` once it is known, or sends its error to the calling shard. */
  #when<T>(id: number, result: T | Promise<T>, reply: (value: T) => void): void {
    if (!(result instanceof Promise)) return reply(result);
    result.then(reply).catch((reason) => this.#reply(FAILED, id, values.encode(reason)));
  }

  #replyToRead(id: number, result: ReadResult, { room }: ReadRequest): void {
    if (!("plan" in result)) return this.#reply(VALUE, id, values.encode(result));
    const { slices, from, next, source } = result.plan;
    const isParcelFull = room !== undefined && this.#readBytes >= READ_BYTES_MAX;
    const fits = !isParcelFull && fitsRoom(room, READ_SOURCE.replica, next - from, this.#readBytes);
    // Bytes with a source were only fetched because they fit, and would have to be fetched again.
    const body = fits || source !== undefined ? slices : cutSlices(slices, SMALL_READ_BYTES);
    this.#readBytes += bytesOfSlices(body);
    const head = values.encode({ ...result, plan: { ...headOf(result.plan), source } });
    this.#reply(VALUE, id, head, body);
  }

  #serveWatch(
    id: number,
    group: number,
    { request, watch }: { request: ReadRequest; watch: number },
  ): void {
    const watcher: Watcher = (event) => {
      if (event.ended) this.#servedWatches.delete(watch);
      this.#reply(EVENT, watch, headOfEvent(event), event.slices);
    };
    this.#servedWatches.set(watch, watcher);
    this.#when(id, this.#groups.read(group, request, watcher), (result) => {
      if (!("isWatched" in result)) this.#servedWatches.delete(watch);
      this.#replyToRead(id, result, request);
    });
  }
}

/** Decodes an item's head. Another shard has sent it, so it needs no check. */
function valueOf<T>({ parcel, headAt, bodyAt }: Item): T {
  return decodeCbor(parcel.subarray(headAt, bodyAt)) as T;
}
