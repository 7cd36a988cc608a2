/**
 * One attempt to bring a stream of the target up to date. It keeps nothing in memory for the next
 * attempt: all that it needs to go on is the progress that the target has stored.
 *
 * @module
 */

import { type CopiedSettings, parseOffset, type StreamDescription } from "../../protocol/mod.ts";
import { digestOf, hasSameMessages } from "./compare.ts";
import { inBatches, isJsonType, type Piece, skipping } from "./pieces.ts";
import { formatProgress, isUntouched, originOf, type Progress, progressOf } from "./progress.ts";
import { Changed, Conflict, lostMessages, type SourcePath, type SourceStream } from "./source.ts";
import { type Target, TargetStream } from "./target.ts";
import { ursulaStream } from "./ursula_reader.ts";

const NO_MESSAGES: Piece = { bytes: new Uint8Array(0), lengths: [] };

/** What to do with the stream that the target has. */
export type Plan =
  /** There is none, or an empty one that can be used. */
  | "create"
  /** It is a copy of the source, which may have more. */
  | "continue"
  /** It is a complete copy that others have written to since. */
  | "leave"
  /** It is the very stream that is in the backup. */
  | "keep"
  | "replace";

/** How a stream is copied. */
export interface Rules {
  /** Whether to replace whatever differs. */
  readonly overwrites: boolean;
  /** Whether a copy follows its source when that is deleted or replaced. */
  readonly mirrors: boolean;
  readonly compares: boolean;
  readonly wakes: boolean;
}

/** What an attempt has found out. */
export interface Copied {
  /** Whether offsets of the source don't work in the target. */
  readonly hasOtherOffsets: boolean;
  readonly held: number;
  /** What the operator should know. */
  readonly remark: string | undefined;
}

/** See the top of this file. */
export class StreamCopy {
  readonly #source: SourceStream;
  readonly #isExact: boolean;
  readonly #origin: string;
  readonly #target: Target;
  readonly #name: string;
  readonly #rules: Rules;

  constructor(
    from: SourcePath & { readonly name: string; readonly stream: SourceStream },
    target: Target,
    name: string,
    rules: Rules,
  ) {
    this.#source = from.stream;
    this.#isExact = from.isExact;
    // The name of another server's stream depends on how the command line refers to it.
    this.#origin = originOf(from.cluster, from.isExact ? from.name : "");
    this.#target = target;
    this.#name = name;
    this.#rules = rules;
  }

