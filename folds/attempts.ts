/**
 * Folds a batch of messages, and isolates the message that fails.
 *
 * A message only counts as failed if it fails as the first one of a new reducer. Otherwise, the
 * messages before it are folded again without it, and the caller goes on with it next time. So a
 * failure never depends on what was folded together, and never damages the state.
 *
 * @module
 */

import { messageOf } from "../io/errors.ts";
import { MESSAGE_BYTES, MESSAGE_MS, STATE_BYTES_MAX } from "./bounds.ts";
import { guarded, tookLongerThan } from "./guard.ts";
import { OutOfMemory } from "./module_reducer.ts";
import { FoldError, type Reducer, UnreadableMessage } from "./reducer.ts";
import type { FoldFailure, FoldResult } from "./types.ts";

/** How long one fold may use the worker (its turn) before other folds can run. */
const TURN_MS = 50;
/**
 * A fold's turn on the worker lasts at least this many times as long as loading its state took,
 * so that most of the time goes into folding messages.
 */
const TURN_PER_OPENING = 3;
/** The longest that one fold may use the worker at a time, even if its state loaded slowly. */
const LONG_TURN_MS = 1_000;
/**
 * The minimum time between checks of heap usage. Checking after every message would be too slow,
 * because a check takes longer than folding a small message.
 */
const HEAP_CHECK_MS = 1;
/** The timeout of `foldQuickly()`. */
const QUICK_MS = 250;
/**
 * Maximum attempts for a message that times out while other threads use the core. The time limit
 * doubles with further retries, so that the message eventually gets its CPU time.
 */
const TRIES_MAX = 5;
/**
 * A timeout is only blamed on the message if the thread really ran for more than this fraction of
 * its time limit. Otherwise, other threads were using the CPU core.
 */
const CORE_SHARE = 0.9;

/** What an attempt to fold a batch of messages needs: reducers, clocks and heap checks. */
export interface AttemptDeps {
  /** Makes a reducer that starts with the state. */
  readonly open: (state: Uint8Array) => Reducer;
  /** Caches a reducer for reuse. `state` is the reducer's current state, serialized. */
  readonly keep: (state: Uint8Array, reducer: Reducer) => void;
  /** Whether the reducers are the server's own, which get more time for a large message. */
  readonly isBuiltin?: boolean;
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number;
  /** Returns this thread's CPU time in milliseconds, or undefined if the OS doesn't report it. */
  readonly ranMs: () => number | undefined;
  /** Throws if this thread's live objects exceed its heap limit. */
  readonly checkHeap?: (() => void) | undefined;
  /** Whether the heap is almost full, including garbage. */
  readonly isHeapFull?: () => boolean;
}

/** Why an attempt to fold a batch of messages has ended early. */
interface Stop {
  readonly error: unknown;
  /** How many messages at the start of the batch to fold again; 0 if the first one failed. */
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
  surroundings: AttemptDeps,
): FoldResult {
  const bytes = surroundings.isBuiltin ? messages[0]?.length ?? 0 : 0;
  const messageMs = MESSAGE_MS * Math.max(bytes / MESSAGE_BYTES, 1);
  let count = messages.length;
  for (let tries = 1;; tries++) {
    const ran = tries > 1 ? surroundings.ranMs() : undefined;
    const limitMs = messageMs * 2 ** Math.max(tries - 2, 0);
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
        (surroundings.ranMs() ?? Infinity) - ran > messageMs * CORE_SHARE;
      if (tries === 1 || !hadCore) {
        count = 1;
        continue;
      }
    }
    // A timeout with an almost full heap is caused by garbage collection, so report it as a lack
    // of memory.
    const isFull = failure.reason === "timeout" && surroundings.isHeapFull?.() === true;
    const reason = isFull ? "out_of_memory" : failure.reason;
    const detail = failure.reason === "timeout" ? tookLongerThan(messageMs) : failure.detail;
    return { state, folded: 0, skipped: 0, failure: { reason, detail } };
  }
}

/**
 * Folds messages for one turn on the worker, without retries. Returns undefined if that fails or
 * takes longer than `QUICK_MS`.
 */
export function foldQuickly(
  state: Uint8Array,
  messages: readonly Uint8Array[],
  surroundings: AttemptDeps,
): FoldResult | undefined {
  let result: FoldResult | Stop | undefined, reusable: Reducer | undefined;
  // The time limit must not interrupt the real `keep()`, which updates the cache. So only remember
  // the reducer here, and cache it after the time-limited part.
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

/**
 * Makes one attempt to fold the messages, until all are folded or the fold's turn is over.
 *
 * @param limitMs how long the last message may run past the end of the turn; undefined if the
 *   caller enforces its own timeout
 */
function attempt(
  before: Uint8Array,
  messages: readonly Uint8Array[],
  limitMs: number | undefined,
  { open, keep, now, checkHeap }: AttemptDeps,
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
    // If all messages were folded and serializing the state failed, any of them can be the cause,
    // so retry with the first half. Otherwise, retry with the messages before the failed one.
    return { error, at: areFolded ? folded >> 1 : folded };
  }
}

/**
 * Estimates how many of the messages can be folded before the state exceeds `STATE_BYTES_MAX`.
 * `before` and `after` are the state's sizes. Returns 0 if there was only one message.
 */
function fitting(before: number, after: number, messages: number): number {
  if (messages <= 1) return 0;
  const share = (STATE_BYTES_MAX - before) / (after - before);
  return Math.min(Math.max(Math.floor(messages * share), 1), messages - 1);
}

function failureOf(error: unknown): FoldFailure {
  if (error instanceof FoldError) return error.failure;
  return { reason: "trapped", detail: messageOf(error) };
}
