import { encode as encodeCbor } from "cbor-x/encode";
import type { Entry, MemberId, Membership } from "../raft/mod.ts";
import type { EntryCopier } from "../storage/journal/entry_copier.ts";
import { type RecordLog, ROOM_BEFORE, type StoredEntry } from "../storage/types.ts";
import {
  bodyOf,
  carriesObject,
  type Command,
  decode,
  decodeCbor,
  encodeHeader,
  type Outcome,
  type Slice,
  sliceOf,
} from "../stream/mod.ts";
import type { CommandResult } from "./results.ts";

/**
 * The body of a command that isn't in the log yet, in memory that the log can use as it is: there is
 * room for the rest of the entry before it, and {@linkcode ROOM_AFTER} zeros after it.
 */
export interface EarlyBody {
  /** The node that sent the body. */
  readonly node: number;
  readonly id: number;
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * On the leader: a body that was sent to members ahead of its command. The leader omits it when it
 * sends the log entry to a member that already has it.
 */
export interface SharedBody extends EarlyBody {
  /** Other members that have the body, but haven't been sent the entry yet. */
  readonly receivedBy: Set<MemberId>;
}

/**
 * Joins the beginning of a command (`head`) with its body, which arrived earlier. Writes `head`
 * into the free space before the body, or copies both if that space is too small.
 */
export function joinBody(
  head: Uint8Array,
  { bytes, start, end }: EarlyBody,
): { readonly space: Slice; readonly isOwn: boolean } {
  const from = start - head.length;
  if (from >= ROOM_BEFORE) {
    bytes.set(head, from);
    return { space: { slab: { bytes }, start: from, end }, isOwn: true };
  }
  const copy = new Uint8Array(head.length + end - start);
  copy.set(head);
  copy.set(bytes.subarray(start, end), head.length);
  return { space: sliceOf(copy), isOwn: false };
}

/**
 * The content of a log entry. Streams refer to the same buffer (a "slab") for their hot data,
 * instead of copying it.
 */
export interface CommandPayload {
  /** Where the encoded bytes are. */
  space: Slice;
  /** Encoded size, in bytes. */
  readonly length: number;
  /** Group time at which the leader proposed it, in ms; -1 until it is decoded. */
  stampMs: number;
  /** The decoded command. Cached from its proposal or decoding until it is applied. */
  command: Command | undefined;
  /** Whether `space` points into this node's log, rather than into a received message. */
  isPlaced: boolean;
  /** Whether the log can adopt the memory of `space` instead of copying it. */
  readonly isOwn?: boolean;
  /**
   * The command's body, if it was sent to other members before the command itself. Only set on
   * the leader.
   */
  readonly sharedBody?: SharedBody | undefined;
}

/** A payload that has not been decoded yet. */
export function encodedPayload(space: Slice, isPlaced: boolean, isOwn = false): CommandPayload {
  const length = space.end - space.start;
  return { space, length, stampMs: -1, command: undefined, isPlaced, isOwn };
}

/** The command, decoded on first use. @throws Error if this release doesn't know its version */
export function commandOf(payload: CommandPayload): Command {
  if (payload.command !== undefined) return payload.command;
  const { slab, start, end } = payload.space;
  const { command, stampMs } = decode(slab, start, end);
  payload.stampMs = stampMs;
  return payload.command = command;
}

/** Decodes a command without caching it, because a decoded command can take much more memory. */
export function peekCommand(payload: CommandPayload): Command {
  const command = commandOf(payload);
  payload.command = undefined;
  return command;
}

/**
 * Encodes a command into the log's current batch. The body is copied once, from the request's
 * buffer to the slab, unless the log can use the memory of `sharedBody`.
 */
export function placeCommand(
  log: RecordLog,
  command: Command,
  stampMs: number,
  sharedBody?: SharedBody,
): CommandPayload {
  const header = encodeHeader(command, stampMs);
  const data = bodyOf(command)?.data;
  const length = header.length + (data === undefined ? 0 : data.end - data.start);
  const joined = sharedBody && joinBody(header, sharedBody);
  if (joined?.isOwn) {
    const space = log.reserve(length, joined.space);
    return { space, length, stampMs, command, isPlaced: true, sharedBody };
  }
  const space = log.reserve(length);
  const { bytes } = space.slab;
  bytes.set(header, space.start);
  if (data !== undefined) {
    const { slab, start, end } = data;
    const isWhole = start === 0 && end === slab.bytes.length;
    bytes.set(isWhole ? slab.bytes : slab.bytes.subarray(start, end), space.start + header.length);
  }
  return { space, length, stampMs, command, isPlaced: true, sharedBody };
}

/** Changes a command so that its body refers to the copy of these bytes in the log. */
export function adoptBody(command: Command, { slab, end }: Slice): void {
  const body = bodyOf(command);
  if (body === undefined) return;
  const start = end - (body.data.end - body.data.start);
  (body as { data: Slice }).data = { slab, start, end };
}

/**
 * Returns the command of an entry that is about to be applied, and moves the entry out of the
 * journal's slab. There, one message of a quiet group would keep a MiB of flushed data in memory.
 */
export function takeCommand(payload: CommandPayload, copier: EntryCopier): Command {
  // The log may retain the entry for a long time, but doesn't need it decoded.
  const command = peekCommand(payload);
  if (2 * payload.length < payload.space.slab.bytes.length) {
    payload.space = copier.copyPayload(payload.space, carriesObject(command));
    adoptBody(command, payload.space);
  }
  return command;
}

/** Copies an entry that was not proposed here into the log's current batch. */
export function placeEntry(log: RecordLog, group: number, entry: Entry<CommandPayload>): void {
  const bytes = bytesOf(entry);
  const own = entry.kind === "command" && entry.payload.isOwn ? entry.payload.space : undefined;
  const space = log.reserve(bytes.length, own);
  if (own === undefined) space.slab.bytes.set(bytes, space.start);
  log.sealEntry(space, group, entry.index, entry.term, entry.kind);
  if (entry.kind !== "command") return;
  entry.payload.space = space;
  entry.payload.isPlaced = true;
}

function bytesOf(entry: Entry<CommandPayload>): Uint8Array {
  if (entry.kind === "noop") return NOTHING;
  if (entry.kind === "membership") return encodeCbor(entry.membership);
  const { slab, start, end } = entry.payload.space;
  return slab.bytes.subarray(start, end);
}

const NOTHING = new Uint8Array(0);

/** Converts entries from the journal for the Raft core. */
export function toEntries(stored: readonly StoredEntry[]): Entry<CommandPayload>[] {
  return stored.map(({ index, term, kind, payload }) => {
    if (kind === "command") {
      return { index, term, kind, payload: encodedPayload(payload, true) };
    }
    if (kind === "noop") return { index, term, kind };
    const bytes = payload.slab.bytes.subarray(payload.start, payload.end);
    return { index, term, kind, membership: decodeCbor(bytes) as Membership };
  });
}

/** A command without a result after this time ends with `outcome_unknown`. */
const TIMEOUT_MS = 5_000;
/** A gap this long between two ticks means that the thread was stalled. */
const STANDSTILL_MS = 1_000;

const UNKNOWN: CommandResult = { unavailable: "outcome_unknown" };

interface Proposal {
  readonly index: number;
  readonly term: number;
  sinceMs: number;
  readonly done: (result: CommandResult) => void;
}

/**
 * Unfinished proposals of this replica, in the order of the log.
 *
 * A proposal has succeeded when its entry is applied with the term of the proposal. It has failed
 * when its index is applied with another term.
 */
export class PendingProposals {
  #pending: Proposal[] = [];
  /** The number of finished proposals at the front of `#pending`. `settle()` removes them. */
  #resolved = 0;
  #tickMs = 0;

