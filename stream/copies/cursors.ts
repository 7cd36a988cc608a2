/**
 * Copies the progress of subscriptions in a stream. Open jobs may have run elsewhere since, so they
 * are _held_: the cursor set stores where they begin, and only opens a cursor on their release.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { GroupData } from "../group_data.ts";
import { earliestOf, type Stream } from "../stream.ts";
import { BEFORE_SNAPSHOT, type CursorSet, isBeforeSnapshot } from "../subscriptions/cursor_set.ts";
import { beginningFor, dropCursor } from "../subscriptions/cursor_table.ts";
import type { OpenLetter } from "../subscriptions/letters.ts";
import type { StreamKey } from "../types.ts";
import type { CopiedCursor, Manifest } from "./manifest.ts";

/**
 * For each subscription that includes a stream, returns where its unprocessed events begin, and its
 * unresolved dead letters.
 */
export function cursorsOf(
  { cursorSets }: GroupData,
  stream: Stream,
): (CopiedCursor & { readonly revision: number })[] {
  return cursorSets.of(stream).map((cursorSet) => ({
    subscription: cursorSet.id,
    revision: cursorSet.revision,
    position: positionOf(cursorSet, stream) ?? stream.tail,
    letters: Array.from(
      cursorSet.queue?.letters.of(stream) ?? [],
      ({ from, to, isRetried: retried, isReplay: replay, place: { incarnation, offset } }) => (
        { from, to, retried, replay, incarnation, offset }
      ),
    ),
    adopted: [...cursorSet.queue?.letters.adopted.get(stream) ?? []],
  })).sort((one, other) => one.subscription < other.subscription ? -1 : 1);
}

/** Whether any subscription has unprocessed events or unresolved dead letters in a stream. */
export function hasOpenJobs(state: GroupData, stream: Stream): boolean {
  return cursorsOf(state, stream)
    .some(({ position, letters }) => position < stream.tail || letters.length > 0);
}

function positionOf(cursorSet: CursorSet, stream: Stream): number | undefined {
  return cursorSet.cursors.get(stream)?.position ?? beginningFor(cursorSet, stream);
}

/**
 * Whether a copied cursor belongs to a subscription that this group doesn't have for the stream
 * yet. Copying the stream now would lose that subscription's unprocessed events.
 */
export function lacksSubscription(
  { cursorSets }: GroupData,
  key: StreamKey,
  cursors: readonly CopiedCursor[],
): boolean {
  return cursors.some(({ subscription, exact }) =>
    exact && !cursorSets.get(subscription)?.concerns(key)
  );
}

/**
 * Installs the copied cursors after a step. Subscriptions that the manifest doesn't list skip the
 * step's messages, unless `wakes` is set.
 *
 * @param from position of the first message that subscriptions haven't seen
 * @param isNew whether they haven't seen the stream at all, and so not its snapshot either
 */
export function installCursors(
  state: GroupData,
  stream: Stream,
  from: number,
  { cursors = [], wakes = false, live = false }: Manifest,
  isNew: boolean,
): void {
  const { cursorSets, index, stampMs } = state;
  if (stream.tail > from) cursorSets.appended(stream, from, index, stampMs, !wakes);
  const unseen = isNew && state.commandVersion >= SINCE.deliveringSnapshots ? 0 : from;
  const byId = new Map(cursors.map((cursor) => [cursor.subscription, cursor]));
  for (const cursorSet of cursorSets.of(stream)) {
    const copied = byId.get(cursorSet.id);
    if (copied !== undefined) install(state, cursorSet, stream, unseen, copied, live);
  }
}

function install(
  { commandVersion, cursorSets, stampMs }: GroupData,
  cursorSet: CursorSet,
  stream: Stream,
  from: number,
  copied: CopiedCursor,
  isLive: boolean,
): void {
  const first = earliestOf(stream), { tail } = stream;
  // The workers of this copy may be ahead of the workers of the source. Get their position, so that
  // the cursor never moves back.
  const own = copied.exact ? 0 : positionOf(cursorSet, stream) ?? from;
  const cursor = cursorSet.cursors.get(stream), table = cursorSet.queue?.letters;
  if (cursor !== undefined && !copied.exact && own >= copied.position) {
    const ends = new Set(copied.letters.map(({ to }) => to));
    const resolves = [...table?.of(stream) ?? []].some(({ to }) =>
      to <= copied.position && !ends.has(to)
    );
    // Keep the cursor if a worker here has the stream, or if the source (which may be stale) brings
    // nothing new. Replacing the cursor would interrupt the workers here.
    if (cursor.claimedBy || from === tail && !resolves) return;
  }
  // Skip the dead letters of events that this cluster's workers have already finished.
  const open = copied.letters.filter(({ to, replay }) =>
    to > own || replay || table?.get(stream, to)
  );
  const reached = Math.max(own, copied.position);
  const needsSnapshot = commandVersion >= SINCE.deliveringSnapshots && !copied.skips_snapshot &&
    isBeforeSnapshot(stream, reached);
  const position = needsSnapshot ? BEFORE_SNAPSHOT : Math.min(tail, Math.max(first, reached));
  const letters: OpenLetter[] = [
    ...open.map(({ from, to, retried, replay, incarnation, offset }) => ({
      from: Math.max(from, first),
      to,
      sinceMs: table?.get(stream, to)?.sinceMs ?? stampMs,
      place: { incarnation, offset },
      isRetried: retried,
      isReplay: replay,
    })),
    ...Array.from(table?.of(stream) ?? [], (letter) => ({ ...letter }))
      .filter(({ to }) => to > copied.position),
  ].filter(({ from, to }) => table !== undefined && from < to && to <= position);
  dropCursor(cursorSet, stream);
  cursorSets.touch(cursorSet);
  for (const letter of letters) table?.add(stream, letter);
  for (const to of copied.adopted) if (to > first && to <= tail) table?.adopt(stream, to);
  const hasJobs = position < tail || letters.some(({ isRetried }) => isRetried);
  // Dead letters are held, too, or the leader would take them for lost until their dead-letter
  // stream is copied.
  if (!hasJobs && letters.length === 0 && beginningFor(cursorSet, stream) === undefined) return;
  (cursorSet.held ??= new Map()).set(stream, { position, endsAtAppend: isLive || !hasJobs });
}
