/**
 * The commands for StreamSnapshots and checkpoints that need no log entry.
 *
 * Before a large snapshot is stored, a _dry run_ checks whether it could be published. That is a
 * command with neither an object nor a body.
 *
 * @module
 */

import type { Command, ObjectName } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { planCheckpoint } from "./checkpoints.ts";
import { planPublish } from "./snapshot_commands.ts";

/** The object of a dry run. No object can have its number. */
export const DRY_RUN_OBJECT: ObjectName = { number: 0, term: 0, length: 0 };

/**
 * The outcome of a dry run that passes all checks. It is also what applying one returns, because its
 * object's number is barred, and other nodes expect it on the wire.
 */
const DRY_RUN_PASSED = { ok: "condemned" } as const;

/** Whether the result of a dry run says that the snapshot can be published. */
export function hasPassedDryRun(result: object): boolean {
  return "ok" in result && result.ok === DRY_RUN_PASSED.ok;
}

/**
 * Returns the outcome of a command that would change nothing, and isn't worth a round of Raft: a dry
 * run that passes, or a small snapshot that can't be published as it is. The state must be current.
 */
export function outcomeWithoutEntry(state: GroupData, command: Command): Outcome | undefined {
  if (command.type !== "publish" && command.type !== "checkpoint") return undefined;
  if (command.object.number > 0) return undefined;
  const plan = command.type === "publish"
    ? planPublish(state, command)
    : planCheckpoint(state, command);
  if (command.body !== undefined) return "waits" in plan ? undefined : plan;
  return "waits" in plan ? DRY_RUN_PASSED : undefined;
}
