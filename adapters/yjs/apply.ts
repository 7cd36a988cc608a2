/**
 * Applies updates to a document, or to a copy of one.
 *
 * @module
 */

import * as Y from "yjs";
import { updatesIn } from "./frames.ts";
import type { DocumentBatch } from "./read.ts";

/** The origin of changes to a copy, which has to stay exactly as it was given. */
export const COPY = "copy";

/** Returns a new document with the same content, which later edits don't reach. */
export function copyOf(doc: Y.Doc): Y.Doc {
  const copy = new Y.Doc({ gc: doc.gc });
  applyUpdates(copy, [Y.encodeStateAsUpdate(doc)], COPY);
  return copy;
}

/** Applies a batch as one change. */
export function applyBatch(doc: Y.Doc, batch: DocumentBatch, origin: unknown): void {
  applyUpdates(doc, updatesOf(batch), origin);
}

/** Returns the state that a batch starts with, if any, and then the updates in its messages. */
export function* updatesOf(batch: DocumentBatch): Generator<Uint8Array, void, void> {
  const { snapshot, messages } = batch;
  if (snapshot?.state.length) yield snapshot.state;
  for (const message of messages) yield* updatesIn(message);
}

function applyUpdates(doc: Y.Doc, updates: Iterable<Uint8Array>, origin: unknown): void {
  doc.transact((transaction) => {
    for (const update of updates) Y.applyUpdate(doc, update);
    // After a remote change, Yjs deletes needless marks of formats, which the server still has.
    transaction.local = origin === COPY;
  }, origin);
}
