/**
 * Says which function applies each command for streams and buckets.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import { forgetBucketFold } from "../folds/apply.ts";
import type { GroupData } from "../group_data.ts";
import type { Handlers } from "../handlers.ts";
import type { Outcome } from "../outcomes.ts";
import { factsOf } from "../stream.ts";
import { copyText } from "../text.ts";
import { applyAppend } from "./append.ts";
import { applyIntend, applySet, applySettle } from "./bucket_commands.ts";
import { applyCheckpoint, applyDropCheckpoint } from "./checkpoints.ts";
import type { WRITE_COMMANDS } from "./commands.ts";
import { applyCreate } from "./create.ts";
import { applyDelete, applyExpire, applyTouch } from "./lifecycle.ts";
import { applyRetain, applyTrim } from "./retention.ts";
import { applyPromote, applyPublish, applyStage } from "./snapshot_commands.ts";

/** Handlers of the commands for streams, buckets, fork paths, StreamSnapshots and retention. */
export const WRITE_HANDLERS: Handlers<typeof WRITE_COMMANDS> = {
  create: applyCreate,
  append: applyAppend,
  delete: applyDelete,
  touch: applyTouch,
  expire: applyExpire,
  intend_bucket: applyIntend,
  set_bucket(state, command) {
    const outcome = applySet(state, command);
    if (state.folds.any) forgetBucketFold(state, command.bucket);
    return outcome;
  },
  settle_bucket: applySettle,
  reserve: applyReserve,
  link({ paths }, { key, token }) {
    paths.link(key, token);
    return { ok: "done" };
  },
  unlink({ paths }, { key, token }) {
    paths.unlink(key, token);
    return { ok: "done" };
  },
  forget_unlink({ paths }, { key, token }) {
    paths.forgetErrand(key, token);
    return { ok: "done" };
  },
  stage: applyStage,
  publish: applyPublish,
  promote: applyPromote,
  checkpoint: applyCheckpoint,
  drop_checkpoint: applyDropCheckpoint,
  retain: applyRetain,
  trim: applyTrim,
};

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
  // From command version 6 on, this group may have no record of the bucket. So skip the check here:
  // the group of the fork's source does it.
  const isKnown = state.commandVersion >= SINCE.lazyBuckets ||
    state.buckets.of(key)?.phase === "open";
  if (!isKnown) return { refused: "bucket_not_found" };
  state.paths.add({ key: copyText(key), target, token: state.index, deadlineMs, linked: false });
  if (state.commandVersion < SINCE.localLinks) return { ok: "reserved", token: state.index };
  return { ok: "reserved", token: state.index, isNamed: state.cursorSets.naming(key).length > 0 };
}
