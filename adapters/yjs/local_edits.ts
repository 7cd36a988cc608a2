/**
 * Tracks whether the server has the local edits of a document.
 *
 * While there is an outbox, it has every edit that is still to be sent. Without one, it is unknown
 * which edits the server lacks, until a session has compared the document with the server's.
 *
 * @module
 */

import type * as Y from "yjs";
import { Confirmations } from "./confirmations.ts";
import { Outbox, type OutboxOptions } from "./outbox.ts";
import type { DocumentBatch } from "./read.ts";
import type { SyncOptions } from "./sync_options.ts";

/** What an outbox is opened with. */
export interface OpenOutboxOptions extends Omit<OutboxOptions, "openStream"> {
  /** The only incarnation of the stream that may get the edits. */
  readonly incarnation: string | undefined;
}

/** The local edits of one `Sync`, across all its sessions. */
export class LocalEdits {
  readonly #options: SyncOptions;
  readonly #isRunning: () => boolean;
  readonly #confirmations: Confirmations;
  #outbox: Outbox | undefined;
  #hasOtherUser = false;
  /** Whether there are edits from after `finish()`, which aren't sent. */
  #hasLaterEdits = false;

  /** @param isRunning whether the `Sync` is neither finishing nor stopped */
  constructor(options: SyncOptions, isRunning: () => boolean) {
    this.#options = options;
    this.#isRunning = isRunning;
    this.#confirmations = new Confirmations(options);
  }

  /** The open outbox, if it is known which edits the server lacks. */
  get outbox(): Outbox | undefined {
    return this.#outbox;
  }

  /** Whether the document has content that could be a local edit. */
  get mayExist(): boolean {
    return !this.#options.readOnly && this.#options.doc.store.clients.size > 0;
  }

  /** Whether an append was held back, because its token wasn't that of the edits' owner. */
  get hasOtherUser(): boolean {
    return this.#hasOtherUser;
  }

  /** Takes the update of a local edit. */
  add(update: Uint8Array): void {
    this.#confirmations.noteEdit();
    if (this.#options.readOnly) return;
    if (!this.#isRunning()) this.#hasLaterEdits = true;
    else if (this.#outbox) this.#outbox.add(update);
    // The next comparison finds the edit. Until then, it has to stay with its user.
    else this.#options.owner.bind();
  }

  /** Opens an empty outbox for all further edits. The caller adds those that the server lacks. */
  openOutbox({ incarnation, ...outboxOptions }: OpenOutboxOptions): Outbox {
    const { owner, openStream, readOnly } = this.#options;
    // The user may have logged in since `connect()`.
    if (!readOnly && !owner.isKnown && this.#isRunning()) void owner.identify();
    this.#outbox = new Outbox({
      ...outboxOptions,
      openStream: () => openStream({ incarnation, acceptsToken: this.#acceptsToken }),
    });
    return this.#outbox;
  }

  /** Stops sending. The edits remain in the document, where the next comparison finds them. */
  dropOutbox(): void {
    this.#outbox?.stop();
    this.#outbox = undefined;
  }

  /** Reports the confirmed version now, instead of within a second. */
  flushConfirmations(): void {
    this.#confirmations.flush();
  }

  /** Stops sending for good, and reports the confirmed version before the cache can be retired. */
  stop(): void {
    this.dropOutbox();
    this.#confirmations.stop();
  }

  /**
   * Call this after a batch was applied to the document.
   *
   * @param serverDoc what the server has sent so far, while a document with content is loading
   */
  noteReceived(batch: DocumentBatch, serverDoc: Y.Doc | undefined): void {
    this.#confirmations.noteReceived(batch, serverDoc);
    if (this.#outbox?.isEmpty) this.#confirm();
  }

  /** Call this when the outbox has nothing left to send. */
  noteAllStored(): void {
    this.#options.owner.release();
    this.#confirm();
    this.#options.onStored(!this.#hasLaterEdits);
  }

  /** Call this when the server may lack edits, even those that it has acknowledged. */
  doubtStored(): void {
    this.dropOutbox();
    this.#options.onStored(!this.mayExist);
  }

  #confirm(): void {
    if (!this.#hasLaterEdits) this.#confirmations.confirmAll();
  }

  readonly #acceptsToken = (token: string | undefined): boolean => {
    // Apps close their editors at a logout, so the last edits are the likeliest to meet another user.
    const needsProof = !this.#isRunning();
    const isAccepted = this.#options.owner.accepts(token, needsProof);
    if (!isAccepted) this.#hasOtherUser = true;
    return isAccepted;
  };
}
