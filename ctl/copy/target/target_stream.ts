import { Buffer } from "node:buffer";
import { pathBelow, pathsOf } from "../../../client/encoding/path.ts";
import {
  type CapturedStream,
  CONTENT_TYPE,
  COPY_BASE,
  COPY_DRAFT,
  COPY_PROGRESS,
  COPY_START,
  type CopyStep,
  type FoldJson,
  STREAM_INCARNATION,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_NEXT_OFFSET,
} from "../../../protocol/mod.ts";
import { CallError } from "../../client.ts";
import { changeFold } from "./folds.ts";
import { bodyOf, isJsonType, NO_MESSAGES, type Piece, timeRunsOf } from "../source/pieces.ts";
import { formatProgress, type Progress, progressOf } from "./progress.ts";
import { type Call, unless } from "../remote.ts";
import type { Limits } from "./retention.ts";
import { Changed, type SourceStream } from "../source/source.ts";
import type { Target } from "./target.ts";

type Seen =
  & Pick<
    CapturedStream,
    "incarnation" | "content_type" | "revision" | "tail_position" | "tail_offset"
  >
  & { readonly written_ms?: number };

/**
 * Writes to a stream in the target, or to its draft: the hidden stream in which a copy is built.
 * Throws {@linkcode Changed} if somebody else writes to it concurrently.
 */
export class TargetStream {
  /** What to add to a byte position in this stream to get the offset that clients see. */
  readonly shift: number;
  readonly #target: Target;
  readonly #name: string;
  readonly #seen: Seen;
  readonly #isDraft: boolean;
  #revision: number;
  #tail: number;
  #extends: CopyStep["extends"];

  constructor(target: Target, name: string, seen: Seen, isDraft: boolean) {
    this.shift = Number(seen.tail_offset) - seen.tail_position;
    this.#target = target;
    this.#name = name;
    this.#seen = seen;
    this.#isDraft = isDraft;
    this.#revision = seen.revision;
    this.#tail = seen.tail_position;
  }

  /**
   * Creates an empty draft. If another command has just written to a draft of the same stream, this
   * still succeeds, but the first `step()` fails.
   */
  static async createDraft(
    target: Target,
    name: string,
    content_type: string,
  ): Promise<TargetStream> {
    const call = { method: "PUT", headers: { [CONTENT_TYPE]: content_type } };
    const { headers } = await target.remote.send(pathBelow(pathsOf(name), "copy-draft"), call)
      .catch(asChange);
    const incarnation = headers.get(STREAM_INCARNATION) ?? "";
    const empty = {
      revision: 0,
      tail_position: 0,
      tail_offset: headers.get(STREAM_NEXT_OFFSET) ?? "",
    };
    return new TargetStream(target, name, { incarnation, content_type, ...empty }, true);
  }

