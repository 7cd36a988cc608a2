/**
 * Publishes a draft under its final key, replacing any stream that has this key.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import { changeFold } from "../folds/spare_states.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import {
  pendingOf,
  rareOf,
  RareParts,
  refuse,
  retentionOf,
  type Stream,
  updateSize,
} from "../stream.ts";
import { copyText } from "../text.ts";
import { deadlineOf } from "../write/deadlines.ts";
import { setRetention } from "../write/retention.ts";
import { hasOpenJobs } from "./cursors.ts";
import { finalKeyOf } from "./drafts.ts";
import type { Publication } from "./manifest.ts";

/**
 * Returns a text that changes with what clients can change in a stream without writing to it: its
 * limits, its fold, its snapshots, and whether it has open jobs. Log entries contain this text, so
 * its form must not change.
 */
export function fingerprintOf(state: GroupData, stream: Stream): string {
  const { retention: own, snapshot } = stream.rare ?? {};
  return [
    ...[own, retentionOf(stream)].flatMap((limits) => [limits?.maxAgeSeconds, limits?.maxBytes]),
    state.folds.of(stream)?.version,
    // A snapshot that names a fold is that fold's work, which the copy repeats.
    snapshot?.fold === undefined ? snapshot?.number : undefined,
    pendingOf(stream).at(-1)?.number,
    hasOpenJobs(state, stream),
  ].join();
}

/**
 * Checks whether a finished draft may take its final path. Returns a refusal if the stream at that
 * path isn't the expected one, or can't be replaced.
 */
export function refusePublication(
  state: GroupData,
  draft: Stream,
  { replaces }: Publication,
): Outcome | undefined {
  const { streams, paths, commandVersion } = state;
  const key = finalKeyOf(draft.key), old = streams.get(key);
  // Never replace a fork, because its path can belong to another group. Never replace a stream that
  // has forks, because they need its data.
  if (paths.get(key) || old?.rare?.fork || old?.rare?.forks) return { refused: "stream_exists" };
  if (old === undefined) return replaces && { refused: "stream_not_found" };
  if (old.incarnation !== replaces?.incarnation) return refuse("incarnation_mismatch", old);
  const seen = commandVersion >= SINCE.checkedSwaps ? replaces.fingerprint : undefined;
  const isSame = old.tail === replaces.tail && old.lastWriteAtMs === replaces.written_ms &&
    (seen === undefined || seen === fingerprintOf(state, old));
  return isSame ? undefined : refuse("offset_mismatch", old);
}

/**
 * Makes a finished draft visible at its final path. This creates a new `Stream` instead of renaming
 * the draft, because streams must stay ordered by their creation indexes.
 */
export function publish(state: GroupData, draft: Stream, publication: Publication): Stream {
  const { ttl, expires_ms, max_age: maxAgeSeconds, max_bytes: maxBytes } = publication;
  const key = copyText(finalKeyOf(draft.key)), old = state.streams.get(key);
  if (old !== undefined) state.endStream(old);
  const stream = state.addStream(key, draft.bucket, state.index, draft.type.text, state.stampMs);
  const rare = stream.rare = rareOf(draft), { ttlSeconds, queuedMs } = rare;
  // The new stream has taken over the draft's `rare` fields. But the draft stays in the deadline
  // queue for now, so give it back the fields that the queue sorts by.
  draft.rare = Object.assign(new RareParts(), { ttlSeconds, queuedMs });
  moveMessages(state, draft, stream);
  if (state.folds.own.delete(draft)) state.folds.own.add(stream);
  state.endStream(draft);

  rare.ttlSeconds = ttl;
  rare.hasDefaultTtl = ttl !== undefined && publication.has_default_ttl || undefined;
  rare.expiresAtMs = expires_ms;
  rare.touchedMs = ttl === undefined ? 0 : state.stampMs;
  if (deadlineOf(rare) < Infinity) state.deadlines.add(stream);
  if (maxAgeSeconds || maxBytes) setRetention(state, stream, { maxAgeSeconds, maxBytes });
  changeFold(state, stream, rare.fold?.settings.fold);
  return stream;
}

function moveMessages(state: GroupData, draft: Stream, stream: Stream): void {
  const log = stream.log = draft.log;
  draft.log = undefined;
  stream.tail = draft.tail;
  stream.closed = draft.closed;
  updateSize(stream);
  state.cold.hot.remove(draft);
  if (log?.chunks) state.cold.hot.add(stream, state.stampMs);
  for (const message of [...state.waiting.of(draft)]) {
    state.waiting.add({ ...message, stream }, true);
  }
}