  /** Changes nothing. @throws {Conflict} */
  plan(present: StreamDescription | null): Plan {
    if (present === null) return "create";
    const source = this.#source.description;
    if (present.incarnation === source.incarnation) {
      return this.#rules.overwrites ? "replace" : "keep";
    }
    const progress = progressOf(present);
    if (progress === undefined) {
      if (isBlank(present, source)) return "create";
      throw new Conflict("another stream has this name");
    }
    const isOwn = progress.origin === this.#origin;
    if (progress.incarnation !== source.incarnation || !(isOwn || this.#isExact)) {
      if (!isOwn) throw new Conflict("it is a copy of another stream, or from another cluster");
      if (this.#rules.mirrors && isUntouched(present, progress)) return "replace";
      throw new Conflict("the source has replaced the stream that it is a copy of");
    }
    // A recovery raises the offset of the end.
    const hasAll = progress.offset === source.tail_offset || progress.tail === source.tail_position;
    if (!isUntouched(present, progress)) {
      if (hasAll && !this.#rules.overwrites) return "leave";
      throw new Conflict("somebody has written to the copy, and the source has more, too");
    }
    const isAhead = progress.offset !== source.first_offset && progress.offset > source.tail_offset;
    if (isAhead || progress.closed && !(source.closed && hasAll)) throw lostMessages();
    // The source has deleted messages that the copy lacks, and a stream can't have a hole.
    return source.first_position > progress.tail ? "replace" : "continue";
  }

  /**
   * @param present what the target had when the plan was made
   * @param onPiece called when the target has stored some messages
   * @throws {Changed | Conflict}
   */
  async run(
    plan: Exclude<Plan, "keep">,
    present: StreamDescription | null,
    onPiece: (piece: Piece) => void,
  ): Promise<Copied> {
    const source = this.#source, { description: original } = source;
    if (plan === "replace" && present !== null) {
      // A damaged source must not cost the stream that is there.
      await digestOf(source, original.first_position, Infinity, false);
      if (original.base !== undefined) await source.base();
      await this.#target.delete(this.#name, present, true);
      present = null;
    }
    if (present === null) {
      await this.#target.create(this.#name, original);
      present = await this.#describe();
      if (!isBlank(present, original)) throw new Changed("somebody else has created it");
    }
    const copy = new TargetStream(this.#target, this.#name, present);
    let progress = progressOf(present);
    let held = 0;
    if (plan !== "leave" || progress === undefined) {
      await copy.adoptSettings(source);
      const isNew = progress === undefined;
      progress = await this.#append(copy, progress, onPiece);
      if (!isNew && lacksSnapshot(present, original)) await copy.publish(source);
      const waiting = await source.waiting();
      if (!progress.closed) await copy.adoptWaiting(waiting);
      held = waiting.length;
    }
    const remark = this.#rules.compares ? await this.compare(await this.#describe()) : undefined;
    const shift = Number(present.tail_offset) - present.tail_position;
    // If both sides were recovered, only the offsets from before that differ.
    const beginsElsewhere = this.#isExact &&
      parseOffset(original.first_offset) !== original.first_position + shift;
    const hasOtherOffsets = progress.tail > 0 &&
      (beginsElsewhere || parseOffset(progress.offset) !== progress.tail + shift);
    return { hasOtherOffsets, held, remark: source.omission ?? remark };
  }

  async #append(
    copy: TargetStream,
    before: Progress | undefined,
    onPiece: (piece: Piece) => void,
  ): Promise<Progress> {
    const source = this.#source;
    const {
      incarnation,
      first_offset,
      first_position,
      tail_offset,
      base,
      closed,
      seq,
      content_type,
    } = source.description;
    const start = {
      incarnation,
      offset: first_offset,
      skip: 0,
      tail: first_position,
      closed: false,
    };
    let progress: Progress = { ...before ?? start, origin: this.#origin };
    let stored = before && formatProgress(before);
    if (before === undefined && (first_position > 0 || base !== undefined)) {
      await copy.begin(source, progress);
      stored = formatProgress(progress);
    }
    const store = async (piece: Piece, next: Progress) => {
      progress = next;
      if (formatProgress(next) === stored) return;
      await copy.append(piece, next, seq, this.#rules.wakes);
      stored = formatProgress(next);
      onPiece(piece);
    };
    if (progress.closed) return progress;
    const pieces = skipping(source.read(progress.offset), progress.skip);
    for await (const piece of isJsonType(content_type) ? pieces : inBatches(pieces)) {
      const { bytes: { length }, offset } = piece;
      await store(piece, {
        ...progress,
        offset: offset ?? progress.offset,
        skip: offset === undefined ? progress.skip + length : 0,
        tail: progress.tail + length,
        closed: closed && offset === tail_offset,
      });
    }
    if (progress.skip > 0) throw lostMessages();
    await store(NO_MESSAGES, { ...progress, closed });
    return progress;
  }

  /** Changes nothing. Returns what the operator should know. @throws {Conflict} if the messages differ */
  async compare(present: StreamDescription | null): Promise<string | undefined> {
    const original = this.#source.description, progress = present && progressOf(present);
    if (!present || progress?.incarnation !== original.incarnation) {
      return "it was not compared, because it was created or deleted after the copy";
    }
    const { tail } = progress;
    const copy = ursulaStream(this.#target.remote, this.#name, present);
    const isSame = present.tail_position >= tail &&
      await hasSameMessages(this.#source, copy, tail, this.#isExact);
    if (!isSame) throw new Conflict("its messages differ from those in the source");
    const isBehind = original.tail_position === undefined
      ? progress.offset < original.tail_offset
      : tail < original.tail_position;
    if (isBehind) return "the source has got more messages since the copy";
    const settingsOf = ({ max_age, max_bytes, fold }: CopiedSettings) =>
      `${[max_age, max_bytes, fold?.builtin, fold?.trim]}`;
    return settingsOf(present) === settingsOf(original)
      ? undefined
      : "its limits or its fold differ from those in the source, for example because of its bucket";
  }

  async #describe(): Promise<StreamDescription> {
    const { stream } = await this.#target.describe(this.#name);
    if (stream === null) throw new Changed("it has ended in the target");
    return stream;
  }
}

/** Whether a stream is as a copy creates it. An attempt can be interrupted right after that. */
function isBlank(present: StreamDescription, source: SourceStream["description"]): boolean {
  const endOf = (time: string | undefined) => time && Date.parse(time);
  return present.progress === undefined && present.tail_position === 0 && !present.closed &&
    present.base === undefined && present.messages_for_later === 0 &&
    present.content_type === source.content_type && present.ttl === source.ttl &&
    endOf(present.expires_at) === endOf(source.expires_at);
}

/** Whether the source has got a snapshot since the copy began. A fold that trims makes its own. */
function lacksSnapshot(
  present: StreamDescription,
  { base, fold }: SourceStream["description"],
): boolean {
  if (base?.content_type === undefined || fold?.trim === true || present.fold?.trim) return false;
  const own = present.base?.content_type === undefined ? undefined : present.base;
  return base.position >= present.first_position && base.position !== own?.position;
}
