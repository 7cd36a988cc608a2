/**
 * Decides which commands add long-lived state, and at which fullness a leader rejects them.
 *
 * @module
 */

import {
  type Command,
  type GroupState,
  isDraft,
  pendingOf,
  planPublish,
  POSITION_BYTES,
  replacedBy,
  servesSubscription,
  storedAppend,
} from "../../stream/mod.ts";
import { FULLNESS } from "./state_memory.ts";

/**
 * Returns how full a node's memory must be for this command to be rejected, as a fraction of the
 * limit (see {@linkcode FULLNESS}). `Infinity` if the command is never rejected.
 */
export function refusedFrom(state: GroupState, command: Command): number {
  const ifNew = (exists: boolean) => exists ? Infinity : FULLNESS.full;
  switch (command.type) {
    case "append":
      return appendRefusedFrom(state, command);
    case "create": {
      const { key, producer, fork, reservation } = command;
      // Before the background cleanup frees an abandoned path reservation, it sends a fork whose
      // source doesn't exist. That command creates no stream, so never reject it.
      if (reservation && fork && !state.streams.has(fork.source)) return Infinity;
      const stream = state.streams.get(key);
      if (stream === undefined) return ifNew(state.paths.get(key) !== undefined);
      const isKnown = producer === undefined || stream.rare?.producers?.get(producer.id);
      return isKnown ? Infinity : FULLNESS.fuller;
    }
    case "reserve":
      return ifNew(state.streams.has(command.key) || state.paths.get(command.key) !== undefined);
    case "intend_bucket":
      if (command.policy?.folder && command.policy.folderBytes) return FULLNESS.fuller;
      return ifNew(command.action !== "create" || state.buckets.get(command.bucket) !== undefined);
    case "subscribe":
      return ifNew(state.subscriptions.get(command.id) !== undefined);
    case "relink": {
      const links = state.subscriptions.get(command.id)?.links;
      const adds = command.links.some(({ key, linked }) => linked && links?.has(key) === false);
      return ifNew(command.again === true || !adds);
    }
    case "fold": {
      const own = state.streams.get(command.key)?.rare?.fold?.settings;
      return ifNew(command.settings === undefined || command.settings.fold === own?.fold);
    }
    case "fold_bucket": {
      const { settings, version, bucket } = command;
      const own = state.folds.buckets.get(bucket)?.settings;
      // A version above 0 means that the bucket's home group has already accepted this fold, so the
      // other groups must accept it, too.
      return ifNew(version > 0 || settings === undefined || settings.fold === own?.fold);
    }
    case "give_up":
      return command.place === undefined ? Infinity : FULLNESS.fullest;
    case "change_letters": {
      // Never reject retrying or discarding dead letters that the state already tracks, because
      // that is how their memory is freed.
      const adds = command.action === "replay" ||
        command.events.some(({ isTracked }) => !isTracked);
      return adds ? FULLNESS.fuller : Infinity;
    }
    case "backfill":
    case "begin_copy":
      return FULLNESS.fuller;
    case "copy_step": {
      const isFollowing = !isDraft(command.key) && state.streams.get(command.key)?.rare?.copy;
      return isFollowing || command.isExtension ? FULLNESS.fullest : FULLNESS.fuller;
    }
    case "publish": {
      // Only a pending snapshot adds memory, unless it replaces another.
      const plan = planPublish(state, command);
      const adds = "waits" in plan && plan.waits && pendingOf(plan.stream).length < 2;
      return adds ? FULLNESS.fullest : Infinity;
    }
    case "checkpoint":
      return state.streams.get(command.key)?.rare?.checkpoint ? Infinity : FULLNESS.fullest;
    case "store_state":
      return state.streams.get(command.key)?.rare?.folded ? Infinity : FULLNESS.fullest;
    default:
      return Infinity;
  }
}

type Append = Extract<Command, { type: "append" }>;

function appendRefusedFrom(state: GroupState, command: Append): number {
  const { key, body, closed, producer, input, streamSeq, later } = command;
  const stream = state.streams.get(key);
  if (stream === undefined || stream.closed || storedAppend(state, command)) return Infinity;
  if (closed && body === undefined && input === undefined) return Infinity;
  if (later !== undefined && replacedBy(state, stream, later) === undefined) return FULLNESS.full;
  // Always accept appends to a subscription's wake stream (its notifications for workers) or
  // dead-letter stream, because workers need them to catch up.
  if (later === undefined && servesSubscription(state, key)) return Infinity;
  const { rare } = stream;
  const adds = (producer !== undefined && rare?.producers?.get(producer.id) === undefined) ||
    (input !== undefined && rare?.inputs?.has(input.input) !== true) ||
    (streamSeq !== undefined && rare?.lastStreamSeq === undefined) ||
    newPositions(state, command) > 0;
  return adds ? FULLNESS.fuller : FULLNESS.fullest;
}

/**
 * Returns the bytes to reserve for a command: its scheduled message, or its new subscription
 * positions. With many subscriptions, these must be counted before the command is applied.
 */
export function reservedBytesOf(state: GroupState, command: Command): number {
  if (command.type !== "append" && command.type !== "create") return 0;
  const waiting = command.type === "append" && command.later && command.body?.data;
  if (waiting) return waiting.end - waiting.start;
  return POSITION_BYTES * newPositions(state, command);
}

function newPositions(
  { streams, cursorSets }: GroupState,
  { type, key, body }: Extract<Command, { type: "append" | "create" }>,
): number {
  if (body === undefined) return 0;
  const stream = streams.get(key);
  if (stream === undefined) return type === "create" ? cursorSets.matching(key).length : 0;
  let count = 0;
  for (const { cursors } of cursorSets.of(stream)) if (!cursors.has(stream)) count++;
  return count;
}
