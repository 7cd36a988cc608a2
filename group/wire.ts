/**
 * Encoding of Raft messages between nodes.
 *
 * A batch is a sequence of `[group][length][message]`. A message consists of `[type][term]` and the
 * type's fields, which `#fields()` writes and `readFields()` reads. Numbers are base-128, low bits
 * first; the length is four bytes, big-endian. Sender and receiver are not included, because the
 * connection knows both. Times are rounded down to whole milliseconds, so that a lease can only end
 * too early.
 *
 * @module
 */

import { encode } from "cbor-x/encode";
import type { Entry, MemberId, Membership, Message, SnapshotMark } from "../raft/mod.ts";
import { decodeCbor, type Slab, type Slice, sliceOf } from "../stream/mod.ts";
import { type CommandPayload, type EarlyBody, encodedPayload, joinBody } from "./log_entries.ts";

/** A message of a group's Raft core. */
export type RaftMessage = Message<CommandPayload>;

/** Message types by number. They are part of the format, so only add new ones at the end. */
const MESSAGE_TYPES = [
  "pre_vote",
  "pre_vote_response",
  "vote",
  "vote_response",
  "append",
  "append_ack",
  "append_reject",
  "commit",
  "heartbeat",
  "heartbeat_response",
  "snapshot",
  "timeout_now",
  "read_index",
  "read_index_response",
  "membership_request",
  "membership_response",
  "snapshot_request",
] as const satisfies readonly RaftMessage["type"][];
const TYPE_NUMBERS = new Map(MESSAGE_TYPES.map((type, number) => [type, number]));

/** Kinds of entries by number. They are part of the format. */
const ENTRY_KINDS = {
  COMMAND: 0,
  NOOP: 1,
  MEMBERSHIP: 2,
  /** A command without its body. Only sent to members that have confirmed having the body. */
  EARLY_BODY: 3,
} as const;

/** Bodies that have arrived before their commands. */
export interface EarlyBodySource {
  /** Takes the body that `node` sent with this id. Returns undefined if it is no longer there. */
  use(node: number, id: number): EarlyBody | undefined;
}

/** The maximum size of an encoded number, in bytes. */
const NUMBER_BYTES_MAX = 8;

const FIRST_BYTES = 64 * 1024;
/** A buffer that has grown beyond this size is released after `take()`. */
const KEPT_BYTES_MAX = 1024 * 1024;

/**
 * Payloads from this size on are not copied into the buffer, because sending copies them anyway.
 */
const LARGE_BYTES = 64 * 1024;

/** A large payload that isn't copied into the buffer, and the position at which it belongs. */
interface Insert {
  readonly at: number;
  readonly bytes: Uint8Array;
}

/** Collects messages of many groups into one buffer. */
export class WireWriter {
  #bytes = new Uint8Array(FIRST_BYTES);
  #at = 0;
  #inserts: Insert[] = [];
  #insertedBytes = 0;

  /** Number of collected bytes. */
  get length(): number {
    return this.#at + this.#insertedBytes;
  }

  /**
   * Returns the collected bytes in parts, and resets the writer. The parts are valid until the next
   * call of any method.
   */
  take(): Uint8Array[] {
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { at, bytes } of this.#inserts) {
      parts.push(this.#bytes.subarray(from, at), bytes);
      from = at;
    }
    parts.push(this.#bytes.subarray(from, this.#at));
    this.#at = 0;
    this.#inserts = [];
    this.#insertedBytes = 0;
    if (this.#bytes.length > KEPT_BYTES_MAX) {
      this.#bytes = new Uint8Array(FIRST_BYTES);
    }
    return parts;
  }

  /** Adds a message of a group: `[group][length][message]`. */
  add(group: number, message: RaftMessage): void {
    this.#reserve(4 * NUMBER_BYTES_MAX);
    this.#number(group);
    // Reserve four bytes for the message's length. It is filled in once the message is written.
    const lengthAt = this.#at;
    this.#at += 4;
    const before = this.length;
    this.#fields(message);
    const length = this.length - before;
    const bytes = this.#bytes;
    bytes[lengthAt] = length >>> 24;
    bytes[lengthAt + 1] = length >>> 16;
    bytes[lengthAt + 2] = length >>> 8;
    bytes[lengthAt + 3] = length;
  }

  #payload(payload: Uint8Array): void {
    if (payload.length >= LARGE_BYTES) {
      this.#inserts.push({ at: this.#at, bytes: payload });
      this.#insertedBytes += payload.length;
      return;
    }
    this.#reserve(payload.length);
    this.#bytes.set(payload, this.#at);
    this.#at += payload.length;
  }

