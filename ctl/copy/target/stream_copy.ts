/**
 * One attempt to bring a stream of the target up to date. Attempts share no memory: the next one
 * resumes from the progress that the target has stored.
 *
 * @module
 */

import {
  type CapturedPath,
  type CapturedStream,
  type CopiedCursor,
  type CopiedMessage,
  type CopyPublication,
  type CopyStep,
  parseOffset,
} from "../../../protocol/mod.ts";
import { lineageAfter } from "./lineage.ts";
import { inBatches, inOneStep, NO_MESSAGES, type Piece, skipping, upTo } from "../source/pieces.ts";
import { isCopyOf, type Original, planFor } from "./plan.ts";
import {
  acceptedMsOf,
  formatNote,
  formatProgress,
  type Note,
  noteOf,
  type Progress,
  progressOf,
} from "./progress.ts";
import { ownLimitsOf, type RetentionRule } from "./retention.ts";
import { deliveredByBoth, NO_CHANGE, scheduleChange, scheduleConflict } from "./schedule.ts";
import { Changed, Conflict, lostMessages, type SourceStream } from "../source/source.ts";
import {
  digestOf,
  hasWork,
  idsOf,
  partsOf,
  type ScheduleChange,
  storedBytesOf,
  without,
} from "./state.ts";
import type { Target } from "./target.ts";
import { TargetStream } from "./target_stream.ts";

/** Options of a {@linkcode StreamCopy}. */
export interface StreamCopyOptions {
  readonly source: SourceStream & Original;
  readonly scheduled: readonly CopiedMessage[];
  readonly cursors: readonly CopiedCursor[];
  /**
   * Returns subscription cursors from an earlier round of the copy, which are stored instead of
   * `cursors`. Returns undefined if no delay is needed. `cursor_delay.ts` explains why.
   */
  readonly delayedCursors: () => readonly CopiedCursor[] | undefined;
  readonly target: Target;
  /** The stream's name in the target. */
  readonly name: string;
  /** The id of this run of the command. It is stored in each stream that the run creates. */
  readonly run: string;
  readonly keepsIds: boolean;
  readonly isLive: boolean;
  readonly wakes: boolean;
  /** What a later copy with stronger tokens has to add. */
  readonly lacks?: Pick<Note, "lacksJobs" | "lacksInputs">;
  readonly retention: RetentionRule;
  /** Called after each write to the target, with the messages that it has stored. */
  readonly onPiece: (piece: Piece) => void;
  /** Called just before the write that makes a draft visible. */
  readonly beforePublishing?: () => void;
}

/** The result of one attempt to copy a stream. */
export interface Copied {
  /** Whether the copy's offsets differ from the source's, so that clients can't reuse them. */
  readonly hasOtherOffsets: boolean;
  /** Whether the source had new writes. Deliveries of scheduled messages don't count. */
  readonly hasNews: boolean;
  /** Whether any of the copied scheduled messages are held until an operator releases them. */
  readonly hasHeldMessages: boolean;
}

/**
 * Stored in place of a command's id to mark an extension: a draft (a hidden stream) that only has
 * the new messages for an existing copy. The mark keeps a later attempt from mistaking it for a
 * draft of the whole stream.
 */
const EXTENSION = "+";

/** The destination of a {@linkcode StreamCopy}'s writes, and the state to store with them. */
interface Update {
  /** The stream that gets the first write: a hidden draft, or the copy that clients see. */
  readonly copy: TargetStream;
  readonly from: Progress;
  /** The segments of the target's history that this update overwrites. */
  readonly overwritten: CapturedStream["history"];
  readonly change: ScheduleChange;
  readonly notes: { readonly before: Note; readonly after: Note };
  /**
   * What the last write does with the draft: `publish` makes it the visible stream, and `splice`
   * appends it to that stream. Undefined when writing to the visible stream directly.
   */
  readonly ending?: Pick<CopyStep, "publish" | "splice">;
}

/** Copies one stream. All methods can throw {@linkcode Changed} and {@linkcode Conflict}. */
export class StreamCopy {
  readonly #options: StreamCopyOptions;
  /** The metadata that is stored with the last write, when the copy is complete. */
  readonly #note: Note;

