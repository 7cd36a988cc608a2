import type { Command } from "../commands.ts";
import { finalKeyOf } from "../copies/drafts.ts";
import type { GroupData } from "../group_data.ts";
import { nextPortion } from "../subscriptions/past.ts";
import type { StreamKey } from "../types.ts";

/**
 * Reads the rows that a command needs. A leader does this before it proposes one, because an entry that
 * can't be applied would stop a single server at every start.
 *
 * @throws TableUnreadable
 */
export function prefetch(state: GroupData, command: Command): void {
  const { streams, cursorSets } = state;
  if (command.type === "append") return void streams.has(command.key);
  const cursorSet = command.type === "backfill" ? cursorSets.get(command.id) : undefined;
  const keys = cursorSet?.past?.after === undefined
    ? keysOf(command)
    : nextPortion(state, cursorSet, cursorSet.past.after).keys;
  for (const key of keys) if (key !== undefined) streams.has(key);
}

function* keysOf(command: Command): Generator<StreamKey | undefined, void, void> {
  if ("key" in command) yield* [command.key, finalKeyOf(command.key)];
  if ("fork" in command) yield command.fork?.source;
  if ("wakeStream" in command) yield command.wakeStream;
  if ("parallel" in command) yield command.parallel?.deadLetters;
  for (const { key } of rowsOf(command)) yield key;
  if (command.type === "touch" || command.type === "expire") yield* command.keys;
}

function rowsOf(command: Command): readonly { readonly key: StreamKey }[] {
  if ("ranges" in command) return command.ranges;
  if ("cuts" in command) return command.cuts;
  if ("acks" in command) return command.acks;
  if ("events" in command) return command.events;
  return command.type === "relink_cursors" ? command.links : [];
}