  #byte(value: number): void {
    this.#bytes[this.#at++] = value;
  }

  #number(value: number): void {
    const bytes = this.#bytes;
    let rest = value;
    while (rest >= 0x80) {
      bytes[this.#at++] = (rest % 0x80) | 0x80;
      rest = rest < 0x80000000 ? rest >>> 7 : Math.floor(rest / 0x80);
    }
    bytes[this.#at++] = rest;
  }

  #blob(blob: Uint8Array): void {
    this.#reserve(NUMBER_BYTES_MAX + blob.length);
    this.#number(blob.length);
    this.#bytes.set(blob, this.#at);
    this.#at += blob.length;
  }

  #reserve(length: number): void {
    const needed = this.#at + length;
    if (needed <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
  }

  #mark({ index, term, membership, terms }: SnapshotMark): void {
    this.#number(index);
    this.#number(term);
    this.#blob(encode(terms === undefined ? membership : { ...membership, terms }));
    this.#reserve(1);
  }

  #append(message: Extract<RaftMessage, { type: "append" }>): void {
    const { entries } = message;
    this.#number(message.prevIndex);
    this.#number(message.prevTerm);
    this.#number(message.commit);
    this.#number(entries.length);
    for (const entry of entries) {
      this.#reserve(2 * NUMBER_BYTES_MAX);
      this.#number(entry.term);
      if (entry.kind === "command") {
        const { space: { slab, start, end }, sharedBody } = entry.payload;
        // Omit the body if the receiver already has it, but only once: if this message is lost, the
        // retry carries the whole entry.
        const early = sharedBody?.receivedBy.delete(message.to) ? sharedBody : undefined;
        const to = early === undefined ? end : end - (early.end - early.start);
        this.#byte(early === undefined ? ENTRY_KINDS.COMMAND : ENTRY_KINDS.EARLY_BODY);
        this.#number(to - start);
        this.#payload(slab.bytes.subarray(start, to));
        if (early === undefined) continue;
        this.#reserve(3 * NUMBER_BYTES_MAX);
        this.#number(early.node);
        this.#number(early.id);
        this.#number(end - to);
      } else if (entry.kind === "noop") {
        this.#byte(ENTRY_KINDS.NOOP);
      } else {
        this.#byte(ENTRY_KINDS.MEMBERSHIP);
        this.#blob(encode(entry.membership));
      }
    }
  }

  #fields(message: RaftMessage): void {
    this.#reserve(8 * NUMBER_BYTES_MAX);
    this.#byte(TYPE_NUMBERS.get(message.type) as number); // every type has a number
    this.#number(message.term);
    switch (message.type) {
      case "pre_vote":
        this.#number(message.lastIndex);
        return this.#number(message.lastTerm);
      case "vote":
        this.#number(message.lastIndex);
        this.#number(message.lastTerm);
        return this.#byte(message.transfer ? 1 : 0);
      case "pre_vote_response":
      case "vote_response":
        return this.#byte(message.granted ? 1 : 0);
      case "append":
        return this.#append(message);
      case "append_ack":
        return this.#number(message.match);
      case "append_reject":
        this.#number(message.rejected);
        this.#number(message.hintIndex);
        return this.#number(message.hintTerm);
      case "commit":
        return this.#number(message.commit);
      case "heartbeat":
        this.#number(message.round);
        this.#number(Math.max(0, Math.floor(message.sentMs)));
        return this.#number(message.commit);
      case "heartbeat_response":
        this.#number(message.round);
        this.#number(message.sentMs);
        return this.#byte(message.full ? 1 : 0);
      case "snapshot":
        return this.#mark(message.mark);
      case "membership_response":
        this.#mark(message.mark);
        return this.#byte(message.complete ? 1 : 0);
      case "snapshot_request":
        return this.#number(message.index);
      case "membership_request":
      case "timeout_now":
        return;
      case "read_index":
        return this.#number(message.id);
      case "read_index_response":
        this.#number(message.id);
        return this.#number(message.index);
    }
  }
}

