/**
 * Reports which versions of a document the server has. With those, a cache can tell whether it holds
 * edits that were never stored.
 *
 * @module
 */

import * as Y from "yjs";
import { updatesOf } from "./apply.ts";
import type { DocumentBatch } from "./read.ts";
import type { SyncOptions } from "./sync_options.ts";
import { raiseClocks } from "./versions.ts";

type ConfirmationOptions = Pick<SyncOptions, "doc" | "readOnly" | "onConfirmed">;

/** Computes the versions for `onConfirmed`. Without that callback, it does nothing. */
export class Confirmations {
  readonly #options: ConfirmationOptions;
  /** With `readOnly`, the state vector of what the server has sent, since `doc` can have more. */
  readonly #receivedClocks = new Map<number, number>();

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
    if (serverDoc !== undefined) onConfirmed(Y.snapshot(serverDoc));
    if (!readOnly) return;
    for (const update of updatesOf(batch)) {
      raiseClocks(this.#receivedClocks, Y.parseUpdateMeta(update).to);
    }
  }

  /** Reports the present version of `doc`. Call it only if nothing is left to send. */
  confirmAll(): void {
    const { doc, onConfirmed, readOnly } = this.#options;
    if (onConfirmed === undefined) return;
    const { ds, sv } = Y.snapshot(doc);
    onConfirmed(Y.createSnapshot(ds, readOnly ? this.#receivedClocks : sv));
  }
}
