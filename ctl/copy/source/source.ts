/**
 * Interfaces for the source of a copy. Begin reading at `../job.ts`, which does the copying.
 *
 * @module
 */

import type {
  CapturedStream,
  CopiedMessage,
  CopiedQuotas,
  CopiedSettings,
  CopiedSubscriptions,
  StreamDescription,
} from "../../../protocol/mod.ts";
import { CliError } from "../../errors.ts";
import type { Piece } from "./pieces.ts";
import type { Logs } from "../rollback.ts";

/**
 * A source stream's metadata. Other servers have an empty incarnation, and no `tail_position`.
 */
export type SourceDescription =
  & Omit<StreamDescription, "tail_position" | "has_own_fold" | "has_forks">
  & Partial<CapturedStream>;

/** A stream in a source. It can only be read until `Source.batches()` yields its next batch. */
export interface SourceStream {
  readonly description: SourceDescription;
  /** Describes a part of the stream that can't be copied. */
  readonly omission?: string | undefined;
  /** Returns the messages from `offset` on, at least up to the tail that `description` reports. */
  read(offset: string): AsyncIterable<Piece>;
  /** Returns the base: the snapshot or fold state that replaces the deleted messages. */
  base(): Promise<Uint8Array>;
  /** Its pending snapshots, the oldest first. Only a backup has them. */
  readonly pending?: readonly {
    readonly position: number;
    readonly contentType: string;
    readonly bytes: () => Promise<Uint8Array>;
  }[];
  /** Returns the WebAssembly module of the stream's fold. */
  module(): Promise<Uint8Array>;
  /**
   * Returns exactly the scheduled messages that were still waiting when the stream had the tail in
   * `description`.
   */
  scheduled(): Promise<CopiedMessage[]>;
}

/** The result of looking up a stream name in a source. */
export interface SourcePath {
  /** The id of the cluster if the source is Ursula; otherwise the URL of the stream. */
  readonly cluster: string;
  /**
   * Whether the source is an Ursula that reports exact message boundaries, distinguishes missing
   * streams from unreachable ones, and has unique incarnations.
   */
  readonly isExact: boolean;
  readonly stream: SourceStream | undefined;
}

/** The settings of a bucket in a source. */
export interface SourceBucket extends CopiedSettings {
  readonly default_ttl?: number | undefined;
  readonly folder_quota?: number | undefined;
  /** Returns the storage quotas that are set for individual folders of the bucket. */
  quotas(): Promise<CopiedQuotas["quotas"]>;
  /** Returns the WebAssembly module of the bucket's fold. */
  module(): Promise<Uint8Array>;
}

/** A stream in a list. */
export interface Listed {
  /** The bucket and the stream, such as `demo/hello`. */
  readonly name: string;
  /**
   * A text that changes whenever the stream does. Undefined if the stream didn't come from a
   * listing, but was named by the operator.
   */
  readonly version?: string | undefined;
  /** Whether the stream has scheduled messages. Undefined if the listing doesn't say. */
  readonly hasWaiting?: boolean;
}

/** What a copy reads from: the selected streams of a server or of a backup. */
export interface Source {
  /** Returns the buckets that are copied as a whole. */
  buckets(): Promise<readonly string[]>;
  /** Returns a bucket's settings, or undefined if the source doesn't provide them. */
  bucket(id: string): Promise<SourceBucket | undefined>;
  /** Lists the streams. The caller must finish one batch before it requests the next. */
  batches(): AsyncIterable<readonly Listed[]>;
  /**
   * Looks up a stream.
   *
   * @param since the `as_of` of an earlier description of the stream, to get only the producers and
   *   inputs that have changed since then
   */
  open(name: string, since?: string): Promise<SourcePath>;
  /** Whether a stream is among those that are copied. */
  includes(name: string): boolean;
  /**
   * Describes any stream, selected or not. Returns undefined if there is none.
   *
   * @throws {Unreadable}
   */
  describe(name: string): Promise<SourceDescription | undefined>;
  /** Returns the streams' subscriptions, or undefined if the source doesn't provide them. */
  subscriptions(): Promise<CopiedSubscriptions | undefined>;
  /** Whether a running server confirms that it has no subscription with this id. */
  lacksSubscription?(id: string): Promise<boolean>;
  /**
   * Returns where the Raft logs of a running server end now, and where their terms began. Returns
   * undefined if the server doesn't report that.
   */
  logs?(): Promise<Logs | undefined>;
}

/** A stream has changed since it was described, so the work has to be planned again. */
export class Changed extends CliError {}

/** The source's token may not read a stream. */
export class Unreadable extends CliError {}

/** The target has data that only `--overwrite` may delete. The message describes it. */
export class Conflict extends CliError {
  readonly kind: ConflictKind;

  constructor(message: string, kind: ConflictKind = "diverged") {
    super(message);
    this.kind = kind;
  }
}

/**
 * - `other`: the target has an unrelated stream
 * - `diverged`: its stream may have the only copy of some messages
 * - `written`: another client is writing to its stream
 * - `deleted`, `erased`: the target, or the source of a failback, has deleted its copy, or
 *   messages of it
 * - `policy`: the target's bucket deletes messages that the source keeps, also with `--overwrite`
 */
export type ConflictKind = "other" | "diverged" | "written" | "deleted" | "erased" | "policy";

/** An error that would affect every stream, and therefore aborts the whole job. */
export class FatalCopyError extends CliError {}

/**
 * Returns the conflict for a source that lacks messages which were copied already: it has lost
 * them, or it is a backup that is older than the copy.
 */
export function lostMessages(): Conflict {
  return new Conflict("it has messages that the source doesn't have");
}