/**
 * Decodes the fields of a message. Each message is built with one object literal, because spreading
 * the common fields would double the decoding time.
 */
function readFields(
  reader: WireReader,
  type: typeof MESSAGE_TYPES[number] | undefined,
  from: MemberId,
  to: MemberId,
  term: number,
): RaftMessage | undefined {
  switch (type) {
    case "pre_vote":
      return { type, from, to, term, lastIndex: reader.number(), lastTerm: reader.number() };
    case "vote": {
      const [lastIndex, lastTerm] = [reader.number(), reader.number()];
      return { type, from, to, term, lastIndex, lastTerm, transfer: reader.byte() === 1 };
    }
    case "pre_vote_response":
    case "vote_response":
      return { type, from, to, term, granted: reader.byte() === 1 };
    case "append":
      return readAppend(reader, from, to, term);
    case "append_ack":
      return { type, from, to, term, match: reader.number() };
    case "append_reject": {
      const [rejected, hintIndex] = [reader.number(), reader.number()];
      return { type, from, to, term, rejected, hintIndex, hintTerm: reader.number() };
    }
    case "commit":
      return { type, from, to, term, commit: reader.number() };
    case "heartbeat": {
      const [round, sentMs] = [reader.number(), reader.number()];
      return { type, from, to, term, round, sentMs, commit: reader.number() };
    }
    case "heartbeat_response": {
      const [round, sentMs] = [reader.number(), reader.number()];
      return { type, from, to, term, round, sentMs, full: reader.byte() === 1 };
    }
    case "snapshot":
      return { type, from, to, term, mark: reader.mark() };
    case "membership_response":
      return { type, from, to, term, mark: reader.mark(), complete: reader.byte() === 1 };
    case "snapshot_request":
      return { type, from, to, term, index: reader.number() };
    case "membership_request":
    case "timeout_now":
      return { type, from, to, term };
    case "read_index":
      return { type, from, to, term, id: reader.number() };
    case "read_index_response":
      return { type, from, to, term, id: reader.number(), index: reader.number() };
    case undefined:
      return undefined;
  }
}

function readAppend(
  reader: WireReader,
  from: MemberId,
  to: MemberId,
  term: number,
): RaftMessage {
  const prevIndex = reader.number();
  const prevTerm = reader.number();
  const commit = reader.number();
  const count = reader.number();
  const entries: Entry<CommandPayload>[] = [];
  for (let index = prevIndex + 1; index <= prevIndex + count; index++) {
    const entry = reader.entry(index);
    // The entry refers to a body that was sent ahead, but this node no longer has that body. Drop
    // this entry and the following ones: the leader notices and resends them.
    if (entry === undefined) {
      reader.skipAll();
      break;
    }
    entries.push(entry);
  }
  return { type: "append", from, to, term, prevIndex, prevTerm, entries, commit };
}

/**
 * One group's undecoded message in a batch. It is a `Slice` rather than a `Uint8Array` view,
 * because creating a view costs as much as decoding the message.
 */
export interface WireItem extends Slice {
  readonly group: number;
}

/** Wraps `bytes`, which contain exactly one message. */
export function wholeItem(group: number, bytes: Uint8Array): WireItem {
  return { group, ...sliceOf(bytes) };
}

/** Divides a batch into its messages. @throws Error if it is malformed */
export function splitBatch(bytes: Uint8Array): WireItem[] {
  const whole = sliceOf(bytes);
  const { slab } = whole;
  const reader = new WireReader(whole);
  const items: WireItem[] = [];
  while (!reader.done) {
    const group = reader.number();
    const length = reader.fixed();
    const start = reader.skip(length);
    items.push({ group, slab, start, end: start + length });
  }
  return items;
}

