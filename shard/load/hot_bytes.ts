import type { LogLine } from "../../io/mod.ts";
import type { Command } from "../../stream/mod.ts";
import type { HotPool } from "./hot_pool.ts";

/**
 * Followers accept this much more than leaders. With the same limit for all, no majority could
 * accept the entries that free memory.
 */
const RESERVE = 1 / 4;
/** Above this fraction of the limit, everything that can be flushed is flushed. */
export const FLUSH_FROM: number = 1 / 2;
/** Below this fraction of the limit, a full shard is logged as having room again. */
const ROOM_AGAIN = 7 / 8;

/** Bytes of streams in a shard's memory, and their limit. */
export class HotBytes {
  /** The limit at the last check. */
  bytesMax: number;
  /** Bytes at the last check. */
  bytes = 0;
  /**
   * Bytes of log entries that aren't applied yet. They stay in memory even if their requests time
   * out. Followers don't count them, because it can take a further entry to commit them.
   */
  unappliedBytes = 0;
  /** How many requests were refused because of the limit. */
  refused = 0;
  readonly #bytesMax: number;
  readonly #log: LogLine;
  readonly #pool: HotPool | undefined;
  /** How much of the limit applied at the last check, from 0 to 1. */
  #part = 1;
  #warned = false;
  /** Bytes of the small objects that were admitted since the last check. */
  #admittedBytes = 0;

  /** @param pool lowers the limit while other owners have much hot data */
  constructor(bytesMax: number, log: LogLine, pool?: HotPool) {
    this.bytesMax = this.#bytesMax = bytesMax;
    this.#log = log;
    this.#pool = pool;
  }

  /** The limit if all owners are equally busy. */
  get evenBytes(): number {
    return (this.#pool?.evenBytes ?? this.#bytesMax) * this.#part;
  }

  /** The limit for a StreamSnapshot with this many bytes in memory; undefined for a new one. */
  snapshotBytesMax(stagedBytes: number | undefined): number {
    const pool = this.#pool;
    if (pool === undefined || stagedBytes === undefined) return this.bytesMax;
    return Math.min(this.bytesMax, pool.leftBytes(this.#part) - pool.promisedBytes(stagedBytes));
  }

  /** Whether this node refuses commands that add data to the groups that it leads. */
  get overloaded(): boolean {
    return this.bytes + this.unappliedBytes > this.bytesMax;
  }

  /**
   * Admits a small object that adds this many bytes, unless they would take the half of the limit
   * that is kept for appends (see `small_objects.ts`).
   *
   * @param storedBytes the part of `bytes` that is in a store in memory, and that no flush frees
   */
  admitsSmallObject(bytes: number, storedBytes: number): boolean {
    const usedBytes = this.bytes + this.unappliedBytes + this.#admittedBytes;
    if (usedBytes - storedBytes > this.bytesMax * FLUSH_FROM || usedBytes > this.bytesMax) {
      return false;
    }
    this.#admittedBytes += bytes;
    return true;
  }

  /**
   * Whether this node stops accepting entries from other leaders. This uses the unscaled limit, so
   * that a growing state can't block the deletes that would free memory.
   */
  get full(): boolean {
    return this.bytes > this.#limitAt(1 + RESERVE);
  }

  /** Sets the current number of bytes. @param part how much of the limit applies, from 0 to 1 */
  observe(appliedBytes: number, part = 1, unappliedBytes = 0): void {
    this.#part = part;
    this.bytesMax = Math.floor(this.#limitAt(part));
    this.bytes = appliedBytes;
    this.#admittedBytes = 0;
    this.unappliedBytes = unappliedBytes;
    const bytes = appliedBytes + unappliedBytes;
    if (this.#warned ? bytes > this.bytesMax * ROOM_AGAIN : bytes <= this.bytesMax) return;
    this.#warned = !this.#warned;
    this.#log(
      this.#warned
        ? `memory almost full: ${bytes} bytes of stream data, the limit is ${this.bytesMax}; this ` +
          "node refuses writes"
        : `memory has room again: ${bytes} bytes of stream data; this node accepts writes`,
      this.#warned ? "warn" : "info",
    );
  }

  #limitAt(part: number): number {
    return Math.min(this.#bytesMax * part, this.#pool?.leftBytes(part) ?? Infinity);
  }
}

/** Whether the command adds data to a group's streams. */
export function addsBytes(command: Command): boolean {
  switch (command.type) {
    case "create":
    case "deliver":
    case "copy_step":
      return true;
    case "append":
    case "stage":
      return command.body !== undefined;
    default:
      return false;
  }
}
