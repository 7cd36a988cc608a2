/**
 * What a provider gives to the code that syncs its document, and how that code reports back.
 *
 * @module
 */

import type { StreamOptions } from "@ursula/client";
import type * as Y from "yjs";
import type { EditOwner } from "./edit_owner.ts";
import type { DocumentStream } from "./read.ts";

/**
 * What a `Sync` needs. After `finish()`, it only calls `onIncarnation`, `onStored`, `onConfirmed` and
 * `onError`.
 */
export interface SyncOptions {
  readonly doc: Y.Doc;
  /** The origin of the server's changes to `doc`. */
  readonly origin: unknown;
  readonly stream: DocumentStream;
  /** Returns another object for that stream. */
  readonly openStream: (options: StreamOptions) => DocumentStream;
  readonly owner: EditOwner;
  readonly readOnly: boolean;
  /** Whether to create a missing stream. */
  readonly create: boolean;
  /** Returns the incarnation that the content of `doc` is from, if that is known. */
  readonly findIncarnation: () => Promise<string | undefined>;
  /** The server has responded to a read. */
  readonly onConnected: () => void;
  /** Called once, before any content comes from this incarnation or goes to it. */
  readonly onIncarnation: (incarnation: string, isRunning: boolean) => void;
  /** A session has loaded the document. */
  readonly onSynced: () => void;
  /** Says whether the server has all edits. */
  readonly onStored: (isStored: boolean) => void;
  /**
   * The server has this version of `doc`. It is reported within a second, and at once on `finish()`
   * and `stop()`. Without this callback, no version is computed.
   */
  readonly onConfirmed: ((version: Y.Snapshot) => void) | undefined;
  readonly onReadError: (error: Error) => void;
  readonly onError: (error: Error) => void;
  /** It has stopped, because the stream is gone or the user has changed. */
  readonly onStop: (error: Error) => void;
}
