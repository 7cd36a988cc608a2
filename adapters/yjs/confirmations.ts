/**
 * Reports which versions of a document the server has. With those, a cache can tell whether it holds
 * edits that were never stored.
 *
 * A version lists every deletion in the document's history, which is too much work for a keystroke.
 * So this only notes which documents the server has in full, and computes their versions at most
 * once a second.
 *
 * @module
 */

import * as Y from "yjs";
import { updatesOf } from "./apply.ts";
import type { DocumentBatch } from "./read.ts";
import type { SyncOptions } from "./sync_options.ts";
import { raiseClocks } from "./versions.ts";

/** The shortest time between two reports. */
const PAUSE_MS = 1_000;
/** In a navigation, a write after `pagehide` is too late. Phones often only send that event. */
const LEAVING = ["beforeunload", "pagehide"];

type ConfirmationOptions = Pick<SyncOptions, "doc" | "readOnly" | "onConfirmed">;

/** Computes the versions for `onConfirmed`. Without that callback, it does nothing. */
export class Confirmations {
  readonly #options: ConfirmationOptions;
  /** With `readOnly`, the state vector of what the server has sent, since `doc` can have more. */
  readonly #receivedClocks = new Map<number, number>();
  /** The documents that have nothing unconfirmed, and whose versions are still to be reported. */
  readonly #due = new Set<Y.Doc>();
  /** Set during the pause after a report. */
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopped = false;

  constructor(options: ConfirmationOptions) {
    this.#options = options;
  }

  /**
   * Notes what has come from the server, so that it doesn't count as a local edit.
   *
   * @param serverDoc what the server has sent so far, while a document with content is loading
   */
  noteReceived(batch: DocumentBatch, serverDoc: Y.Doc | undefined): void {
    const { onConfirmed, readOnly } = this.#options;
    if (onConfirmed === undefined) return;
    if (serverDoc !== undefined) this.#schedule(serverDoc);
    if (!readOnly) return;
    for (const update of updatesOf(batch)) {
      raiseClocks(this.#receivedClocks, Y.parseUpdateMeta(update).to);
    }
  }

  /** Notes that the server has all of `doc`. Call it only if nothing is left to send. */
  confirmAll(): void {
    const { doc, onConfirmed } = this.#options;
    if (onConfirmed !== undefined) this.#schedule(doc);
  }

  /**
   * Call this for each local edit, which a later version of `doc` would include. Skipping the earlier
   * version costs nothing: the cache is kept for this edit until another confirmation covers both.
   */
  noteEdit(): void {
    this.#due.delete(this.#options.doc);
  }

  /** Reports what is due. From now on, nothing waits. */
  stop(): void {
    this.#isStopped = true;
    this.flush();
  }

  /** Reports what is due. */
  readonly flush = (): void => {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const type of LEAVING) globalThis.removeEventListener?.(type, this.flush);
    for (const doc of this.#due) {
      if (!isChanging(doc)) this.#options.onConfirmed?.(this.#versionOf(doc));
    }
    this.#due.clear();
  };

  #schedule(doc: Y.Doc): void {
    this.#due.add(doc);
    if (this.#timer === undefined) this.#reportAndPause();
  }

  readonly #reportAndPause = (): void => {
    const isIdle = this.#due.size === 0;
    this.flush();
    if (isIdle || this.#isStopped) return;
    this.#timer = setTimeout(this.#reportAndPause, PAUSE_MS);
    for (const type of LEAVING) globalThis.addEventListener?.(type, this.flush);
  };

  #versionOf(doc: Y.Doc): Y.Snapshot {
    const { ds, sv } = Y.snapshot(doc);
    const mayHaveMore = this.#options.readOnly && doc === this.#options.doc;
    return Y.createSnapshot(ds, mayHaveMore ? this.#receivedClocks : sv);
  }
}

/** Whether a document may have an edit that it hasn't emitted yet, as when an observer disconnects. */
function isChanging(doc: Y.Doc): boolean {
  return doc._transactionCleanups.length > 0;
}
