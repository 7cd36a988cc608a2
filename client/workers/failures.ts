/**
 * Reads what a handler has thrown, which can be anything, even something whose properties throw.
 *
 * @module
 */

import { kindOf } from "../error_kinds.ts";
import type { Answers } from "./answer.ts";
import type { Failure } from "./claim.ts";
import type { RetryLater } from "./decisions.ts";
import type { HandlerOptions } from "./handler.ts";

/** How much the server stores of the reason why an event has failed. */
const REASON_LENGTH_MAX = 1_024;
/** The pause if a handler doesn't know how long it should be. */
const PAUSE_MS = 1_000;
/** The pause for an event that this worker can't begin now. */
const POSTPONE_MS = 5_000;

/** Holds a thrown value, which can be undefined. */
export interface Thrown {
  readonly reason: unknown;
}

/** An event has failed, and the server decides about its next attempt. */
export interface EventFailure extends Thrown {
  readonly kind: "failed";
  /** What the server is told. */
  readonly report: Failure;
  /** Whether the worker has chosen what happens next, as after `RetryLater` or `GiveUp`. */
  readonly isDecided: boolean;
  /** Whether the error also ends the worker. */
  readonly isFatal?: boolean;
  /** What the handler has written for it. */
  readonly answers?: Answers | undefined;
}

/** Leaves an event waiting, without using up an attempt. */
export function postponed(reason: unknown, pauseMs = POSTPONE_MS): EventFailure {
  const report = { error: describe(reason), retry_after_ms: pauseMs, counts: false };
  return { kind: "failed", reason, report, isDecided: true };
}

/** Records why a worker ends, without using up an attempt. */
export function forbidden(reason: unknown): EventFailure {
  return { ...postponed(reason, 0), isFatal: true };
}

/** Returns what a handler wants to happen to its event, if it has said so. */
export function decisionOf(reason: unknown): Omit<Failure, "error"> | undefined {
  const kind = kindOf(reason);
  if (kind === "GiveUp") return { give_up: true };
  if (kind !== "RetryLater") return undefined;
  try {
    const { afterMs, counts } = reason as RetryLater;
    // JSON has no infinite numbers.
    const ms = Math.min(Math.max(Number(afterMs), 0), Number.MAX_SAFE_INTEGER);
    return { retry_after_ms: Number.isNaN(ms) ? PAUSE_MS : ms, counts: counts !== false };
  } catch {
    return undefined;
  }
}

/** Returns a text for operators. */
export function describe(reason: unknown): string {
  let text: string | undefined;
  try {
    text = String(reason);
    if (text === "[object Object]") text = JSON.stringify(reason);
    const cause = decisionOf(reason) && (reason as Error).cause;
    if (cause !== undefined) text += `: ${cause}`;
  } catch {
    // Not even its text can be read.
  }
  // The server refuses half a character.
  return (text ?? "an error without a text").slice(0, REASON_LENGTH_MAX).replace(
    /\p{Cs}/gu,
    "\uFFFD",
  );
}

/** Passes a problem to the program. Never throws. */
export function reportTo({ onError = console.error }: HandlerOptions, reason: unknown): void {
  const reported = (async () => await onError(reason))();
  // Some values can't even be printed.
  reported.catch(console.error).catch(() => {});
}
