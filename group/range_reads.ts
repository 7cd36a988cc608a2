/**
 * A range read returns a stream's messages in stretches, even if they are trimmed meanwhile. The
 * route `/bootstrap`, multipart reads, folds and dead letters use it. Its questions, their field
 * `bootstrap`, its option, its metric and its messages are named after that route.
 *
 * @module
 */

import type { LogLine, Random } from "../io/mod.ts";
import { Allowance, type SharedLimit } from "../io/shared_limit.ts";
import {
  type Command,
  type CommandOf,
  type Gaps,
  type GroupState,
  type HotMessages,
  type MessagePlan,
  type ObjectName,
  type Outcome,
  pendingBeforeCut,
  positionAt,
  type PublishSnapshot,
  type StoreState,
  type StreamFacts,
  type StreamKey,
  type TimeEnds,
  type TrimStreams,
} from "../stream/mod.ts";
import type { ReadResult, Unavailable } from "./results.ts";

/** Maximum duration of a range read. Default of `--bootstrap-max-age`. */
export const RANGE_READ_AGE_MS_MAX = 60 * 60 * 1000;
/**
 * A range read that isn't used for this long has been abandoned. Its response renews it for as
 * long as the client is connected.
 */
const IDLE_MS = 60_000;

type TrimmingCommand = PublishSnapshot | StoreState | TrimStreams | CommandOf<"promote">;

/** Limits of range reads. */
export interface RangeReadBounds {
  /**
   * The memory budget for messages that were trimmed from their stream, but that a range read
   * still has to return. All groups of a shard share it.
   */
  readonly kept: KeptBytes;
  /** Maximum duration of a range read, as set with `--bootstrap-max-age`. */
  readonly ageMsMax: number;
}

/** Asks for a range read of a stream. */
export interface RangeReadRequest {
  readonly key: StreamKey;
  readonly incarnation?: string;
  /** If set, only the messages between these positions are read, without the StreamSnapshot. */
  readonly part?: { readonly from: number; readonly to: number };
  /** Whether the read extends the stream's TTL. */
  readonly touch: boolean;
}

/** A StreamSnapshot at a position, and the object that has its bytes. */
export interface PublishedSnapshot {
  readonly offset: number;
  readonly contentType: string;
  readonly object: ObjectName;
}

/** A range read that has begun. */
export interface RangeReadStart {
  /** Id of the range read in its replica. */
  readonly session: number;
  /** The replica's node, if that is another one. Questions about the range read must include it. */
  readonly sessionNode?: number | undefined;
  /**
   * The stream's metadata when the range read began. The range read returns the messages from
   * `facts.earliest` to `facts.tail`, unless the request asked for only a part.
   */
  readonly facts: StreamFacts;
  readonly snapshot: PublishedSnapshot | undefined;
}

/** The result of a {@linkcode RangeReadRequest}. */
export type RangeReadResult =
  | { readonly bootstrap: RangeReadStart }
  | Exclude<ReadResult, { plan: unknown }>;

/** One stretch of a range read's messages. Its first and last message can be incomplete. */
export interface Stretch {
  /** The messages, in stored form. */
  readonly bytes: Uint8Array;
  /** For each message that ends in this stretch: the index in `bytes` at which it ends. */
  readonly ends: Uint32Array;
  readonly times: TimeEnds;
  /** Whether this is the last stretch of the range read. */
  readonly isLast: boolean;
}

/** The result if a range read was aborted before all its messages were read. */
export interface RangeReadBroken {
  /** A human-readable reason. */
  readonly broken: string;
}

/** Returns the error for a range read that can't go on. */
export function rangeReadError(failure: RangeReadBroken | Unavailable): Error {
  return new Error(
    "broken" in failure ? failure.broken : `cannot read the messages: ${failure.unavailable}`,
  );
}

/**
 * Says where the next stretch of a range read's messages is stored: in memory or in objects. Only
 * valid until the group applies its next entry.
 */
export interface StretchPlan {
  readonly session: RangeReadSession;
  readonly plan: MessagePlan;
  readonly isLast: boolean;
}