/** Decodes a message. Its entries are slices of the batch. @throws Error if it is malformed */
export function readMessage(
  item: WireItem,
  from: MemberId,
  to: MemberId,
  bodies?: EarlyBodySource,
): RaftMessage {
  const reader = new WireReader(item, bodies);
  const type = MESSAGE_TYPES[reader.byte()];
  const term = reader.number();
  const message = readFields(reader, type, from, to, term);
  if (message === undefined || !reader.done) throw malformed();
  return message;
}

class WireReader {
  readonly #slab: Slab;
  readonly #bytes: Uint8Array;
  #at: number;
  readonly #end: number;
  readonly #bodies: EarlyBodySource | undefined;

  constructor({ slab, start, end }: Slice, bodies?: EarlyBodySource) {
    this.#bodies = bodies;
    this.#slab = slab;
    this.#bytes = slab.bytes;
    this.#at = start;
    this.#end = end;
  }

  get done(): boolean {
    return this.#at === this.#end;
  }

  byte(): number {
    if (this.#at >= this.#end) throw malformed();
    return this.#bytes[this.#at++] as number; // in bounds
  }

  number(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < NUMBER_BYTES_MAX; i++) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw malformed();
        return value;
      }
      scale *= 0x80;
    }
    throw malformed();
  }

  /** Reads a length of four bytes. */
  fixed(): number {
    return ((this.byte() << 24) | (this.byte() << 16) | (this.byte() << 8) | this.byte()) >>> 0;
  }

  /** Skips bytes. Returns where they begin. */
  skip(length: number): number {
    const start = this.#at;
    if (length > this.#end - start) throw malformed();
    this.#at += length;
    return start;
  }

  skipAll(): void {
    this.#at = this.#end;
  }

  mark(): SnapshotMark {
    const [index, term] = [this.number(), this.number()];
    const value = this.#blob();
    const mark = { index, term, membership: membershipOf(value) };
    const { terms } = value as Pick<SnapshotMark, "terms">;
    if (terms === undefined) return mark;
    if (!Array.isArray(terms) || !terms.every(isTerm)) throw malformed();
    return { ...mark, terms };
  }

  membership(): Membership {
    return membershipOf(this.#blob());
  }

  #blob(): unknown {
    const length = this.number();
    const start = this.skip(length);
    return decodeCbor(this.#bytes.subarray(start, start + length));
  }

  /**
   * Reads an entry. Returns undefined if the command's body was sent separately beforehand, and
   * this node no longer has that body.
   */
  entry(index: number): Entry<CommandPayload> | undefined {
    const term = this.number();
    switch (this.byte()) {
      case ENTRY_KINDS.COMMAND: {
        const length = this.number();
        const start = this.skip(length);
        const space = { slab: this.#slab, start, end: start + length };
        return { index, term, kind: "command", payload: encodedPayload(space, false) };
      }
      case ENTRY_KINDS.EARLY_BODY: {
        const length = this.number();
        const start = this.skip(length);
        const [node, id, bodyLength] = [this.number(), this.number(), this.number()];
        const body = this.#bodies?.use(node, id);
        if (body === undefined) return undefined;
        if (body.end - body.start !== bodyLength) throw malformed();
        const head = this.#bytes.subarray(start, start + length);
        const { space, isOwn } = joinBody(head, body);
        return { index, term, kind: "command", payload: encodedPayload(space, false, isOwn) };
      }
      case ENTRY_KINDS.NOOP:
        return { index, term, kind: "noop" };
      case ENTRY_KINDS.MEMBERSHIP:
        return { index, term, kind: "membership", membership: this.membership() };
      default:
        throw malformed();
    }
  }
}

/** Checks a membership from another node. */
function membershipOf(value: unknown): Membership {
  const { voters, outgoing, learners } = (value ?? {}) as Record<
    string,
    unknown
  >;
  if (!isMembers(voters) || !isMembers(outgoing) || !isMembers(learners)) {
    throw malformed();
  }
  return { voters, outgoing, learners };
}

function isTerm(value: { index?: unknown; term?: unknown } | null): boolean {
  return Number.isSafeInteger(value?.index) && Number.isSafeInteger(value?.term);
}

function isMembers(value: unknown): value is MemberId[] {
  return Array.isArray(value) && value.every((id) => typeof id === "string");
}

function malformed(): Error {
  return new Error("malformed Raft message");
}