  /**
   * Returns a hidden draft that collects messages to be appended to this stream later.
   *
   * @param known the draft of an earlier attempt; without it, a new draft is created
   */
  async extension(known?: Seen): Promise<TargetStream> {
    const draft = known
      ? new TargetStream(this.#target, this.#name, known, true)
      : await TargetStream.createDraft(this.#target, this.#name, this.#seen.content_type);
    draft.#extends = this.#expected;
    return draft;
  }

  get #expected(): NonNullable<CopyStep["extends"]> {
    const { incarnation, revision, written_ms } = this.#seen;
    const isFirst = !this.#isDraft && this.#revision === revision;
    return {
      incarnation,
      revision: this.#revision,
      tail: this.#tail,
      ...isFirst && { written_ms },
    };
  }

  /**
   * Prepares an empty draft: gives it the source's fold, and the snapshot or fold state that stands
   * in for the messages that the source has deleted.
   */
  async begin(source: SourceStream, start: Progress): Promise<Progress> {
    const { first_position, base, fold } = source.description;
    const wanted = await this.#target.foldOf(fold, source);
    const { fold: inherited } = await this.#target.bucketOf(this.#name);
    const isOwn = fold !== undefined && !wanted.is(inherited);
    if (isOwn) await this.#changeFold(fold, wanted.module);
    if (first_position === 0 && base === undefined) return start;
    const module = isOwn ? wanted.digest : inherited?.module;
    const folded = base?.fold === fold?.module ? module : base?.fold;
    const headers = {
      [COPY_START]: first_position,
      [COPY_PROGRESS]: formatProgress(start),
      [COPY_BASE]: base &&
        (base.fold === undefined ? "snapshot" : `state ${base.position} ${folded}`),
      [CONTENT_TYPE]: base?.content_type,
    };
    await this.#send(this.#pathOf("copy"), {
      method: "PUT",
      headers,
      body: base && await source.base(),
    });
    this.#tail = first_position;
    return start;
  }

  /** Gives an existing copy these retention limits, and the same fold as the source. */
  async adoptSettings(source: SourceStream, own: CapturedStream, limits: Limits): Promise<void> {
    const differs = (name: keyof Limits): boolean =>
      limits[name] === undefined ? own[`has_own_${name}`] : limits[name] !== own[name];
    if (differs("max_age") || differs("max_bytes")) {
      const { max_age = "inherit", max_bytes = "inherit" } = limits;
      const headers = { [STREAM_MAX_AGE]: max_age, [STREAM_MAX_BYTES]: max_bytes };
      await this.#send(pathsOf(this.#name).flat, { method: "PATCH", headers });
    }
    const { fold } = source.description, wanted = await this.#target.foldOf(fold, source);
    if (wanted.is(own.fold)) return;
    if (fold !== undefined || own.has_own_fold) await this.#changeFold(fold, wanted.module);
  }

  #changeFold(fold: FoldJson | undefined, module: Uint8Array | undefined): Promise<void> {
    return changeFold((...call) => this.#send(...call), this.#pathOf("fold"), fold, module);
  }

  /**
   * Copies a StreamSnapshot that the source has got since the copy was created. A fold with `trim`
   * publishes its own, so it only gets one that skips a message on which it fails.
   */
  async adoptSnapshot(source: SourceStream, own: CapturedStream): Promise<void> {
    const { base, fold } = source.description;
    if (base?.content_type === undefined) return;
    const hasIt = own.base?.content_type !== undefined && own.base.position === base.position;
    if (hasIt || base.position < own.first_position) return;
    const trims = fold?.trim || own.fold?.trim;
    if (trims && !await this.#target.failsBefore(this.#name, own, base.position)) return;
    const headers = {
      [COPY_START]: base.position,
      [COPY_BASE]: "snapshot",
      [CONTENT_TYPE]: base.content_type,
    };
    await this.#send(this.#pathOf("copy"), { method: "PUT", headers, body: await source.base() });
  }

  /** Writes messages and state to the stream in one request, which becomes one log entry. */
  async step(
    piece: Piece,
    state: Omit<CopyStep, "incarnation" | "revision" | "tail">,
  ): Promise<void> {
    const { content_type } = this.#seen, expected = { ...this.#expected, extends: this.#extends };
    if (!this.#isDraft && !state.shared) expected.written_ms ??= await this.#copiedMs();
    const line = JSON.stringify(
      { ...state, ...expected, times: timeRunsOf(piece) } satisfies CopyStep,
    );
    const body = Buffer.concat([Buffer.from(`${line}\n`), bodyOf(piece, isJsonType(content_type))]);
    await this.#send(this.#pathOf("copy-state"), {
      method: "POST",
      headers: { [CONTENT_TYPE]: content_type },
      body,
    });
    this.#revision++;
    this.#tail = Math.max(this.#tail, this.#extends?.tail ?? 0) + piece.bytes.length;
  }

  /**
   * Fetches the time of the last write that a copy command has made to the stream. The target
   * assigns that time, so we have to ask for it.
   */
  async #copiedMs(): Promise<number | undefined> {
    return (await this.#target.describe(this.#name)).stream?.copied_ms;
  }

  #pathOf(resource: string): string {
    return pathBelow(pathsOf(this.#name), resource);
  }

  async #send(path: string, call: Call): Promise<void> {
    const headers = {
      ...call.headers,
      [STREAM_INCARNATION]: this.#seen.incarnation,
      [COPY_DRAFT]: this.#isDraft ? "true" : undefined,
    };
    await this.#target.remote.send(path, { ...call, headers })
      .catch(asChange);
  }
}

function asChange(error: unknown): never {
  const isChange = error instanceof CallError && error.code !== "upgrade_unfinished" &&
    [404, 409, 410, 412].includes(error.status);
  if (!isChange) throw error;
  const message = error.code === "stream_exists"
    ? "its path is taken, for example by a deleted stream that still has forks"
    : error.code === "offset_mismatch"
    ? "somebody else is writing to it, perhaps another copy or restore"
    : error.message;
  throw new Changed(message, { cause: error });
}

/** Changes the given parts of a stream's state, and nothing else. */
export async function storeState(
  target: Target,
  name: string,
  present: CapturedStream,
  step: Pick<Partial<CopyStep>, "closed" | "cursors" | "lineage" | "live" | "progress" | "shared">,
): Promise<void> {
  const { progress = "none", note = "" } = present;
  await new TargetStream(target, name, present, false).step(NO_MESSAGES, {
    progress,
    note,
    shared: present.copied_ms !== present.written_ms,
    ...step,
  });
}

/**
 * Deletes a stream, unless it has accepted a write since it was described. A delete can't be made
 * conditional on that, so the stream is closed first. @throws {Changed}
 */
export async function deleteIfUnchanged(
  target: Target,
  name: string,
  present: CapturedStream,
): Promise<void> {
  if (!present.closed) {
    // Also mark the stream as closed in its stored progress. Otherwise, a retry would conclude that
    // somebody else has closed it.
    const known = progressOf(present);
    const progress = known ? formatProgress({ ...known, closed: true }) : "none";
    await storeState(target, name, present, { progress, closed: true }).catch((error) => {
      // A full target rejects the step, so fall back to `If-Match`. That misses a newly scheduled
      // message, but a full target accepts none.
      unless("memory_full", "bucket_full", "overloaded")(error);
      return target.close(name, present).catch(asChange);
    });
  }
  await target.delete(name, present);
}