/**
 * Upper bound for the random first session id. It keeps local ids below 2^40, where the ids for
 * sessions on other nodes begin.
 */
const FIRST_SESSION_MAX = 2 ** 39;

/** The range reads of one group that this node serves. */
export class RangeReads {
  /** Range reads in progress, by id. */
  readonly sessions = new Map<number, RangeReadSession>();
  readonly #bounds: RangeReadBounds;
  #nextSession: number;

  constructor(random: Pick<Random, "next">, bounds?: RangeReadBounds) {
    // Start at a random id, so that a stale request after a restart can't hit a new session.
    this.#nextSession = 1 + Math.floor(random.next() * FIRST_SESSION_MAX);
    this.#bounds = bounds ?? { kept: new KeptBytes(), ageMsMax: RANGE_READ_AGE_MS_MAX };
  }

  /** Yields the keys of the streams whose TTL must be extended because a range read reads them. */
  *keys(): Generator<StreamKey, void, void> {
    for (const { key, broken, touch } of this.sessions.values()) {
      if (touch && broken === undefined) yield key;
    }
  }

  /** Begins a range read of an existing stream. */
  begin(
    state: GroupState,
    { key, part, touch }: Pick<RangeReadRequest, "key" | "part" | "touch">,
    facts: StreamFacts,
    nowMs: number,
  ): RangeReadResult {
    const { from, to } = part ?? { from: facts.earliest, to: facts.tail };
    if (from < facts.earliest) return { refused: "offset_trimmed", facts };
    const { kept } = this.#bounds;
    const id = this.#nextSession++;
    const session = new RangeReadSession(facts, key, nowMs, kept, touch, from, to);
    this.sessions.set(id, session);
    kept.add(session);
    const snapshot = part === undefined ? snapshotOf(state, key) : undefined;
    return { bootstrap: { session: id, facts, snapshot } };
  }

  /**
   * Plans the next stretch. Wait for the previous one before you call this again.
   *
   * @param admits returns whether there is capacity; if not, the next call returns the same plan
   */
  next(
    id: number,
    state: GroupState,
    nowMs: number,
    admits: (plan: MessagePlan) => boolean = () => true,
  ): StretchPlan | RangeReadBroken {
    const session = this.sessions.get(id);
    if (session === undefined) return { broken: "the bootstrap has ended" };
    session.usedMs = nowMs;
    const plan = session.nextStretch(state, admits);
    if (plan === undefined) return { broken: session.broken ?? "" };
    return { session, plan, isLast: plan.to === session.end };
  }

  /** Records that the client is still reading. */
  renew(id: number, nowMs: number): void {
    const session = this.sessions.get(id);
    if (session !== undefined) session.usedMs = nowMs;
  }

  /** Ends a range read, complete or not. Can be called more than once. */
  end(id: number): void {
    const session = this.sessions.get(id);
    if (session === undefined) return;
    session.abort("the bootstrap has ended");
    this.#bounds.kept.remove(session);
    this.sessions.delete(id);
  }

  /** Ends all range reads. */
  endAll(): void {
    for (const id of [...this.sessions.keys()]) this.end(id);
  }

  /** Ends range reads that have taken too long or have been abandoned. */
  tick(nowMs: number): void {
    for (const [id, session] of this.sessions) {
      if (nowMs - session.usedMs >= IDLE_MS) this.end(id);
      else if (nowMs - session.begunMs >= this.#bounds.ageMsMax) {
        session.abort("the bootstrap took longer than --bootstrap-max-age");
      }
    }
  }

  /** Whether a command may trim a stream, and so remove messages that a range read still needs. */
  areTrimmedBy(command: Command, { streams, folds }: GroupState): command is TrimmingCommand {
    if (command.type !== "store_state") {
      return command.type === "publish" || command.type === "trim" || command.type === "promote";
    }
    const stream = streams.get(command.key);
    return stream !== undefined && folds.of(stream)?.settings.trims === true;
  }

