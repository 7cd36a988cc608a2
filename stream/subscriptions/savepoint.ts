/**
 * Lets a backup export the cursors as they were when it began.
 *
 * Groups are saved at different times. A job's result is committed before its acknowledgement, so
 * every group has the results of the jobs that were acknowledged before the first group was saved.
 * A later acknowledgement could be in the backup without its result, and is therefore left out.
 *
 * A savepoint belongs to one replica, and no command depends on it.
 *
 * @module
 */

import { earliestOf, type Stream } from "../stream.ts";
import { type Cursor, CursorSet, isBeforeSnapshot } from "./cursor_set.ts";
import type { CursorTable } from "./cursor_table.ts";
import { Letters, type OpenLetter } from "./letters.ts";
import { Queue, type Retry } from "./queue.ts";

/**
 * A subscription's progress in one stream as of the savepoint. It is saved just before the first
 * acknowledgement that would change it.
 */
interface Work {
  readonly cursor: Cursor;
  /** Whether the stream's snapshot was next. */
  readonly needsSnapshot: boolean;
  readonly letters: readonly OpenLetter[];
  readonly retries: readonly Retry[];
}

/** A copy-on-write snapshot of a group's cursors. The streams that it refers to can't be parked. */
export class CursorSavepoint implements Disposable {
  readonly #table: CursorTable;
  readonly #work = new Map<Stream, Map<CursorSet, Work>>();

  constructor(table: CursorTable) {
    this.#table = table;
    table.savepoints.add(this);
  }

  /** Whether nothing was acknowledged since the savepoint, so it has no effect on an export. */
  get isEmpty(): boolean {
    return this.#work.size === 0;
  }

  refersTo(stream: Stream): boolean {
    return this.#work.has(stream);
  }

  /** Call this before an acknowledgement is applied. */
  preserve(cursorSet: CursorSet, stream: Stream): void {
    const cursor = cursorSet.cursors.get(stream), { queue } = cursorSet;
    const known = this.#work.get(stream) ?? new Map<CursorSet, Work>();
    if (cursor === undefined || known.has(cursorSet)) return;
    const work = {
      cursor: { ...cursor },
      needsSnapshot: isBeforeSnapshot(stream, cursor.position),
      letters: Array.from(queue?.letters.of(stream) ?? [], (letter) => ({ ...letter })),
      retries: (queue?.retries.get(stream) ?? []).map((retry) => ({ ...retry, claimedBy: 0 })),
    };
    this.#work.set(stream, known.set(cursorSet, work));
  }

  /** Call this when a stream has ended. */
  forget(stream: Stream): void {
    this.#work.delete(stream);
  }

  /** Returns all cursor sets as of the savepoint. Only use the result for an export. */
  cursorSets(): CursorSet[] {
    const copies = new Map<CursorSet, CursorSet>();
    for (const [stream, all] of this.#work) {
      for (const cursorSet of this.#table.of(stream)) {
        const work = all.get(cursorSet);
        // Skip a held stream. A restore has reset its cursor since the savepoint.
        if (work === undefined || cursorSet.held?.has(stream)) continue;
        const copy = copies.get(cursorSet) ?? copyOf(cursorSet);
        copies.set(cursorSet, copy);
        reopen(copy, stream, work);
      }
    }
    return Array.from(this.#table.all(), (cursorSet) => copies.get(cursorSet) ?? cursorSet);
  }

  [Symbol.dispose](): void {
    this.#table.savepoints.delete(this);
  }
}

/** Copies a cursor set so that `reopen()` can change it. Parts that don't change are shared. */
function copyOf(original: CursorSet): CursorSet {
  const { id, version, home, cursors, queue } = original;
  const letters = queue && Object.assign(new Letters(), queue.letters, {
    open: new Map(queue.letters.open),
  });
  return Object.assign(new CursorSet(id, version, home), original, {
    cursors: new Map(cursors),
    isOver: false,
    isReported: false,
    queue: queue && Object.assign(new Queue(queue.settings), queue, {
      letters,
      retries: new Map(queue.retries),
      troubles: new Map(queue.troubles),
    }),
  });
}

/**
 * Resets a stream's cursor, dead letters and retries to their saved state. Events that retention
 * has deleted since then stay finished.
 */
function reopen({ cursors, queue }: CursorSet, stream: Stream, work: Work): void {
  const first = earliestOf(stream), now = cursors.get(stream);
  const reached = now?.position ?? stream.tail;
  const saved = work.cursor.position;
  const position = work.needsSnapshot && isBeforeSnapshot(stream, saved)
    ? saved
    : Math.min(reached, Math.max(first, saved));
  cursors.set(stream, { ...work.cursor, position, claimedBy: now?.claimedBy ?? 0 });
  if (queue === undefined) return;
  if (position < reached) queue.troubles.delete(stream);
  const remaining = <T extends Retry | OpenLetter>(events: readonly T[]): T[] =>
    events.filter(({ to }) => to > first)
      .map((event) => ({ ...event, from: Math.max(event.from, first) }));
  queue.retries.set(stream, remaining(work.retries));
  queue.letters.open.set(stream, new Map(remaining(work.letters).map((one) => [one.to, one])));
}
