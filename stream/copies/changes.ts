/**
 * Notes what a command has changed, see `change_log.ts`. A new command doesn't compile without a
 * case here.
 *
 * @module
 */

import type { Command } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import { SUBSCRIPTIONS_CHANGE } from "./change_log.ts";

/** Records a command's changes in the change logs. Call this after the command has succeeded. */
export function noteChanges(state: GroupData, command: Command): void {
  const { settings } = state.changes;
  const note = (key: string): void => state.noteChange(state.streams.get(key));
  switch (command.type) {
    case "create":
    case "publish":
    case "retain":
    case "fold":
    case "cancel_message":
    case "give_up":
    case "begin_copy":
      return note(command.key);
    case "touch":
      return command.keys.forEach(note);
    case "ack":
      return command.acks.forEach(({ key }) => note(key));
    case "retry":
    case "change_letters":
      return command.events.forEach(({ key }) => note(key));
    case "intend_bucket":
    case "settle_bucket":
    case "settle_fold":
      return settings.note(`${command.bucket}/`, state.index);
    case "subscribe":
    case "settle_subscription":
      return settings.note(SUBSCRIPTIONS_CHANGE, state.index);
    case "append":
    case "deliver":
    case "delete":
    case "expire":
    case "backfill":
    case "copy_step":
    case "set_bucket":
    case "promote":
      return; // These note their streams themselves.
    case "trim":
    case "checkpoint":
    case "drop_checkpoint":
    case "link":
    case "place":
    case "forget":
    case "use_version":
    case "resize":
    case "resume_copies":
    case "record_transfer":
    case "fold_bucket":
    case "store_state":
    case "fail_fold":
    case "retry_fold":
    case "relink":
    case "unsubscribe":
    case "report_pending":
    case "report_drained":
    case "lease":
    case "open_cursors":
    case "close_cursors":
    case "mark_reported":
    case "offer_streams":
    case "set_signing_keys":
    case "resume":
    case "relink_cursors":
    case "end_pauses":
    case "configure":
    case "report_loss":
    case "flush":
    case "repack":
    case "condemn":
    case "reserve":
    case "unlink":
    case "forget_unlink":
    case "stage":
      return; // These don't make a standby visit anything.
    default:
      command satisfies never;
  }
}
