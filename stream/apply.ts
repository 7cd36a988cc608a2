/**
 * Applies commands to the state of a group.
 *
 * @module
 */

import { applyAppend } from "./write/append.ts";
import { applyIntend, applySet, applySettle } from "./write/bucket_commands.ts";
import { applyCondemn, applyFlush, applyForget, applyRepack } from "./cold/apply.ts";
import type { Command, CommandOf } from "./commands.ts";
import { applyCreate } from "./write/create.ts";
import {
  applyFailFold,
  applyFold,
  applyFoldBucket,
  applySettleFold,
  applyStoreState,
  forgetBucketFold,
} from "./folds/apply.ts";
import type { GroupData } from "./group_data.ts";
import { applyDelete, applyExpire, applyTouch } from "./write/lifecycle.ts";
import type { Outcome } from "./outcomes.ts";
import { applyPlace } from "./placement.ts";
import { applyRetain, applyTrim } from "./write/retention.ts";
import { applyPublish, applyStage } from "./write/snapshot_commands.ts";
import { factsOf } from "./stream.ts";
import { applyBackfill } from "./subscriptions/past.ts";
import { applyEndPauses, applyGiveUp } from "./subscriptions/queue_commands.ts";
import { applyRetry } from "./subscriptions/retries.ts";
import {
  applyConfigure,
  applyLease,
  applyRelink,
  applyReportDrained,
  applyReportPending,
  applyResume,
  applySetSigningKeys,
  applySettleSubscription,
  applySubscribe,
  applyUnsubscribe,
} from "./subscriptions/subscription_commands.ts";
import {
  applyAck,
  applyCloseCursors,
  applyMarkReported,
  applyOfferStreams,
  applyOpenCursors,
  applyRelinkCursors,
} from "./subscriptions/cursor_commands.ts";
import { copyText } from "./text.ts";

/** Applies a command. The index and the time of the state must already be those of its entry. */
export function applyCommand(state: GroupData, command: Command): Outcome {
  switch (command.type) {
    case "append":
      return applyAppend(state, command);
    case "create":
      return applyCreate(state, command);
    case "delete":
      return applyDelete(state, command);
    case "touch":
      return applyTouch(state, command);
    case "expire":
      return applyExpire(state, command);
    case "intend_bucket":
      return applyIntend(state, command);
    case "set_bucket": {
      const outcome = applySet(state, command);
      if (state.folds.any) forgetBucketFold(state, command.bucket);
      return outcome;
    }
    case "settle_bucket":
      return applySettle(state, command);
    case "reserve":
      return applyReserve(state, command);
    case "link":
      state.paths.link(command.key, command.token);
      return { ok: "done" };
    case "unlink":
      state.paths.unlink(command.key, command.token);
      return { ok: "done" };
    case "forget_unlink":
      state.paths.forgetErrand(command.key, command.token);
      return { ok: "done" };
    case "flush":
      return applyFlush(state, command);
    case "repack":
      return applyRepack(state, command);
    case "condemn":
      return applyCondemn(state, command);
    case "forget":
      return applyForget(state, command);
    case "stage":
      return applyStage(state, command);
    case "publish":
      return applyPublish(state, command);
    case "subscribe":
      return applySubscribe(state, command);
    case "relink":
      return applyRelink(state, command);
    case "unsubscribe":
      return applyUnsubscribe(state, command);
    case "settle_subscription":
      return applySettleSubscription(state, command);
    case "report_pending":
      return applyReportPending(state, command);
    case "report_drained":
      return applyReportDrained(state, command);
    case "lease":
      return applyLease(state, command);
    case "open_cursors":
      return applyOpenCursors(state, command);
    case "relink_cursors":
      return applyRelinkCursors(state, command);
    case "close_cursors":
      return applyCloseCursors(state, command);
    case "mark_reported":
      return applyMarkReported(state, command);
    case "offer_streams":
      return applyOfferStreams(state, command);
    case "ack":
      return applyAck(state, command);
    case "set_signing_keys":
      return applySetSigningKeys(state, command);
    case "resume":
      return applyResume(state, command);
    case "fold":
      return applyFold(state, command);
    case "fold_bucket":
      return applyFoldBucket(state, command);
    case "settle_fold":
      return applySettleFold(state, command);
    case "store_state":
      return applyStoreState(state, command);
    case "fail_fold":
      return applyFailFold(state, command);
    case "place":
      return applyPlace(state, command);
    case "configure":
      return applyConfigure(state, command);
    case "backfill":
      return applyBackfill(state, command);
    case "retry":
      return applyRetry(state, command);
    case "end_pauses":
      return applyEndPauses(state, command);
    case "give_up":
      return applyGiveUp(state, command);
    case "retain":
      return applyRetain(state, command);
    case "trim":
      return applyTrim(state, command);
    case "use_version":
      // The leader may not know that an earlier leader has already written the same command.
      state.commandVersion = Math.max(state.commandVersion, command.version);
      return { ok: "done" };
  }
}

/** In the home group of a fork: reserves the path. The entry's index becomes the token. */
function applyReserve(state: GroupData, command: CommandOf<"reserve">): Outcome {
  const { key, target, deadlineMs } = command;
  const stream = state.streams.get(key);
  if (stream !== undefined) {
    return stream.softDeleted
      ? { refused: "stream_exists" }
      : { refused: "stream_exists", facts: factsOf(stream) };
  }
  const path = state.paths.get(key);
  if (path !== undefined) {
    return path.linked ? state.absentOutcome(key) : { refused: "path_reserved" };
  }
  // From command version 6 on, the group may not know the bucket. That of the source decides.
  const isKnown = state.commandVersion >= 6 || state.buckets.of(key)?.phase === "open";
  if (!isKnown) return { refused: "bucket_not_found" };
  state.paths.add({ key: copyText(key), target, token: state.index, deadlineMs, linked: false });
  if (state.commandVersion < 6) return { ok: "reserved", token: state.index };
  return { ok: "reserved", token: state.index, isNamed: state.cursorSets.naming(key).length > 0 };
}
