import type { Unavailable } from "../../group/mod.ts";
import { type LogLine, LruCache, messageOf } from "../../io/mod.ts";
import {
  ColdError,
  type ColdObject,
  type ColdReader,
  type ColdReadOptions,
  isLoss,
  unlessAborted,
} from "../../storage/cold/mod.ts";
import { type ColdState, copySlices, type ObjectName, type Slice } from "../../stream/mod.ts";
import { RecentFailures } from "../recent_failures.ts";

/**
 * Maximum bytes of an object in one result of the `fetch` question. This is one block of the cold
 * reader.
 */
export const FETCH_BYTES_MAX = 1 << 20;
/** Minimum time between two log lines about the same object. */
const QUIET_MS = 60_000;
/** Maximum number of objects for which the time of the last log line is remembered. */
const SUBJECTS_MAX = 1_000;

/**
 * Result of a repair. `lost`: all nodes that should have the object confirm that they don't.
 * `out_of_reach`: a node that may have it could not be asked.
 */
export type RepairOutcome = "repaired" | "lost" | "out_of_reach";
/** Replaces a damaged or missing object. */
export type Repair = (object: ColdObject) => Promise<RepairOutcome>;

/** Options of {@linkcode fillFrom}. */
export interface FillOptions extends ColdReadOptions {
  /** Awaited after each part, so that other work can run. */
  readonly rest?: () => Promise<void> | undefined;
}

/** Fills `into` with bytes of an object. @throws ColdError like {@linkcode ColdReader.read} */
export async function fillFrom(
  reader: ColdReader,
  object: ColdObject,
  offset: number,
  into: Uint8Array,
  { rest, ...options }: FillOptions = {},
): Promise<void> {
  let at = 0;
  for await (const part of reader.read(object, offset, into.length, options)) {
    into.set(part, at);
    at += part.length;
    await rest?.();
  }
}

/** Calls `read`. If the object is damaged or missing, repairs it and calls `read` again. */
export async function withRepair<T>(
  repair: Repair | undefined,
  object: ColdObject,
  read: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  try {
    return await read();
  } catch (reason) {
    await repairIfDamaged(repair, object, reason, signal);
    return await read();
  }
}

/**
 * Repairs an object if `reason` says that it is damaged or missing.
 *
 * @throws `reason` if it can't be repaired, or {@linkcode OutOfReach}
 */
export async function repairIfDamaged(
  repair: Repair | undefined,
  object: ColdObject,
  reason: unknown,
  signal?: AbortSignal,
): Promise<void> {
  if (repair === undefined || !isDamage(reason)) throw reason;
  const outcome = await unlessAborted(repair(object), signal);
  if (outcome === "lost") throw reason;
  if (outcome === "out_of_reach") throw new OutOfReach(reason);
}

/**
 * Checks that an object has these bytes. @throws RangeError if it doesn't, or there are too many
 */
export function checkRange({ number, length: bytes }: ObjectName, at: number, length: number) {
  const whole = Number.isSafeInteger(at) && Number.isSafeInteger(length);
  if (whole && at >= 0 && length >= 0 && length <= FETCH_BYTES_MAX && at + length <= bytes) return;
  throw new RangeError(`bytes ${at} to ${at + length} of object ${number}, which has ${bytes}`);
}

/**
 * Whether all of an object is pinned in memory. A reader may have learned of the object from
 * another replica, while this one has only applied its first pieces.
 */
export function isPinnedWhole(state: ColdState, { number, term, length }: ObjectName): boolean {
  const record = state.objects.get(number);
  if (record?.term !== term || record.length !== length) return false;
  return state.isPinned(number) && (record.staged ?? length) === length;
}

/**
 * Returns a copy of a range of an object if the object's bytes are still kept in memory ("pinned");
 * otherwise undefined.
 */
export function pinnedRange(
  state: ColdState,
  object: ObjectName,
  at: number,
  length: number,
): Uint8Array | undefined {
  if (!isPinnedWhole(state, object)) return undefined;
  const slices: Slice[] = [];
  let from = 0;
  for (const { slab, start, end } of state.pinnedPayload(object.number)) {
    if (from >= at + length) break;
    const skipped = Math.max(0, at - from);
    const last = Math.min(end, start + at + length - from);
    if (start + skipped < last) slices.push({ slab, start: start + skipped, end: last });
    from += end - start;
  }
  return copySlices(slices);
}

/** Whether the error means a damaged or missing object, so that a retry won't help. */
export function isDamage(reason: unknown): reason is ColdError & { readonly key: string } {
  return isLoss(reason) && reason.key !== undefined;
}

/**
 * The object is damaged or missing here, and not all other nodes that should have it can be asked
 * now. It may become available again.
 */
export class OutOfReach extends ColdError {
  /** @param reason why this node's own copy can't be used */
  constructor(reason: ColdError) {
    const { store, key, kind } = reason;
    const what = kind === "not_found" ? "missing" : "damaged";
    super(
      "unavailable",
      store,
      key,
      `${what} on this node, and not every other node can be asked for a copy`,
      { cause: reason },
    );
  }
}

/** The result of a read of cold data that has failed. */
export function failureOf(reason: unknown): Unavailable {
  if (isDamage(reason)) return { unavailable: "cold_damaged", object: reason.key };
  return { unavailable: "cold_unavailable" };
}

/** Logs failed reads, with a rate limit for each object. */
export class ReadFailures {
  /** Recent read failures, for the health report. */
  readonly errors: RecentFailures = new RecentFailures();
  readonly #log: LogLine;
  /** Time of the last log line by object key (empty for the store itself). */
  readonly #loggedMs = new LruCache<number>(SUBJECTS_MAX);
  #last: { readonly text: string; readonly atMs: number } | undefined;

  constructor(log: LogLine) {
    this.#log = log;
  }

  /** Why a read failed within the last minute. */
  recent(nowMs: number): string | undefined {
    return this.#last !== undefined && nowMs - this.#last.atMs < QUIET_MS
      ? this.#last.text
      : undefined;
  }

  /**
   * Records a failed read. Logs it unless a failure of the same object, or of the store as a whole,
   * was logged recently.
   */
  report(reason: unknown, nowMs: number): void {
    const what = messageOf(reason);
    this.#last = { text: what, atMs: nowMs };
    this.errors.add(isDamage(reason) ? "cold_damaged" : "cold_unavailable", nowMs);
    const subject = isDamage(reason) ? reason.key : "";
    const loggedMs = this.#loggedMs.peek(subject);
    if (loggedMs !== undefined && nowMs - loggedMs < QUIET_MS) return;
    this.#loggedMs.set(subject, nowMs);
    if (isDamage(reason)) {
      const line = "an object in cold storage is damaged or missing, and its data cannot be read: ";
      this.#log(line + what, "error");
    } else {
      this.#log(`cannot read from cold storage: ${what}`, "warn");
    }
  }
}
