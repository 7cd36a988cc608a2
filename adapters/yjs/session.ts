/**
 * A session loads the server's state, sends what that lacks, and then follows the stream. It lasts
 * until it is aborted or fails.
 *
 * @module
 */

import { platform, type UrsulaError } from "@ursula/client";
import * as Y from "yjs";
import { untilAborted } from "../pause.ts";
import { applyBatch, COPY } from "./apply.ts";
import type { LocalEdits } from "./local_edits.ts";
import type { Outbox } from "./outbox.ts";
import { type DocumentBatch, readDocument } from "./read.ts";
import type { SyncOptions } from "./sync_options.ts";

/** What a {@linkcode Session} needs from its `Sync`, which outlasts it. */
export interface SessionHost {
  readonly options: SyncOptions;
  readonly edits: LocalEdits;
  /** Whether the `Sync` is neither finishing nor stopped. */
  readonly isRunning: () => boolean;
  /** Returns the document's incarnation, if it is known. */
  readonly incarnation: () => string | undefined;
  /** Gets the incarnation of each batch, before that is applied. */
  readonly noteIncarnation: (incarnation: string | undefined) => void;
  /** Opens an outbox, whose errors can end the session. */
  readonly openOutbox: () => Outbox;
  /** The document has all that the server has, and the outbox has all that the server lacks. */
  readonly onLoaded: (outbox: Outbox) => void;
}

/** One attempt to keep a document in sync. */
export class Session {
  readonly #doc: Y.Doc;
  readonly #host: SessionHost;
  readonly #controller = new AbortController();
  readonly #signal = this.#controller.signal;
  /** It is `loading` from a state until the end of the stream, also if another state comes later. */
  #phase: "opening" | "loading" | "following" = "opening";
  /** What the server has sent during a load. Only a document that may have local edits needs it. */
  #serverDoc: Y.Doc | undefined;
  #hasSynced = false;

  /** @param doc the provider's document, or a copy that has its last edits */
  constructor(doc: Y.Doc, host: SessionHost) {
    this.#doc = doc;
    this.#host = host;
  }

  /** Whether it has loaded the document at least once. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** Runs the session. It never resolves, but rejects with the reason why the session has ended. */
  async run(): Promise<never> {
    const { options, incarnation } = this.#host;
    const batches = readDocument(options.stream, {
      create: options.create,
      incarnation,
      signal: this.#signal,
      onWait: (reason) => this.#reportConnection(reason),
    });
    for await (const batch of batches) this.#receive(batch);
    // The stream is closed. Edits are still tried, so that their errors are reported.
    await untilAborted(this.#signal);
    throw platform.reasonOf(this.#signal);
  }

  /** Ends the session. */
  abort(): void {
    this.#controller.abort();
  }

  /** Ends the session as if its read had failed with this error. */
  fail(error: Error): void {
    platform.abort(this.#controller, error);
  }

  /** Listeners of the provider and of the document can disconnect, hence the checks of the signal. */
  #receive(batch: DocumentBatch): void {
    this.#reportConnection(undefined);
    platform.throwIfAborted(this.#signal);
    this.#checkContinuity(batch);
    this.#host.noteIncarnation(batch.incarnation);
    if (this.#phase === "opening" || batch.snapshot !== undefined) this.#beginLoad();
    this.#apply(batch);
    platform.throwIfAborted(this.#signal);
    this.#host.edits.noteReceived(batch, this.#serverDoc);
    if (this.#phase === "loading" && batch.upToDate) this.#endLoad();
  }

  /** @param error why the read has to wait, or undefined if the server has responded */
  #reportConnection(error: UrsulaError | undefined): void {
    if (this.#signal.aborted || !this.#host.isRunning()) return;
    if (error) this.#host.options.onReadError(error);
    else this.#host.options.onConnected();
  }

  /** Throws if a batch doesn't continue what the session has read. */
  #checkContinuity(batch: DocumentBatch): void {
    if (batch.truncatedOffset !== undefined) {
      this.#host.edits.doubtStored();
      throw new Error("the server has lost edits in a recovery, so they are sent again");
    }
    if (batch.skipped && !batch.snapshot && this.#phase !== "opening") {
      throw new Error("retention has deleted unread edits, so the document is loaded again");
    }
  }

  #beginLoad(): void {
    const { edits } = this.#host;
    this.#phase = "loading";
    this.#serverDoc = edits.mayExist ? new Y.Doc() : undefined;
    edits.dropOutbox();
    // With nothing to compare, new edits needn't wait for the end of the load.
    if (this.#serverDoc === undefined) this.#host.openOutbox();
  }

  #apply(batch: DocumentBatch): void {
    if (this.#serverDoc !== undefined) applyBatch(this.#serverDoc, batch, COPY);
    applyBatch(this.#doc, batch, this.#host.isRunning() ? this.#host.options.origin : COPY);
  }

  #endLoad(): void {
    const outbox = this.#host.edits.outbox ?? this.#host.openOutbox();
    const difference = this.#serverDoc && differenceOf(this.#doc, this.#serverDoc);
    if (difference !== undefined) outbox.addDifference(difference);
    this.#serverDoc = undefined;
    this.#phase = "following";
    this.#host.onLoaded(outbox);
    platform.throwIfAborted(this.#signal);
    this.#hasSynced = true;
    this.#host.options.onSynced();
  }
}

/** Returns an update with the edits that the server lacks, or undefined if it has them all. */
function differenceOf(doc: Y.Doc, serverDoc: Y.Doc): Uint8Array | undefined {
  if (Y.equalSnapshots(Y.snapshot(serverDoc), Y.snapshot(doc))) return undefined;
  return Y.encodeStateAsUpdate(doc, Y.encodeStateVector(serverDoc));
}
