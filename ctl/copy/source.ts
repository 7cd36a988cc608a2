/**
 * What streams are copied from. `job.ts` copies them, and is the place to begin reading.
 *
 * @module
 */

import type { CopiedSettings, StreamDescription } from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import type { Piece } from "./pieces.ts";

/** A stream in a source. Its data can be read as long as the source is at the batch with its name. */
export interface SourceStream {
  /** Other servers have an empty incarnation, and no `tail_position`. */
  readonly description: Omit<StreamDescription, "tail_position" | "has_own_fold" | "has_forks"> & {
    readonly tail_position?: number;
  };
  /** What of it can't be copied. */
  readonly omission?: string | undefined;
  /** Returns the messages from an offset on, at least up to the end in the description. */
  read(offset: string): AsyncIterable<Piece>;
  /** The bytes of its base. */
  base(): Promise<Uint8Array>;
  /** The module of its fold. */
  module(): Promise<Uint8Array>;
  /** Its messages for later. */
  waiting(): Promise<WaitingMessage[]>;
}

/** A message for later. */
export interface WaitingMessage {
  readonly id: string;
  readonly key: string | undefined;
  /** As an RFC 3339 time. */
  readonly deliverAt: string;
  readonly isHeld: boolean;
  /** As in an append. */
  readonly body: Uint8Array;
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
  /** The module of its fold. */
  module(): Promise<Uint8Array>;
}

/** A stream in a list. */
export interface Listed {
  /** Such as `demo/hello`. */
  readonly name: string;
  /** Changes when the stream does; undefined if the operator has named it. */
  readonly version?: string | undefined;
  /** Whether it has messages for later, if the list says so. */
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
  open(name: string): Promise<SourcePath>;
}

/** A stream has changed since it was described, so the work has to be planned again. */
export class Changed extends CliError {}

/** The target has something that only `--overwrite` may delete. The message says what. */
export class Conflict extends CliError {}

/** No other stream would fare better. */
export class Hopeless extends CliError {}

/** The source has lost messages that were copied, or the backup is older than the copy. */
export function lostMessages(): Conflict {
  return new Conflict("it has messages that the source doesn't have");
}