  constructor(options: StreamCopyOptions) {
    this.#options = options;
    const { source: { description }, scheduled, cursors, run, lacks } = options;
    const open = cursors.filter((cursor) =>
      hasWork(cursor, description) || cursor.adopted.length > 0
    );
    this.#note = {
      run,
      digest: digestOf(description, scheduled, open.map((one) => ({ ...one, exact: undefined }))),
      asOf: description.work && description.as_of,
      writtenMs: acceptedMsOf(description),
      deliveredMs: description.before_deliveries && description.written_ms,
      ...lacks,
      foldVersion: description.fold_version,
    };
  }

  /**
   * Copies the whole stream into a hidden draft, and then makes the draft visible. It replaces the
   * existing stream, unless that has changed meanwhile.
   */
  async build({ stream: old, has_draft }: CapturedPath): Promise<Copied> {
    const { source, scheduled, target, name, retention } = this.#options;
    const { ttl, has_default_ttl, expires_at } = source.description;
    const known = has_draft ? await this.#usableDraft() : undefined;
    const draft = known
      ? new TargetStream(target, name, known, true)
      : await TargetStream.createDraft(target, name, source.description.content_type);
    const progress = known && progressOf(known) || await draft.begin(source, this.#start);
    const present = known ? await target.scheduledOf(name, known, true) : [];
    const change = {
      cancelled: without(present, scheduled),
      scheduled: without(scheduled, present),
    };
    const publish: CopyPublication = {
      ...ownLimitsOf(source.description, await target.bucketOf(name), retention),
      ttl,
      has_default_ttl,
      expires_ms: expires_at === undefined ? undefined : Date.parse(expires_at),
      replaces: old
        ? {
          incarnation: old.incarnation,
          tail: old.tail_position,
          written_ms: old.written_ms,
          fingerprint: old.fingerprint,
        }
        : undefined,
    };
    const notes = { before: { ...this.#note, digest: undefined }, after: this.#note };
    const overwritten = old?.history ?? [], ending = { publish };
    const update = { copy: draft, from: progress, overwritten, change, notes, ending };
    const end = await (known ? this.#resume(update) : this.#write(update));
    return {
      hasOtherOffsets: this.#hasOtherOffsets(end, draft.shift),
      hasNews: true,
      hasHeldMessages: true,
    };
  }

  /** Appends the source's new messages to an existing copy. They appear atomically. */
  async extend(
    present: CapturedStream,
    from: Progress,
    { has_draft }: CapturedPath,
  ): Promise<Copied> {
    const { source, scheduled, target, name, retention } = this.#options, { description } = source;
    const copy = new TargetStream(target, name, present, false), before = noteOf(present);
    const isCurrent = before.digest === this.#note.digest && from.origin === source.origin &&
      before.lacksJobs === !!this.#note.lacksJobs &&
      before.lacksInputs === !!this.#note.lacksInputs;
    const known = isCurrent ? [] : await target.scheduledOf(name, present, false);
    const change = isCurrent ? NO_CHANGE : scheduleChange(description, scheduled, present, known);
    const limits = ownLimitsOf(description, await target.bucketOf(name), retention);
    await copy.adoptSettings(source, present, limits);
    const isSameSource = isCopyOf(present, description);
    const notes = {
      before: { ...isSameSource && before, run: before.run, digest: undefined },
      after: { ...this.#note, run: before.run },
    };
    const overwritten = present.history.filter((one) => one.incarnation !== present.incarnation);
    const update = { copy, from, overwritten, change, notes };
    const draft = has_draft && !isCurrent ? await this.#usableExtension(from) : undefined;
    const end = isCurrent ? from : await (draft
      ? this.#resume({
        ...update,
        copy: await copy.extension(draft),
        from: progressOf(draft) ?? from,
        ending: { splice: true },
      })
      : this.#write(update));
    await copy.adoptSnapshot(source, present);
    const delivered = storedBytesOf(change.cancelled, description.content_type);
    const hasNews = !isCurrent && (end.tail - from.tail !== delivered ||
      end.closed !== from.closed || without(change.scheduled, known).length > 0);
    const hasHeldMessages = change.scheduled.length > 0 ||
      present.scheduled.some(({ held }) => held);
    return { hasOtherOffsets: this.#hasOtherOffsets(end, copy.shift), hasNews, hasHeldMessages };
  }

  /**
   * Leaves the messages of a target stream alone, because it is ahead of its source. In a failback
   * (a copy back to the former primary), the stream's cursors are still updated.
   */
  async leave(present: CapturedStream): Promise<Copied> {
    const { source, scheduled, cursors, target, name, isLive } = this.#options;
    const { description } = source, before = noteOf(present);
    const copy = new TargetStream(target, name, present, false);
    const isFailback = isLive && isCopyOf(description, present);
    const isWritten = before.writtenMs !== undefined && before.writtenMs !== this.#note.writtenMs;
    const { tail_offset: offset, tail_position: tail = progressOf(present)?.tail ?? 0 } =
      description;
    const end = { ...this.#start, offset, tail, closed: description.closed };
    let hasHeldMessages = present.scheduled.some(({ held }) => held);
    if (isFailback ? before.digest !== this.#note.digest : isWritten) {
      const known = await target.scheduledOf(name, present, false);
      if (without(scheduled, known).length > 0 || isFailback && known.length > scheduled.length) {
        throw scheduleConflict();
      }
      const note = formatNote({ ...this.#note, run: before.run, asOf: undefined });
      const step = { progress: formatProgress(end), note, cursors, live: true, shared: true };
      const doubles = isFailback ? deliveredByBoth(description, scheduled, present, known) : [];
      for (
        const part of doubles.length > 0
          ? partsOf(undefined, { ...NO_CHANGE, scheduled: doubles })
          : []
      ) {
        await copy.step(NO_MESSAGES, { ...step, ...part, note: formatNote({ run: before.run }) });
        hasHeldMessages = true;
      }
      if (isFailback) await copy.step(NO_MESSAGES, step);
    }
    return {
      hasOtherOffsets: this.#hasOtherOffsets(end, copy.shift),
      hasNews: false,
      hasHeldMessages,
    };
  }

  /** The progress of a copy that hasn't stored any message yet. */
  get #start(): Progress {
    const { origin, description: { incarnation, first_offset, first_position } } =
      this.#options.source;
    return {
      origin,
      incarnation,
      offset: first_offset,
      skip: 0,
      tail: first_position,
      closed: false,
    };
  }

  /**
   * Returns the hidden draft that an earlier attempt has left. If the source has changed too much
   * to continue it, deletes the draft and returns undefined.
   */
  async #usableDraft(): Promise<CapturedStream | undefined> {
    const { source, target, name } = this.#options, { description } = source;
    const { stream: draft } = await target.describe(name, true);
    if (draft === null) return undefined;
    const isSameSnapshot = description.base?.content_type === undefined ||
      description.base.position === draft.base?.position;
    const { foldVersion = description.fold_version } = noteOf(draft);
    const isSameFold = foldVersion === description.fold_version;
    const isUsable = noteOf(draft).run !== EXTENSION && this.#isBehindSource(draft) &&
      (draft.progress === undefined && !draft.fold ||
        await target.hasFoldFor(name, draft, source)) &&
      (draft.progress === undefined || isSameSnapshot && isSameFold) &&
      draft.first_position <= description.first_position;
    if (isUsable) return draft;
    await target.discardDraft(name, draft.incarnation);
  }

  /**
   * Returns the draft in which an earlier attempt collected new messages for an existing copy. If
   * that draft can't be continued, deletes it and returns undefined.
   */
  async #usableExtension({ tail }: Progress): Promise<CapturedStream | undefined> {
    const { target, name } = this.#options, { stream: draft } = await target.describe(name, true);
    if (draft === null) return undefined;
    const isUsable = noteOf(draft).run === EXTENSION && this.#isBehindSource(draft) &&
      draft.first_position === tail && draft.messages_for_later === 0;
    if (isUsable) return draft;
    await target.discardDraft(name, draft.incarnation);
  }

  /**
   * Returns whether the source can continue a draft. A draft from a newer backup is unusable: its
   * producers could be ahead of this backup's scheduled messages.
   */
  #isBehindSource(draft: CapturedStream): boolean {
    return (noteOf(draft).writtenMs ?? 0) <= (this.#note.writtenMs ?? 0) &&
      continues(this.#options.source, draft);
  }

  /** Continues to fill the draft (a hidden stream) that an earlier attempt has left. */
  async #resume(update: Update): Promise<Progress> {
    try {
      return await this.#write(update);
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      await this.#options.target.discardDraft(this.#options.name);
      throw new Changed("the source has lost messages of an earlier attempt");
    }
  }

  /**
   * Writes the messages up to the tail in the source's description, and then the rest of the
   * stream's state, such as producers and scheduled messages.
   */
  async #write(
    { copy, from, overwritten, change, notes, ending }: Update,
  ): Promise<Progress> {
    const { source, keepsIds, isLive: live, wakes, onPiece } = this.#options;
    const delayed = this.#options.delayedCursors(), cursors = delayed ?? this.#options.cursors;
    const { history, closed, seq, work, tail_position = Infinity, tail_offset } =
      source.description;
    let progress = { ...from, origin: source.origin };
    const store = async (
      piece: Piece,
      more: Partial<CopyStep> = {},
      isLast = false,
    ): Promise<void> => {
      if (!isLast && !ending) {
        copy = await copy.extension();
        ending = { splice: true };
      }
      const { bytes: { length }, offset } = piece;
      progress = {
        ...progress,
        offset: offset ?? progress.offset,
        skip: offset === undefined ? progress.skip + length : 0,
        tail: progress.tail + length,
        closed: more.closed ?? progress.closed,
      };
      if (isLast && ending?.publish) this.#options.beforePublishing?.();
      await copy.step(piece, {
        progress: formatProgress(progress),
        note: formatNote(
          ending?.splice ? { run: EXTENSION, writtenMs: notes.after.writtenMs } : notes.before,
        ),
        lineage: keepsIds && history ? lineageAfter(history, overwritten) : undefined,
        cursors: ending && !isLast ? undefined : cursors,
        shared: change.keepsOwn,
        ...{ live, wakes, ...more },
        // The scheduled messages to cancel are in the visible stream, not in the draft. So cancel
        // them in the last write, which appends the draft to that stream.
        ...ending?.splice && { cancelled: isLast ? idsOf(change.cancelled) : undefined },
        ...isLast && ending,
      });
      onPiece(piece);
    };
    let last = NO_MESSAGES;
    const pieces = skipping(source.read(from.offset), from.skip);
    for await (const piece of inBatches(upTo(pieces, tail_position - from.tail, tail_offset))) {
      const both = ending ? undefined : inOneStep(last, piece);
      if (both !== undefined) {
        last = both;
        continue;
      }
      if (last.bytes.length > 0) await store(last);
      else if (last.offset !== undefined) progress = { ...progress, offset: last.offset, skip: 0 };
      last = piece;
    }
    const isShort = tail_position < Infinity && progress.tail + last.bytes.length !== tail_position;
    if (isShort || last.offset === undefined && progress.skip + last.bytes.length > 0) {
      throw lostMessages();
    }
    const parts = partsOf(work, change);
    const note = formatNote({ ...notes.after, ...delayed && { digest: undefined } });
    const end = { note, closed, closed_by: work?.closed_by };
    for (const [at, part] of parts.entries()) {
      const isLast = at === parts.length - 1;
      await store(at === 0 ? last : NO_MESSAGES, { seq, ...part, ...isLast && end }, isLast);
    }
    return progress;
  }

  #hasOtherOffsets({ offset, tail }: Progress, shift: number): boolean {
    const { isExact, description: { first_offset, first_position } } = this.#options.source;
    // Compare the offsets at the start, too. If both sides were recovered, their offsets can match
    // at the tail, and only differ for the messages from before the recovery.
    const beginsElsewhere = isExact && parseOffset(first_offset) !== first_position + shift;
    return tail > 0 && (beginsElsewhere || parseOffset(offset) !== tail + shift);
  }
}

function continues(source: Original, draft: CapturedStream): boolean {
  if (draft.progress !== undefined && !isCopyOf(draft, source.description)) return false;
  try {
    return ["create", "continue"].includes(planFor(source, draft, false).is);
  } catch (error) {
    if (error instanceof Conflict) return false;
    throw error;
  }
}