  /** Applies a command that trims a stream, and keeps the messages that range reads still need. */
  trim(
    state: GroupState,
    command: TrimmingCommand,
    index: number,
    stampMs: number,
    term?: number,
  ): Outcome {
    const undo: (() => void)[] = [];
    for (const session of this.sessions.values()) {
      const undoKeep = session.keep(state, command);
      if (undoKeep !== undefined) undo.push(undoKeep);
    }
    const outcome = state.apply(command, index, stampMs, term);
    for (const undoKeep of undo) undoKeep();
    this.#bounds.kept.enforceLimit();
    return outcome;
  }
}

function snapshotOf(state: GroupState, key: StreamKey): PublishedSnapshot | undefined {
  const snapshot = state.snapshot(key);
  if (snapshot === undefined) return undefined;
  const { offset, contentType, number, term, length } = snapshot;
  return { offset, contentType, object: { number, term, length } };
}

/** Most bytes of messages in one stretch. */
export const STRETCH_BYTES: number = 256 * 1024;
/**
 * A response holds its stretch until its client has read it. So while a shard serves more than this
 * many range reads, their stretches have only `CROWD_STRETCH_BYTES`.
 */
export const CROWD_SESSIONS = 128;
const CROWD_STRETCH_BYTES = 64 * 1024;
/** Estimated memory overhead of keeping one slice of trimmed data and its append time. */
const SLICE_OVERHEAD_BYTES = 80;

/**
 * The part of a stream that a range read still has to return. Data is looked up by its offset, so
 * it can be flushed in the meantime. Data that is trimmed in the meantime is kept.
 */
class RangeReadSession {
  /** When the session began, on the monotonic clock. */
  readonly begunMs: number;
  /** Whether the session extends the stream's TTL. */
  readonly touch: boolean;
  /** The position at which the range read ends. Later appends don't belong to it. */
  readonly end: number;
  readonly key: StreamKey;
  keptBytes = 0;
  /** When the client last used the session. */
  usedMs: number;
  /** Why the session ended early, if it did. */
  broken: string | undefined;
  #position: number;
  readonly #incarnation: string;
  readonly #gaps: Gaps;
  /** Messages that were trimmed from the stream before this range read returned them, in order. */
  #kept: MessagePlan[] = [];
  readonly #all: KeptBytes;

  constructor(
    facts: StreamFacts,
    key: StreamKey,
    begunMs: number,
    all: KeptBytes,
    touch: boolean,
    from: number,
    end: number,
  ) {
    this.begunMs = begunMs;
    this.touch = touch;
    this.end = end;
    this.key = key;
    this.usedMs = begunMs;
    this.#position = from;
    this.#incarnation = facts.incarnation;
    this.#gaps = facts.gaps;
    this.#all = all;
  }

  /**
   * Returns the next stretch, or undefined if the session has ended. The plan is valid until the
   * next `apply`. If `admits` rejects it, the next call returns it again.
   */
  nextStretch(state: GroupState, admits: (plan: MessagePlan) => boolean): MessagePlan | undefined {
    if (this.broken !== undefined) return undefined;
    const kept = this.#kept[0];
    const bytesMax = this.#all.isCrowded ? CROWD_STRETCH_BYTES : STRETCH_BYTES;
    const to = Math.min(this.end, this.#position + bytesMax);
    const plan = kept ?? this.#plan(state, this.#position, to);
    if (plan === undefined) return this.abort("the stream was deleted or trimmed");
    if (!admits(plan)) return plan;
    if (kept !== undefined) this.#release(this.#kept.splice(0, 1));
    this.#position = plan.to;
    return plan;
  }

  /**
   * Keeps the data that a command is about to trim, if any. Returns a function to call after
   * the command, which releases that data if the stream still has it.
   */
  keep(state: GroupState, command: TrimmingCommand): (() => void) | undefined {
    const limit = this.#limitOf(state, command);
    const to = Math.min(limit, this.end);
    let at = this.#kept.at(-1)?.to ?? this.#position;
    if (this.broken !== undefined || at >= to) return undefined;
    const before = this.#kept;
    const added: MessagePlan[] = [];
    while (at < to) {
      const plan = this.#plan(state, at, to);
      if (plan === undefined) break;
      added.push(plan);
      at = plan.to;
    }
    this.#count(footprintOf(added));
    this.#kept = [...before, ...added];
    const earliest = () => state.streams.peek(this.key)?.rare?.earliest ?? 0, was = earliest();
    return () => {
      if (earliest() > was) return;
      this.#kept = before;
      this.#release(added);
    };
  }

  /** Returns the position up to which a command may trim this session's stream, or 0. */
  #limitOf({ streams }: GroupState, command: TrimmingCommand): number {
    if ("cuts" in command) {
      const to = command.cuts.findLast(({ key }) => key === this.key)?.to ?? 0;
      const stream = to > 0 ? streams.resident.get(this.key) : undefined;
      return Math.max(to, (stream && pendingBeforeCut(stream, to)?.offset) ?? 0);
    }
    if (command.key !== this.key) return 0;
    return command.type === "publish" ? positionAt(this.#gaps, command.offset) : command.position;
  }

  abort(reason: string): undefined {
    this.broken ??= reason;
    this.#release(this.#kept);
    this.#kept = [];
  }

  #plan(state: GroupState, from: number, to: number): MessagePlan | undefined {
    const limit = Math.min(to, from + STRETCH_BYTES);
    const found = state.readMessages(this.key, from, limit, this.#incarnation);
    return "pieces" in found && found.to === limit ? found : undefined;
  }

  #release(plans: readonly MessagePlan[]): void {
    this.#count(-footprintOf(plans));
  }

