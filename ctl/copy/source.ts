/**
 * What streams are copied from. `job.ts` copies them, and is the place to begin reading.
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
} from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import type { Piece } from "./pieces.ts";
import type { Logs } from "./rollback.ts";

/** Older releases say less. Other servers have an empty incarnation, and no `tail_position`. */
export type SourceDescription =
  & Omit<StreamDescription, "tail_position" | "has_own_fold" | "has_forks">
  & Partial<CapturedStream>;

/** A stream in a source. Its data can be read as long as the source is at the batch with its name. */
export interface SourceStream {
  readonly description: SourceDescription;
  /** What of it can't be copied. */
  readonly omission?: string | undefined;
  /** Returns the messages from an offset on, at least up to the end in the description. */
  read(offset: string): AsyncIterable<Piece>;
  /** The bytes of its base. */
  base(): Promise<Uint8Array>;
  /** The module of its fold. */
  module(): Promise<Uint8Array>;
  /** Its scheduled messages, exactly those that aren't before the end in the description. */
  scheduled(): Promise<CopiedMessage[]>;
}

/** What a source has at a path. */
export interface SourcePath {
  /** The id of an Ursula's cluster, or the URL of the stream on another server. */
  readonly cluster: string;
  /**
   * Whether it is an Ursula that says everything: where messages end, that a stream is missing and not
   * just out of reach, and incarnations that no other stream has.
   */
  readonly isExact: boolean;
  readonly stream: SourceStream | undefined;
}

/** The settings of a bucket in a source. */
export interface SourceBucket extends CopiedSettings {
  readonly default_ttl?: number | undefined;
  readonly folder_quota?: number | undefined;
  /** The quotas of single folders. */
  quotas(): Promise<CopiedQuotas["quotas"]>;
  /** The module of its fold. */
  module(): Promise<Uint8Array>;
}

/** A stream in a list. */
export interface Listed {
  /** Such as `demo/hello`. */
  readonly name: string;
  /** Changes when the stream does; undefined if the operator has named it. */
  readonly version?: string | undefined;
  /** Whether it has scheduled messages, if the list says so. */
  readonly hasWaiting?: boolean;
}

/** A server or a backup, limited to the streams that are wanted. */
export interface Source {
  /** The buckets that are wanted as a whole. */
  buckets(): Promise<readonly string[]>;
  /** Undefined if the source doesn't say. */
  bucket(id: string): Promise<SourceBucket | undefined>;
  /** The streams. A caller must be done with one batch before it asks for the next. */
  batches(): AsyncIterable<readonly Listed[]>;
  /** @param since an earlier `as_of`, if only newer producers and inputs are needed */
  open(name: string, since?: string): Promise<SourcePath>;
  /** Those of the wanted streams; undefined if the source doesn't say. */
  subscriptions(): Promise<CopiedSubscriptions | undefined>;
  /** Whether a running server confirms that it has no subscription with this id. */
  lacksSubscription?(id: string): Promise<boolean>;
  /** The current logs of a running server; undefined if it doesn't describe them. */
  logs?(): Promise<Logs | undefined>;
}

/** A stream has changed since it was described, so the work has to be planned again. */
export class Changed extends CliError {}

/** The target has something that only `--overwrite` may delete. The message says what. */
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
 * - `written`: somebody is writing to it
 * - `deleted`, `erased`: the target, or the source of a failback, has deleted its copy
 */
export type ConflictKind = "other" | "diverged" | "written" | "deleted" | "erased";

/** No other stream would fare better. */
export class Hopeless extends CliError {}

/** The source has lost messages that were copied, or the backup is older than the copy. */
export function lostMessages(): Conflict {
  return new Conflict("it has messages that the source doesn't have");
}
