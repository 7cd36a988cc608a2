/**
 * Delivers a stream's due messages before it is closed, because a close drops its scheduled messages.
 *
 * Those that the leader can see get `deliver` commands, which are bounded, and are refused for lack
 * of room like any other delivery. The close follows the last one in the same round of Raft. It
 * says which times are due, so that the state machine also delivers what earlier entries schedule
 * that the leader hasn't applied yet.
 *
 * @module
 */

import { type CommandResult, type Group, unknownAsNoLeader } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { COPY_INPUT } from "../../stream/copies/commands.ts";
import { type AppendStream, type Command, dueBatchOf } from "../../stream/mod.ts";

/** Times are rounded to milliseconds, which can put a message without a delay this far ahead. */
const ROUNDING_MS = 2;
/** A close fails if its stream still has due messages after this time. A retry continues there. */
export const CLOSE_MS_MAX = 10_000;

type Done = (result: CommandResult) => void;

/** Whether a command closes a stream, and isn't part of a copy, whose source decides what it has. */
export function isDeliveringClose(command: Command): command is AppendStream {
  return command.type === "append" && command.closed && command.input?.input !== COPY_INPUT;
}

/**
 * Proposes a close after the deliveries that it needs. If one of them fails, so does the close.
 *
 * @param propose proposes a command to the group, and calls back at once if it isn't admitted
 */
export function deliverAndClose(
  group: Group,
  clock: Pick<Clock, "monotonicMs">,
  close: AppendStream,
  propose: (command: Command, done: Done) => void,
  done: Done,
): void {
  const endMs = clock.monotonicMs() + CLOSE_MS_MAX;

  function attempt(): void {
    const nowMs = clock.monotonicMs();
    if (nowMs > endMs) return done({ unavailable: "overloaded" });
    const due = group.dueTimes(nowMs, ROUNDING_MS), { streams, waiting } = group.state;
    // A stream with scheduled messages is never parked.
    const stream = streams.resident.get(close.key);
    const { messages = [], hasMore = false } = stream ? dueBatchOf(waiting, stream, due) : {};
    const deliver = { type: "deliver", messages } as const;
    if (hasMore) {
      return propose(deliver, (result) => "ok" in result ? attempt() : fail(result));
    }
    // A later failure needs no check, because an entry is only applied after those before it.
    let refusal: CommandResult | undefined;
    if (messages.length > 0) propose(deliver, (result) => refusal = result);
    if (refusal !== undefined && !("ok" in refusal)) return fail(refusal);
    propose({ ...close, due }, (result) => {
      if ("ok" in result && result.ok === "unproven") attempt();
      else done(result);
    });
  }

  function fail(result: CommandResult): void {
    done(unknownAsNoLeader(result));
  }

  attempt();
}