  #count(bytes: number): void {
    this.keptBytes += bytes;
    this.#all.count(bytes);
  }
}

function hotOf(plans: readonly MessagePlan[]): HotMessages[] {
  return plans.flatMap(({ pieces }) => pieces.filter((piece) => "slices" in piece));
}

function footprintOf(plans: readonly MessagePlan[]): number {
  let bytes = 0;
  for (const { from, to, slices, ends } of hotOf(plans)) {
    bytes += to - from + ends.byteLength + SLICE_OVERHEAD_BYTES * slices.length;
  }
  return bytes;
}

/**
 * Maximum bytes of trimmed messages that a node keeps in memory for range reads that still have to
 * return them. The node's shards share this limit.
 */
export const KEPT_BYTES_MAX = 64 * 1024 * 1024;

/** Trimmed data that a shard keeps in memory for its range reads, and its limit. */
export class KeptBytes {
  /** How many range reads were ended because of the limit. */
  brokenOff = 0;
  /** All sessions, oldest first. */
  readonly #sessions = new Set<RangeReadSession>();
  readonly #log: LogLine;
  readonly #room: Allowance;

  /**
   * @param log logs a line for the operator
   * @param shared the limit for all shards together
   */
  constructor(bytesMax: number = KEPT_BYTES_MAX, log: LogLine = () => {}, shared?: SharedLimit) {
    this.#room = new Allowance(bytesMax, shared);
    this.#log = log;
  }

  /** The bytes that all sessions currently retain. */
  get bytes(): number {
    return this.#room.used;
  }

  /** The limit for `bytes` if all owners are equally busy. */
  get evenBytes(): number {
    return this.#room.assured;
  }

  /** Counts a change of what a session retains. */
  count(bytes: number): void {
    this.#room.add(bytes);
  }

  /** Whether the shard serves so many range reads that their stretches must be short. */
  get isCrowded(): boolean {
    return this.#sessions.size > CROWD_SESSIONS;
  }

  /** Registers a range read, so that the limit applies to the trimmed data that it keeps. */
  add(session: RangeReadSession): void {
    this.#sessions.add(session);
  }

  /** Removes a range read that keeps nothing any more. */
  remove(session: RangeReadSession): void {
    this.#sessions.delete(session);
  }

  /** Enforces the limit by ending the oldest range reads that retain data. */
  enforceLimit(): void {
    for (const session of this.#sessions) {
      if (this.#room.allows(0)) return;
      if (session.keptBytes === 0) continue;
      this.brokenOff++;
      this.#log(
        `ended a bootstrap early: ${this.bytes} bytes of trimmed data are in memory, the limit is ` +
          this.#room.limit,
        "warn",
      );
      session.abort("too much of the data that the bootstrap needs was trimmed");
    }
  }
}
