import type { RaftConfig } from "../config.ts";
import type { MemberOptions } from "./api.ts";
import { type Check, fieldOf, isIdSet, isName, objectOf, optional } from "./shapes.ts";

const MIB = 1024 * 1024;

/** Maximum number of a leader's entries that are uncommitted, or not yet in its own storage. */
export const WAITING_ENTRIES_MAX = 4096;
/** A leader refuses proposals once its uncommitted or unstored commands reach this total size. */
export const WAITING_BYTES_MAX: number = 16 * MIB;

/** The options, with their defaults. */
export interface Settings<Result> extends MemberOptions<Result> {
  readonly electionTimeoutMs: number;
  readonly requestTimeoutMs: number;
  readonly snapshotAfterBytes: number;
}

const isFunction: Check = (value) => typeof value === "function";

/**
 * Returns a check that calls the option's value, and tests the result with `check`. A function that
 * throws, such as an unbound method of a clock, fails the check.
 */
function returns(check: (result: number) => boolean): Check {
  return (value) => {
    try {
      return typeof value === "function" && check(value());
    } catch {
      return false;
    }
  };
}

const POSITIVE = [
  optional((value) => Number.isFinite(value) && (value as number) > 0),
  "a positive number",
] as const;

const RULES: Record<keyof MemberOptions<unknown>, readonly [Check, string]> = {
  group: [isName, "a string that isn't empty"],
  id: [isName, "a string that isn't empty"],
  voters: [isIdSet, "an array of different ids"],
  stateMachine: [
    objectOf({ apply: isFunction, snapshot: isFunction, restore: isFunction }),
    "an object with apply(), snapshot() and restore()",
  ],
  storage: [
    objectOf({ load: isFunction, append: isFunction, replace: isFunction }),
    "an object with load(), append() and replace()",
  ],
  send: [isFunction, "a function"],
  now: [
    returns(Number.isFinite),
    "a function that needs no `this` and returns milliseconds",
  ],
  random: [
    returns((number) => number >= 0 && number < 1),
    "a function that returns a number in [0, 1)",
  ],
  electionTimeoutMs: POSITIVE,
  requestTimeoutMs: POSITIVE,
  snapshotAfterBytes: POSITIVE,
};

/**
 * Checks the options, and adds the defaults.
 *
 * @throws {TypeError} that names the wrong option
 */
export function settingsOf<Result>(options: MemberOptions<Result>): Settings<Result> {
  for (const [name, [check, expected]] of Object.entries(RULES)) {
    if (!check(fieldOf(options, name))) throw new TypeError(`raft: ${name} must be ${expected}`);
  }
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(RULES, name));
  if (unknown !== undefined) throw new TypeError(`raft: there is no option ${unknown}`);
  if (options.voters.length > 0 && !options.voters.includes(options.id)) {
    throw new TypeError(`raft: voters must include "${options.id}", or be empty to join a group`);
  }
  const {
    electionTimeoutMs = 1000,
    requestTimeoutMs = 5 * electionTimeoutMs,
    snapshotAfterBytes = 4 * MIB,
  } = options;
  return { ...options, electionTimeoutMs, requestTimeoutMs, snapshotAfterBytes };
}

/** Returns the configuration of the core, except for what comes from the storage. */
export function configOf(
  { id, now, random, electionTimeoutMs, snapshotAfterBytes }: Settings<unknown>,
): Omit<RaftConfig<string>, "hardState" | "snapshot" | "entries"> {
  return {
    id,
    nowMs: now(),
    random,
    electionTimeoutMs,
    heartbeatIntervalMs: electionTimeoutMs / 10,
    // Read leases are off, so that no guarantee depends on the caller's clock.
    readLease: false,
    isLeaseFree: true,
    leaseDriftMs: 0,
    expectsReordering: true,
    inflightEntriesMax: WAITING_ENTRIES_MAX,
    inflightBytesMax: 4 * MIB,
    messageBytesMax: MIB,
    uncommittedEntriesMax: WAITING_ENTRIES_MAX,
    uncommittedBytesMax: WAITING_BYTES_MAX,
    retainedBytesMax: snapshotAfterBytes,
    followingBytesMax: snapshotAfterBytes,
    catchUpBytesMax: 64 * MIB,
  };
}
