/**
 * Reads the stream of a document, and creates it if there never was one.
 *
 * @module
 */

import { type Batch, hasCode, type Stream, type UrsulaError } from "@ursula/client";
import { asUrsulaError, isMissing } from "../errors.ts";

/** The stream of a document. Each message has one or more updates. */
export type DocumentStream = Stream<Uint8Array, Uint8Array>;
/** What one read of a {@linkcode DocumentStream} returns. */
export type DocumentBatch = Batch<Uint8Array, Uint8Array>;

/** Options of {@linkcode readDocument}. */
export interface ReadOptions {
  /** Whether to create a missing stream. */
  readonly create: boolean;
  /** Returns the document's incarnation, which may only become known during the read. */
  readonly incarnation: () => string | undefined;
  readonly signal: AbortSignal;
  /** Gets the reason when the read has to wait, and undefined when it continues. */
  readonly onWait: (reason: UrsulaError | undefined) => void;
}

/** Returns the document's state and all later messages. */
export async function* readDocument(
  stream: DocumentStream,
  { create, incarnation, signal, onWait }: ReadOptions,
): AsyncGenerator<DocumentBatch, void, void> {
  const readFrom = (from: string): AsyncIterable<DocumentBatch, void, void> =>
    stream.open({ from, incarnation: incarnation(), signal, onWait }).batches();
  for (let mayCreate = create;; mayCreate = false) {
    try {
      return yield* readFrom("state");
    } catch (error) {
      const hasNoFold = hasCode(error, "fold_not_found");
      if (!hasNoFold && !isMissing(error)) throw error;
      // A document with a known incarnation has existed, and creating it would undo its deletion.
      const isNew = mayCreate && incarnation() === undefined;
      if (!isNew) {
        // Without a fold, the server has no state, but all messages add up to the same.
        if (hasNoFold) return yield* readFrom("-1");
        throw error;
      }
    }
    await stream.create({ yjs: true, signal }).catch((error) => {
      // After any conflict, such as other settings or another fold, the stream may be readable.
      if (asUrsulaError(error).status !== 409) throw error;
    });
  }
}
