import type { Command } from "../commands.ts";
import { smallObjectIn } from "../cold/small_objects.ts";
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

/**
 * Returns the keys of the streams that a command refers to. The compiler requires a case for every
 * type of command.
 */
function keysOf(command: Command): readonly (StreamKey | undefined)[] {
  switch (command.type) {
    case "link":
    case "delete":
    case "retain":
    case "fold":
    case "cancel_message":
    case "begin_copy":
    case "copy_step":
    case "store_state":
    case "fail_fold":
    case "retry_fold":
    case "give_up":
    case "append":
    case "reserve":
    case "unlink":
    case "forget_unlink":
    case "publish":
    case "checkpoint":
    case "drop_checkpoint":
      return [command.key, finalKeyOf(command.key)];
    case "create":
      return [command.key, finalKeyOf(command.key), command.fork?.source];
    case "subscribe":
    case "open_cursors":
      return [command.wakeStream, command.parallel?.deadLetters];
    case "relink_cursors":
      return [command.wakeStream, command.parallel?.deadLetters, ...command.links.map(keyOf)];
    case "configure":
      return [command.parallel?.deadLetters];
    case "flush":
    case "repack":
      return command.ranges.filter((range) => smallObjectIn(range) === undefined).map(keyOf);
    case "trim":
      return command.cuts.map(keyOf);
    case "ack":
      return command.acks.map(keyOf);
    case "retry":
    case "change_letters":
      return command.events.map(keyOf);
    case "touch":
    case "expire":
      return command.keys;
    case "backfill": // `prefetch()` finds its streams in the state.
    case "deliver": // Streams with scheduled messages are resident.
    case "promote": // So are those with pending snapshots.
    case "place":
    case "forget":
    case "use_version":
    case "resize":
    case "resume_copies":
    case "record_transfer":
    case "fold_bucket":
    case "settle_fold":
    case "relink":
    case "unsubscribe":
    case "settle_subscription":
    case "report_pending":
    case "report_drained":
    case "lease":
    case "close_cursors":
    case "mark_reported":
    case "offer_streams":
    case "set_signing_keys":
    case "resume":
    case "end_pauses":
    case "report_loss":
    case "condemn":
    case "intend_bucket":
    case "set_bucket":
    case "settle_bucket":
    case "stage":
      return [];
    default:
      command satisfies never;
      return [];
  }
}

function keyOf({ key }: { readonly key: StreamKey }): StreamKey {
  return key;
}