  /** Whether all proposals have their results. */
  get isEmpty(): boolean {
    return this.#pending.length === this.#resolved;
  }

  /** Adds a proposal. */
  add(index: number, term: number, sinceMs: number, done: (result: CommandResult) => void): void {
    const last = this.#pending.at(-1);
    // Another leader has truncated our log, so this index is being reused. The old proposals'
    // outcome is unknown: a node that still has their entries may commit them.
    if (last !== undefined && last.index >= index) {
      this.#giveUp((one) => one.index >= index);
    }
    this.#pending.push({ index, term, sinceMs, done });
  }

  /** Handles an applied entry. `outcome` is undefined if it has no command. */
  applied(
    index: number,
    term: number,
    outcome: Outcome | undefined,
    leader: MemberId | undefined,
  ): void {
    const proposal = this.#pending[this.#resolved];
    if (proposal === undefined || proposal.index > index) return;
    this.#resolved++;
    if (proposal.index < index) {
      // The proposal's entry was skipped by a RaftSnapshot, so its outcome is unknown.
      proposal.done(UNKNOWN);
      return this.applied(index, term, outcome, leader);
    }
    if (proposal.term === term && outcome !== undefined) proposal.done(outcome);
    else proposal.done({ unavailable: "not_leader", leader });
  }

  /** Removes finished proposals. Call this after one or more calls of {@linkcode applied}. */
  settle(): void {
    if (this.#resolved === 0) return;
    this.#pending = this.#resolved === this.#pending.length
      ? []
      : this.#pending.slice(this.#resolved);
    this.#resolved = 0;
  }

  /**
   * Like {@linkcode expire}, but doesn't count time in which this thread was stalled, as in a long
   * garbage collection. A finished fsync or a quorum's replies may be queued right after this tick.
   */
  tick(nowMs: number): void {
    const lastMs = this.#tickMs;
    this.#tickMs = nowMs;
    if (nowMs - lastMs >= STANDSTILL_MS) {
      for (const proposal of this.#pending) {
        const stoodMs = nowMs - Math.max(lastMs, proposal.sinceMs);
        if (stoodMs >= STANDSTILL_MS) proposal.sinceMs += stoodMs;
      }
    }
    this.expire(nowMs);
  }

  /** Fails the proposals that have timed out with `outcome_unknown`. */
  expire(nowMs: number): void {
    const oldest = this.#pending[0];
    if (oldest === undefined || nowMs - oldest.sinceMs < TIMEOUT_MS) return;
    this.#giveUp((one) => nowMs - one.sinceMs >= TIMEOUT_MS);
  }

  /** Fails all proposals with `outcome_unknown`, as this node can't learn their results. */
  giveUpAll(): void {
    this.#giveUp(() => true);
  }

  #giveUp(isHopeless: (proposal: Proposal) => boolean): void {
    const pending = this.#pending.slice(this.#resolved);
    this.#resolved = 0;
    this.#pending = pending.filter((one) => !isHopeless(one));
    for (const one of pending) {
      if (!isHopeless(one)) continue;
      // mark: a proposal is given up with an unknown outcome
      one.done(UNKNOWN);
    }
  }
}
