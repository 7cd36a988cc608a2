/**
 * Tracks whether a document and all its subdocuments are stored.
 *
 * The updates of a document don't contain the edits of its subdocuments. Each of those has its own
 * provider, or none, so the state is kept for each `Y.Doc`, and passed up to its parent.
 *
 * @module
 */

import * as Y from "yjs";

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
    this.#isStored = options.readOnly || doc.store.clients.size === 0;
    this.#saved = this.#compute();
    this.attach();
  }

  get saved(): boolean {
    return this.#compute();
  }

  /** Whether the server has all edits of the document itself. */
  get isStored(): boolean {
    return this.#isStored;
  }

  /** Says whether the server has all edits of the document itself. */
  set(isStored: boolean): void {
    const { states } = this.#tracked;
    this.#isStored = isStored;
    // Once it is detached, the document's next provider knows better.
    if (states.has(this) || states.size === 0) this.#tracked.isStored = isStored;
    this.#tracked.refresh();
    this.refresh();
  }

  /** Reports a change of {@linkcode saved}, if there is one. */
  refresh(): void {
    if (this.#saved === this.#compute()) return;
    this.#saved = !this.#saved;
    this.options.onChange(this.#saved);
  }

  /** Counts as a provider of the document. */
  attach(): void {
    this.#tracked.states.add(this);
    const isStored = this.#isStored && !this.#tracked.hasUnseenEdits;
    this.#tracked.lastSeen = undefined;
    this.set(isStored);
  }

  detach(): void {
    this.#tracked.states.delete(this);
  }

  #compute(): boolean {
    if (this.options.readOnly) return true;
    return this.#isStored && this.#tracked.unsavedChildren.size === 0 &&
      !this.#tracked.hasUnseenEdits;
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
  /** The version at which the document was destroyed, and dropped all its listeners. */
  lastSeen: Y.Snapshot | undefined;
  readonly #doc: Y.Doc;
  #parent: TrackedDoc | undefined;

  constructor(doc: Y.Doc) {
    this.#doc = doc;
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
    doc.on("destroy", () => this.lastSeen = Y.snapshot(doc));
  }

  get hasUnseenEdits(): boolean {
    return this.lastSeen !== undefined && !Y.equalSnapshots(this.lastSeen, Y.snapshot(this.#doc));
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
      const { guid } = this.#doc;
      const message = `the subdocument ${guid} isn't saved: give it its own UrsulaProvider`;
      for (let ancestor = this.#parent; ancestor; ancestor = ancestor.#parent) {
        for (const { options } of ancestor.states) {
          if (!options.readOnly) options.onError(new Error(message));
        }
      }
    });
  }
}
