import { invariant } from "./invariant.ts";
import type { Log } from "./log/log.ts";
import type { Message } from "./messages.ts";
import type { Entry, HardState, Payload, SnapshotMark } from "./types.ts";

/** Work for the caller: what it has to store, send and apply. */
export interface Ready<P extends Payload> {
  /** Messages to send at once. A `snapshot` message asks the caller to send a RaftSnapshot. */
  readonly messages: readonly Message<P>[];
  /** Term and vote, to be written before the entries; undefined if unchanged. */
  readonly hardState: HardState | undefined;
  /** A leader's RaftSnapshot, which replaces all entries and the state. Comes before `entries`. */
  readonly snapshot: SnapshotMark | undefined;
  /** Entries to write, in order. They replace the stored log from the first one's index on. */
  readonly entries: readonly Entry<P>[];
  /** Whether there is anything to write. If false, {@linkcode Raft.stable} needn't be called. */
  readonly durable: boolean;
}

/** A batch of work (`Ready`) whose writes the caller hasn't finished yet. */
interface Outstanding<P extends Payload> extends Ready<P> {
  /** Messages to send once this `Ready` is durable. */
  readonly waiting: Message<P>[];
  /** The log is durable up to this index once the write ends. A truncation meanwhile lowers it. */
  stableTo: number;
}

/**
 * Messages to send at once, and messages that wait until log, term and vote are durable.
 *
 * Invariant: a message only waits in a batch that has something to write.
 */
export class Outbox<P extends Payload> {
  readonly #log: Log<P>;
  #now: Message<P>[] = [];
  #waiting: Message<P>[] = [];
  #hardState: HardState | undefined = undefined;
  #snapshot: SnapshotMark | undefined = undefined;
  /** The batches of work that the caller has taken, but not yet made durable, oldest first. */
  readonly #outstanding: Outstanding<P>[] = [];

  constructor(log: Log<P>) {
    this.#log = log;
  }

  /** Whether {@linkcode take} has anything to return. */
  get filled(): boolean {
    return this.#log.handed < this.#log.last || this.#now.length > 0 ||
      this.#hardState !== undefined || this.#snapshot !== undefined;
  }

  /** Sends `message` with the next `Ready`. */
  send(message: Message<P>): void {
    this.#now.push(message);
  }

  /** Sends `message` once all pending writes are durable. */
  sendWhenStable(message: Message<P>): void {
    const last = this.#outstanding.at(-1);
    if (
      this.#log.handed < this.#log.last || this.#hardState !== undefined ||
      this.#snapshot !== undefined
    ) {
      this.#waiting.push(message);
    } else if (last !== undefined) {
      last.waiting.push(message);
    } else {
      this.#now.push(message);
    }
  }

  /** Discards all unsent messages. Pending writes are not affected. */
  retract(): void {
    this.#now = [];
    this.#waiting = [];
    for (const { waiting } of this.#outstanding) waiting.length = 0;
  }

  /** Adds term and vote to the next `Ready`. */
  saveHardState(hardState: HardState): void {
    this.#hardState = hardState;
  }

  /** Adds a leader's RaftSnapshot, which replaces the log, to the next `Ready`. */
  install(mark: SnapshotMark): void {
    this.#limit(this.#log.stable);
    this.#snapshot = mark;
  }

  /**
   * Records that the log was truncated at `index`. Writes in flight contain the removed entries, so
   * their completion must not mark the log as durable from that index on.
   */
  truncated(index: number): void {
    this.#limit(index - 1);
  }

  #limit(stableTo: number): void {
    for (const batch of this.#outstanding) batch.stableTo = Math.min(batch.stableTo, stableTo);
  }

  /** Returns the messages and writes that have accumulated since the last call. */
  take(): Ready<P> {
    const log = this.#log;
    const entries = log.handed < log.last ? log.slice(log.handed + 1, log.last) : [];
    log.handed = log.last;
    const hardState = this.#hardState;
    const snapshot = this.#snapshot;
    const batch: Outstanding<P> = {
      messages: this.#now,
      hardState,
      snapshot,
      entries,
      durable: entries.length > 0 || hardState !== undefined || snapshot !== undefined,
      waiting: this.#waiting,
      stableTo: log.last,
    };
    this.#now = [];
    this.#hardState = undefined;
    this.#snapshot = undefined;
    if (batch.durable) {
      this.#waiting = [];
      this.#outstanding.push(batch);
    }
    return batch;
  }

  /** Marks the log as durable up to the end of `ready`. Returns the messages that waited for it. */
  settle(ready: Ready<P>): Message<P>[] {
    const batch = this.#outstanding.shift();
    invariant(batch !== undefined && batch === ready, "readies become stable in order");
    if (batch.stableTo > this.#log.stable) this.#log.stable = batch.stableTo;
    return batch.waiting;
  }
}
