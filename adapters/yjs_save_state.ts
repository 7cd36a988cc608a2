/**
 * Tracks whether a document and all its subdocuments are stored.
 *
 * The updates of a document don't contain the edits of its subdocuments. Each of those has its own
 * provider, or none, so the state is kept for each `Y.Doc`, and passed up to its parent.
 *
 * @module
 */

import type * as Y from "yjs";

/** What a {@linkcode SaveState} needs. */
export interface SaveStateOptions {
  readonly readOnly: boolean;
  readonly onChange: (saved: boolean) => void;
  /** Reports a subdocument whose edits nobody sends. */
  readonly onError: (error: Error) => void;
}

/** Whether everything is saved, for one provider. */
export class SaveState {
  readonly options: SaveStateOptions;
  readonly #tracked: TrackedDoc;
  #isStored: boolean;
  #saved: boolean;

  constructor(doc: Y.Doc, options: SaveStateOptions) {
    this.options = options;
    this.#tracked = track(doc);
    this.#tracked.states.add(this);
    this.#isStored = options.readOnly || doc.store.clients.size === 0;
    this.#saved = this.#compute();
    this.set(this.#isStored);
  }

  get saved(): boolean {
    return this.#saved;
  }

  /** Says whether the server has all edits of the document itself. */
  set(isStored: boolean): void {
    this.#isStored = this.#tracked.isStored = isStored;
    this.#tracked.refresh();
  }

  /** Reports a change of {@linkcode saved}, if there is one. */
  refresh(): void {
    if (this.#saved === this.#compute()) return;
    this.#saved = !this.#saved;
    this.options.onChange(this.#saved);
  }

  destroy(): void {
    this.#tracked.states.delete(this);
  }

  #compute(): boolean {
    return this.options.readOnly || this.#isStored && this.#tracked.unsavedChildren.size === 0;
  }
}

const trackedDocs = new WeakMap<Y.Doc, TrackedDoc>();

function track(doc: Y.Doc): TrackedDoc {
  const tracked = trackedDocs.get(doc) ?? new TrackedDoc(doc);
  trackedDocs.set(doc, tracked);
  return tracked;
}

/** A document in its tree. It outlives providers, to notice edits that come after the last one. */
class TrackedDoc {
  readonly states = new Set<SaveState>();
  readonly unsavedChildren = new Set<TrackedDoc>();
  isStored: boolean;
  readonly #guid: string;
  #parent: TrackedDoc | undefined;

  constructor(doc: Y.Doc) {
    this.#guid = doc.guid;
    this.isStored = doc.store.clients.size === 0;
    for (const subdoc of doc.subdocs) this.#adopt(track(subdoc));
    doc.on("subdocs", ({ added, removed }) => {
      for (const subdoc of added) this.#adopt(track(subdoc));
      for (const child of [...removed].map(track)) {
        child.#parent = undefined;
        this.unsavedChildren.delete(child);
      }
      this.refresh();
    });
    doc.on("update", () => {
      if (this.states.size > 0 || !this.isStored) return;
      this.isStored = false;
      this.refresh();
      this.#checkProvider();
    });
  }

  /** Tells the providers of this document and of its ancestors about a change. */
  refresh(): void {
    if (this.isStored && this.unsavedChildren.size === 0) {
      this.#parent?.unsavedChildren.delete(this);
    } else this.#parent?.unsavedChildren.add(this);
    this.#parent?.refresh();
    for (const state of this.states) state.refresh();
  }

  #adopt(child: TrackedDoc): void {
    child.#parent = this;
    child.refresh();
    child.#checkProvider();
  }

  /** Reports edits without a provider, after the code that made them has had time to add one. */
  #checkProvider(): void {
    queueMicrotask(() => {
      if (this.isStored || this.states.size > 0) return;
      const message = `the subdocument ${this.#guid} isn't saved: give it its own UrsulaProvider`;
      for (let ancestor = this.#parent; ancestor; ancestor = ancestor.#parent) {
        for (const { options } of ancestor.states) {
          if (!options.readOnly) options.onError(new Error(message));
        }
      }
    });
  }
}
