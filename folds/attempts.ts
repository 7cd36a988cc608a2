/**
 * Folds a few messages, and finds out which one fails.
 *
 * A message only counts as failed if it fails as the first one of a new reducer. Otherwise, the
 * messages before it are folded again without it, and the caller goes on with it next time. So a
 * failure never depends on what was folded together, and never damages the state.
 *
 * @module
 */

import { messageOf } from "../io/errors.ts";
import { MESSAGE_MS, STATE_BYTES_MAX } from "./bounds.ts";
import { guarded } from "./guard.ts";
import { OutOfMemory } from "./module_reducer.ts";
import { FoldError, type Reducer, UnreadableMessage } from "./reducer.ts";
import type { FoldFailure, FoldResult } from "./types.ts";

/** After so many milliseconds, other folds get their turn. */
const TURN_MS = 50;
/** A turn is longer if it took long to read the state, so that this isn't most of the work. */
const TURN_PER_OPENING = 3;
/** But never longer than this. */
const LONG_TURN_MS = 1_000;
/** The heap is checked this often, because that takes longer than a small message. */
const HEAP_CHECK_MS = 1;
/** A quick order is given up after this time. */
const QUICK_MS = 250;
/**
 * How often a message can time out while other threads have the core. Each further try has twice the
 * time, so that the message gets its second of CPU time in the end.
 */
const TRIES_MAX = 5;
/** A thread that was on a core for this part of the time limit has had its time. */
const CORE_SHARE = 0.9;

/** What an attempt needs from outside. */
export interface Surroundings {
  /** Makes a reducer that starts with the state. */
  readonly open: (state: Uint8Array) => Reducer;
  /** Takes a reducer whose state is now `state`. */
  readonly keep: (state: Uint8Array, reducer: Reducer) => void;
  /** Milliseconds on a clock that never goes back. */
  readonly now: () => number;
  /** Milliseconds that this thread was on a core; undefined if the system doesn't say. */
  readonly ranMs: () => number | undefined;
  /** Throws if this thread has too many objects. */
  readonly checkHeap?: (() => void) | undefined;
  /** Whether the heap is almost full, including garbage. */
  readonly isHeapFull?: () => boolean;
}

/** Why an attempt has ended early. */
interface Stop {
  readonly error: unknown;
  /** The messages before this one can be folded. */
  readonly at: number;
}

/**
 * Folds messages until its turn is over, but at least one.
 *
 * @throws OutOfMemory if the machine has no memory; the messages can be folded later
 */
export function foldSome(
  state: Uint8Array,
  messages: readonly Uint8Array[],
  surroundings: Surroundings,
): FoldResult {
  let count = messages.length;
  for (let tries = 1;; tries++) {
    const ran = tries > 1 ? surroundings.ranMs() : undefined;
    const limitMs = MESSAGE_MS * 2 ** Math.max(tries - 2, 0);
    const result = attempt(state, messages.slice(0, count), limitMs, surroundings);
    if (!("error" in result)) return result;
    const { error, at } = result;
    if (error instanceof OutOfMemory) throw error;
    if (at > 0) {
      count = at;
      tries = 0;
      continue;
    }
    if (error instanceof UnreadableMessage) return { state, folded: 1, skipped: 1 };
    const failure = failureOf(error);
    if (failure.reason === "timeout" && tries < TRIES_MAX) {
      const hadCore = ran === undefined ||
        (surroundings.ranMs() ?? Infinity) - ran > MESSAGE_MS * CORE_SHARE;
      if (tries === 1 || !hadCore) {
        count = 1;
        continue;
      }
    }
    // In a heap that is almost full, the time goes to collecting garbage.
    const isFull = failure.reason === "timeout" && surroundings.isHeapFull?.() === true;
    const reason = isFull ? "out_of_memory" : failure.reason;
    return { state, folded: 0, skipped: 0, failure: { ...failure, reason } };
  }
}

/** Like {@linkcode foldSome}, but returns undefined if anything takes long or fails. */
export function foldQuickly(
  state: Uint8Array,
  messages: readonly Uint8Array[],
  surroundings: Surroundings,
): FoldResult | undefined {
  let result: FoldResult | Stop | undefined, reusable: Reducer | undefined;
  // The time limit must not interrupt `keep()`.
  const keep = (_: Uint8Array, reducer: Reducer) => reusable = reducer;
  try {
    guarded(() => {
      result = attempt(state, messages, undefined, { ...surroundings, keep });
    }, QUICK_MS);
  } catch {
    return undefined;
  }
  if (result === undefined || "error" in result) return undefined;
  if (reusable !== undefined) surroundings.keep(result.state, reusable);
  return result;
}

/** @param limitMs the time for the last message; undefined if the caller limits the whole attempt */
function attempt(
  before: Uint8Array,
  messages: readonly Uint8Array[],
  limitMs: number | undefined,
  { open, keep, now, checkHeap }: Surroundings,
): FoldResult | Stop {
  let folded = 0, skipped = 0, areFolded = false;
  try {
    const began = now();
    const reducer = open(before);
    const opened = now();
    const turnMs = Math.min(
      Math.max(TURN_MS, (opened - began) * TURN_PER_OPENING),
      limitMs === undefined ? TURN_MS : LONG_TURN_MS,
    );
    const end = opened + turnMs;
    if (messages.length > 0) {
      const foldAll = () => {
        let nowMs = opened, checkedMs = -Infinity;
        do {
          if (!reducer.fold(messages[folded] as Uint8Array)) skipped++; // folded < messages.length
          nowMs = now();
          if (nowMs - checkedMs >= HEAP_CHECK_MS) {
            checkHeap?.();
            checkedMs = nowMs;
          }
          folded++;
        } while (folded < messages.length && nowMs < end);
      };
      if (limitMs === undefined) foldAll();
      else guarded(foldAll, turnMs + limitMs);
    }
    areFolded = true;
    const state = reducer.state();
    if (state.length > STATE_BYTES_MAX) {
      const detail = `the state has ${state.length} bytes, at most ${STATE_BYTES_MAX}`;
      const error = new FoldError("too_large", detail);
      return { error, at: fitting(before.length, state.length, folded) };
    }
    if (reducer.isReusable) keep(state, reducer);
    return { state, folded, skipped };
  } catch (error) {
    // If the state itself is wrong, any of the messages can be the reason: half of them may be right.
    return { error, at: areFolded ? folded >> 1 : folded };
  }
}

/** About how many messages fit in the state, if all of them make it too large. 0 if it is only one. */
function fitting(before: number, after: number, messages: number): number {
  if (messages <= 1) return 0;
  const share = (STATE_BYTES_MAX - before) / (after - before);
  return Math.min(Math.max(Math.floor(messages * share), 1), messages - 1);
}

function failureOf(error: unknown): FoldFailure {
  if (error instanceof FoldError) return error.failure;
  return { reason: "trapped", detail: messageOf(error) };
}
