import {
  type CommandResult,
  isUnknown,
  type MaybePromise,
  type Unavailable,
  UNKNOWN,
} from "../../group/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import type { Command } from "../../stream/mod.ts";

/** How long a request can wait for a leader, or for a conflicting request to finish. */
export const RETRY_TIMEOUT_MS = 5_000;
/** Pause between two attempts. */
export const RETRY_PAUSE_MS = 10;

/**
 * Calls `attempt` again while `shouldRetry` returns true for its result, for up to
 * {@linkcode RETRY_TIMEOUT_MS}. Returns the last result.
 */
export async function retryWhile<T>(
  clock: Clock,
  attempt: () => Promise<T>,
  shouldRetry: (result: T) => boolean,
): Promise<T> {
  const deadline = clock.monotonicMs() + RETRY_TIMEOUT_MS;
  let result = await attempt();
  while (shouldRetry(result) && clock.monotonicMs() < deadline) {
    await pause(clock, RETRY_PAUSE_MS);
    result = await attempt();
  }
  return result;
}

/**
 * {@linkcode retryWhile} for a change. Once an attempt has had an unknown outcome, a later outage
 * can't show that the change wasn't applied, so the outcome stays unknown.
 */
export async function retryChange(
  clock: Clock,
  attempt: () => Promise<CommandResult>,
  shouldRetry: (result: CommandResult) => boolean,
): Promise<CommandResult> {
  let wasUnknown = false;
  const last = await retryWhile(clock, attempt, (result) => {
    wasUnknown ||= isUnknown(result);
    return shouldRetry(result);
  });
  return wasUnknown && "unavailable" in last ? UNKNOWN : last;
}

/**
 * Submits a command, and retries while its outcome is unknown. Only for idempotent commands: a
 * version or token must make late and repeated copies harmless.
 */
export function submitUntilKnown(
  access: Pick<GroupAccess, "submit">,
  clock: Clock,
  group: number,
  command: Command,
): Promise<CommandResult> {
  return retryChange(clock, () => access.submit(group, command), isUnknown);
}

/**
 * {@linkcode submitUntilKnown} for several groups at once. Returns their results, or why one is missing.
 *
 * @param accepted groups that have accepted their command before, and don't get it again
 */
export async function submitToGroups(
  access: Pick<GroupAccess, "submit">,
  clock: Clock,
  commands: Iterable<readonly [group: number, command: Command]>,
  accepted: Set<number> = new Set(),
): Promise<CommandResult[] | Unavailable> {
  const missing = Array.from(commands).filter(([group]) => !accepted.has(group));
  const results = await Promise.all(missing.map(async ([group, command]) => {
    const result = await submitUntilKnown(access, clock, group, command);
    if ("ok" in result) accepted.add(group);
    return result;
  }));
  const failure = results.find((result) => "unavailable" in result);
  if (failure === undefined) return results;
  return accepted.size > 0 || results.some(isUnknown) ? UNKNOWN : failure;
}

/** Resolves like `outcome`, or to undefined at `deadlineMs` of the monotonic clock. */
export function withDeadline<T>(
  clock: Clock,
  deadlineMs: number,
  outcome: MaybePromise<T>,
): MaybePromise<T | undefined> {
  if (!(outcome instanceof Promise)) return outcome;
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(deadlineMs - clock.monotonicMs(), () => resolve(undefined));
    outcome.then((value) => {
      timer.cancel();
      resolve(value);
    }, (reason) => {
      timer.cancel();
      reject(reason);
    });
  });
}
